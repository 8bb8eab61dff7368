// A library for LD_PRELOAD that lets one allocation fail. The file that FAILING_ALLOCATION names has a counter of 8 bytes.
// Each allocation counts it down, and the one that reaches 0 fails.
#include <fcntl.h>
#include <sys/mman.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

void* real_malloc(std::size_t size) asm("__libc_malloc");
void* real_realloc(void* block, std::size_t size) asm("__libc_realloc");

namespace {

// It is null for the allocations that come before its initialisation.
// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables)
std::atomic<std::int64_t>* const allocations_left = []() noexcept {
  const char* const path = std::getenv("FAILING_ALLOCATION");
  if (path == nullptr) std::abort();
  const int file = ::open(path, O_RDWR | O_CLOEXEC);  // NOLINT(cppcoreguidelines-pro-type-vararg)
  void* const counter = ::mmap(nullptr, sizeof(std::int64_t), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  return static_cast<std::atomic<std::int64_t>*>(counter);
}();

bool allocation_fails() noexcept { return allocations_left != nullptr && --*allocations_left == 0; }

}  // namespace

extern "C" void* malloc(std::size_t size) noexcept { return allocation_fails() ? nullptr : real_malloc(size); }
extern "C" void* realloc(void* ptr, std::size_t size) noexcept {
  return allocation_fails() ? nullptr : real_realloc(ptr, size);
}
