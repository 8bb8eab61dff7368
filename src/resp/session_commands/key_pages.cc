#include "resp/session_commands/key_pages.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "async/turns.h"
#include "core/redis_names.h"
#include "resp/commands/scan_options.h"
#include "resp/permissions.h"
#include "resp/session/store_wait.h"

namespace armazem::resp {
namespace {

constexpr std::size_t matching_work_max = std::size_t{2} << 20;  // A turn then takes a few milliseconds.

// Keys are UTF-8, so none with this prefix is greater.
std::string end_of_prefix(const std::string& prefix) { return prefix + '\xFF'; }

}  // namespace

KeyPages::KeyPages(Session& session, Options options)
    : session_(session),
      options_(std::move(options)),
      prefixes_(
          permitted_prefixes(session.identity.api_key(), options_.wanted, options_.database, options_.beginning)) {
  request_.keys_only = true;
  request_.is_for_deleting = options_.wanted == needs::removal;
  request_.read_bytes_max = options_.read_bytes_max;
  request_.moment = options_.moment;
  go_on_after(options_.position);
}

Task<Result<std::vector<KeyPages::Found>>> KeyPages::next(std::string_view pattern, std::size_t keys_max) {
  if (ended()) co_return std::vector<Found>();
  request_.entries_max = std::min(keys_max, limits::scan_entries_max);
  Line::Places place(session_.shares.client()->list_pages, 1);
  co_await place.free();
  Result<ListPage> page = co_await read_page();
  if (!page) co_return fail(std::move(page.error()));
  go_on_after(std::move(page->next_after).value_or(end_of_prefix(request_.prefix)));
  looked_at_ += page->entries.size();
  std::vector<Found> found;
  found.reserve(page->entries.size());
  std::size_t work = 0;
  for (ScanEntry& entry : page->entries) {
    if (!is_in_redis_database(options_.database, entry.key.text())) break;
    std::string name = redis_name_of_key(options_.database, entry.key.text());
    work += name.size() * pattern.size();
    if (work > matching_work_max) {
      co_await others_first(&session_.shares.turn());
      work = 0;
    }
    if (missing_right(session_.identity.api_key(), options_.wanted, name)) continue;
    if (options_.type && options_.type != row_of(shape_of(entry.record.value.content_type)).name) continue;
    const Match match = match_key(pattern, name, entry.key.text());
    if (match == Match::unknown) co_return fail(ErrorCode::invalid_argument, std::string(unknown_match));
    if (match == Match::yes) found.push_back({std::move(entry.key), std::move(name)});
  }
  co_return found;
}

Task<Result<ListPage>> KeyPages::read_page() {
  for (StoreWait wait(session_);;) {
    Result<ListPage> page = co_await session_.services.lister.page(request_, wait.deadline());
    if (page || (options_.moment != nullptr && options_.moment->is_lost())) co_return page;
    const bool repeats = co_await wait.pause_after(page.error().code);
    if (!repeats) co_return page;
  }
}

void KeyPages::go_on_after(std::string position) {
  std::erase_if(prefixes_, [&](const std::string& prefix) {
    return end_of_prefix(prefix) <= position || !is_in_redis_database(options_.database, position);
  });
  options_.position = position;
  if (ended()) return;
  request_.prefix = prefixes_.front();
  const bool is_within = !position.empty() && position.starts_with(request_.prefix);
  request_.after = is_within ? std::optional(std::move(position)) : std::nullopt;
}

}  // namespace armazem::resp
