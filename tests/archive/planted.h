// The simulation runs on a copy of src/archive in which CMakeLists.txt has put bugs behind this switch.
#pragma once

namespace armazem::test {

enum class Bug { none, prunes_a_needed_object, overlooks_a_gap, old_server_goes_on };
inline Bug planted_bug = Bug::none;

}  // namespace armazem::test
