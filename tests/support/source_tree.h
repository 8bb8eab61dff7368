// Finds the files of the checkout that tests read.
#pragma once

#include <string>
#include <string_view>

namespace armazem::test {

// `relative` begins at the root of the checkout.
[[nodiscard]] std::string source_path(std::string_view relative);

}  // namespace armazem::test
