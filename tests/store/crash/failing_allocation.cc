// A library for LD_PRELOAD that lets one allocation fail. The file that FAILING_ALLOCATION names has a counter of 8 bytes.
// Each allocation counts it down, and the one that reaches 0 fails.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>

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

extern "C" void* malloc(std::size_t size) noexcept {
  static const auto next = reinterpret_cast<void* (*)(std::size_t)>(::dlsym(RTLD_NEXT, "malloc"));
  return allocation_fails() ? nullptr : next(size);
}

extern "C" void* realloc(void* ptr, std::size_t size) noexcept {
  static const auto next = reinterpret_cast<void* (*)(void*, std::size_t)>(::dlsym(RTLD_NEXT, "realloc"));
  return allocation_fails() ? nullptr : next(ptr, size);
}

// jemalloc's own `operator new` does not call `malloc`. Its `operator delete` fits this one.
void* operator new(std::size_t size) {  // NOLINT(misc-new-delete-overloads,cert-dcl54-cpp)
  while (true) {
    if (void* const block = malloc(size)) return block;  // NOLINT(cppcoreguidelines-no-malloc)
    if (std::get_new_handler() == nullptr) throw std::bad_alloc();
    std::get_new_handler()();
  }
}
