#include "support/source_tree.h"

namespace armazem::test {

std::string source_path(std::string_view relative) { return std::string(ARMAZEM_SOURCE_DIR "/").append(relative); }

}  // namespace armazem::test
