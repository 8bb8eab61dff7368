// Stands in for libFuzzer in builds without it. It gives each file of the command line to the target once.
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <iostream>
#include <iterator>
#include <span>
#include <vector>

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer chose the name.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

int main(int argc, char** argv) {
  for (const char* path : std::span(argv + 1, argv + argc)) {
    std::cerr << path << '\n';
    std::ifstream file(path, std::ios::binary);
    if (!file) {
      std::cerr << "This file cannot be opened.\n";
      return 1;
    }
    std::vector<std::uint8_t> input(std::istreambuf_iterator<char>(file), {});
    input.shrink_to_fit();  // AddressSanitizer then sees a read past the end.
    input.reserve(1);  // Like libFuzzer, this never passes a null pointer.
    LLVMFuzzerTestOneInput(input.data(), input.size());
  }
}
