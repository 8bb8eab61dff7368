#include "app/settings_groups.h"

#include <algorithm>
#include <array>

#include "core/text.h"

namespace armazem {
namespace {

struct SettingGroup {
  std::string_view heading;
  std::string_view names;
};

// The settings that are not named here serve tests, benchmarks and rare cases.
constexpr auto setting_groups = std::to_array<SettingGroup>({
    {"Addresses", "listen port socket redis-port redis-socket admin-listen"},
    {"Access", "keys without-keys redis-password-file hosts cors-origins tls-certificate tls-key trusted-proxies"},
    {"Limits of clients", "rate-per-address rate-per-key bad-keys-per-minute max-connections connections-per-address"},
    {"Data and archive", "data sync archive archive-credentials archive-every archive-keep restore-if-empty"},
    {"Sizes", "threads value-max block-cache memory-budget store-reserve maxmemory maxmemory-policy"},
    {"Times", "store-timeout idle-timeout retention clock-trusted-after drain grace"},
    {"Redis commands", "redis-allow-flush redis-pop-at-most-once redis-store-timeout script-time"},
    {"Log and metrics", "log-level log-format slow-log length-metrics"},
    {"Tiers of a cluster",
     "store store-connections store-confirm-reads cache cache-ttl cache-timeout "
     "queue queue-partitions queue-when queue-wait failover-wait"},
    {"Monitoring of a cluster", "peers peer-key balancer-stats patroni etcd queue-management queue-management-user"},
});

}  // namespace

std::vector<GroupedSetting> settings_by_group() {
  std::vector<GroupedSetting> grouped;
  for (const auto& [heading, names] : setting_groups) {
    for (const std::string_view name : split(names, ' ')) {
      const auto found = std::ranges::find(all_settings(), name, &Setting::name);
      if (found != all_settings().end()) grouped.push_back({heading, &*found});
    }
  }
  for (const Setting& setting : all_settings()) {
    if (!std::ranges::contains(grouped, &setting, &GroupedSetting::setting)) grouped.push_back({{}, &setting});
  }
  return grouped;
}

}  // namespace armazem
