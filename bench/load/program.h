// armazem-bench, which `armazem bench` starts: a load test of one server or cluster. docs/reference/load-tests.md shows
// how to use it.
#pragma once

namespace armazem::bench {

// Returns the exit code.
[[nodiscard]] int run_program(int argc, char** argv);

}  // namespace armazem::bench
