// Rules that can be switched off one by one, to show that the simulation notices. Those of the product are switched off by
// planted.patch, which only a build with ARMAZEM_PLANTED_BUGS applies, to a copy of the sources.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace armazem {

enum class Bug : std::uint8_t {
  none,
  answer_before_commit,
  no_version_guard,
  versions_as_doubles,
  no_op_id,
  restamp_without_proof,
  publish_not_mandatory,
  ignore_nacks,
  fill_from_stale_read,
  ack_before_commit,
  cache_before_store,
  unlisted_error_refuses,
  overtaken_write_refused,
  process_clock_decides_age,
  no_lock_on_absent_keys,
  repeat_after_lost_commit,
  edit_supersedes_queued_write,
  stamp_with_machine_clock,
  no_commit_wait,
  forget_time_before_step,
  commit_void_pass,
  forget_dropped_pages,
  lose_wake_up,
  forget_unanswered_pop,
  message_before_commit,
  accept_without_asking,
  ignore_failed_update,
  trust_at_once,
  trust_from_end_of_read,
  trust_before_commit,
  update_creates_entry,
  update_replaces_other_generation,
  update_keeps_fill_token,
  follow_cache_failover,
};
inline constexpr std::array<std::string_view, 34> bug_names{
    "none", "answer-before-commit", "no-version-guard", "versions-as-doubles", "no-op-id", "restamp-without-proof",
    "publish-not-mandatory", "ignore-nacks", "fill-from-stale-read", "ack-before-commit",
    "cache-before-store", "unlisted-error-refuses", "overtaken-write-refused", "process-clock-decides-age",
    "no-lock-on-absent-keys", "repeat-after-lost-commit", "edit-supersedes-queued-write",
    "stamp-with-machine-clock", "no-commit-wait", "forget-time-before-step", "commit-void-pass", "forget-dropped-pages",
    "lose-wake-up", "forget-unanswered-pop", "message-before-commit", "accept-without-asking", "ignore-failed-update", "trust-at-once", "trust-from-end-of-read", "trust-before-commit", "update-creates-entry", "update-replaces-other-generation", "update-keeps-fill-token", "follow-cache-failover"};

#ifdef ARMAZEM_PLANTED_BUGS
inline Bug planted_bug = Bug::none;  // chosen once, before anything runs
[[nodiscard]] inline bool planted(Bug bug) noexcept { return planted_bug == bug; }
#else
[[nodiscard]] constexpr bool planted(Bug) noexcept { return false; }
#endif

}  // namespace armazem
