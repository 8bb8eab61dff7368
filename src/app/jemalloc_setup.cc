// What jemalloc needs from the program, before `main` begins.
#include <dlfcn.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>

// Free memory returns within two seconds. Its addresses stay mapped: with a hole for each freed block, a large cache
// would reach the kernel's limit of mappings.
extern "C" {
const char* malloc_conf = "dirty_decay_ms:2000";  // NOLINT(cppcoreguidelines-avoid-non-const-global-variables)
}

namespace {

// Up to this limit, the default cache is too small to use up the kernel's 65,530 mappings.
constexpr rlim_t small_limit_bytes_max = rlim_t{4} << 30;

bool is_small(int resource) noexcept {
  rlimit limit{};
  return ::getrlimit(resource, &limit) == 0 && limit.rlim_cur <= small_limit_bytes_max;
}

// `ulimit -d` and `ulimit -v` count addresses, and those that stay mapped soon use up a small limit.
void return_addresses_under_ulimit() noexcept {
  if (is_small(RLIMIT_DATA) || is_small(RLIMIT_AS)) malloc_conf = "dirty_decay_ms:2000,retain:false";
}

// This runs before any library is initialised, and so before jemalloc reads its options.
[[gnu::section(".preinit_array"), gnu::used]] void (*const choose_options)() = return_addresses_under_ulimit;

// It is null until all libraries are initialised.
const auto next_clock_gettime = reinterpret_cast<int (*)(clockid_t, timespec*)>(::dlsym(RTLD_NEXT, "clock_gettime"));

// Where glibc has two versions of this function, dlsym finds the obsolete one before glibc 2.36.
void* find_cond_init() {
  void* versioned = ::dlvsym(RTLD_NEXT, "pthread_cond_init", "GLIBC_2.3.2");
  return versioned != nullptr ? versioned : ::dlsym(RTLD_NEXT, "pthread_cond_init");
}

}  // namespace

// jemalloc calls the two functions below while it starts. libfaketime replaces both, and allocates at their first call,
// so the program would hang under `faketime` if those calls reached it.
extern "C" int clock_gettime(clockid_t clock_id, timespec* tp) noexcept {
  if (next_clock_gettime != nullptr) return next_clock_gettime(clock_id, tp);
  return static_cast<int>(::syscall(SYS_clock_gettime, clock_id, tp));  // NOLINT(cppcoreguidelines-pro-type-vararg)
}

extern "C" int pthread_cond_init(pthread_cond_t* cond, const pthread_condattr_t* cond_attr) noexcept {
  if (cond_attr == nullptr) {
    *cond = PTHREAD_COND_INITIALIZER;
    return 0;
  }
  static const auto next = reinterpret_cast<int (*)(pthread_cond_t*, const pthread_condattr_t*)>(find_cond_init());
  return next(cond, cond_attr);
}
