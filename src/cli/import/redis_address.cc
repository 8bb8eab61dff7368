#include "cli/import/redis_address.h"

#include <cstdlib>
#include <utility>

#include "core/redis_names.h"
#include "core/text.h"
#include "io/password_file.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

constexpr std::uint16_t redis_default_port = 6379;

std::string scheme_of(std::string_view url) { return io::lower_case(io::without_blanks(url.substr(0, url.find(':')))); }

OrFailure<RedisAddress> parse_redis_url(std::string_view text, const std::string& ca_file, const std::string& flag) {
  const auto wrong_redis_url = [&flag](const std::string& why) {
    const std::string form = ". Write redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or rediss://… for TLS";
    return std::unexpected(Failure{client_exit::usage, flag + ": " + why + form});
  };
  text = io::without_blanks(text);
  const std::string scheme = scheme_of(text);
  Result<io::ServerUrl> url =
      io::parse_server_url(scheme + std::string(text.substr(text.find(':'))),
                           scheme.starts_with("valkey") ? "valkey" : "redis", redis_default_port, redis_default_port);
  if (!url) return wrong_redis_url("the URL is malformed; '/', '?' and '%' in a password must be percent-encoded");
  if (url->hosts.size() > 1) return wrong_redis_url("the URL has more than one host");
  if (!url->options.empty()) return wrong_redis_url("the URL has a query");
  RedisAddress address{std::move(url->hosts.front()), nullptr, std::move(url->user), std::move(url->password), {}};
  address.flag = flag;
  if (!url->path.empty()) {
    const unsigned database = parse_digits<unsigned>(url->path).value_or(redis_databases);
    if (database >= unsigned{redis_databases}) {
      return wrong_redis_url("the database is not a number from 0 to " + std::to_string(redis_databases - 1));
    }
    address.database = static_cast<int>(database);
  }
  if (!url->tls && !ca_file.empty()) return wrong_redis_url(flag + "-ca-file is given, but the URL has no TLS");
  if (!url->tls) return address;
  auto context = io::TlsContext::for_client(ca_file);
  if (!context) return std::unexpected(Failure{client_exit::local_data, flag + "-ca-file: " + context.error().message});
  address.tls = std::move(*context);
  return address;
}

}  // namespace

std::string RedisAddress::text() const {
  return printable((tls ? "rediss://" : "redis://") + host.text()) + (database ? "/" + std::to_string(*database) : "");
}

bool is_redis_url(std::string_view path) {
  const std::size_t colon = path.find(':');
  const std::string scheme = scheme_of(path);
  return colon != std::string_view::npos && path.substr(colon).starts_with(":/") &&
         (scheme.starts_with("redis") || scheme.starts_with("valkey"));
}

OrFailure<RedisAddress> redis_address_of(const ClientOptions& options) {
  const std::string flag = options.command == export_to_redis ? "--to" : "--from";
  OrFailure<RedisAddress> address = parse_redis_url(options.path, options.redis_ca_file, flag);
  if (!address) return address;
  if (!options.redis_password_file.empty()) {
    Result<std::string> password = io::read_password_file(options.redis_password_file);
    if (!password) return std::unexpected(Failure{client_exit::local_data, printable(password.error().message)});
    address->password = std::move(*password);
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  const char* const variable = std::getenv("REDISCLI_AUTH");
  if (address->password.empty() && variable != nullptr) address->password = variable;
  if (address->password.empty()) std::swap(address->user, address->password);  // redis://PASSWORD@HOST, as redis-cli
  return address;
}

}  // namespace armazem::cli
