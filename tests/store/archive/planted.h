// The simulation runs on a copy of src/archive in which CMakeLists.txt has put bugs behind this switch.
#pragma once

namespace armazem::test {

enum class Bug {
  none,
  prunes_a_needed_object,
  overlooks_a_gap,
  old_server_goes_on,
  overlooks_candidates,
  forgets_inheritance,
  trusts_empty_objects,
  any_change_is_rival,
  hides_a_refusal,
  overlooks_numbered_notes,
  // These were the rules of 0.4.0.
  ignores_claims,
  ignores_address,
  torn_object_is_rival,
  gives_up_at_once,
  copies_by_count,
  prunes_by_sent_age,
  lists_from_zero,
  overlooks_holes,
  forgets_retention,
  ignores_marks,
};
inline Bug planted_bug = Bug::none;

}  // namespace armazem::test
