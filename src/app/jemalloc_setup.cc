// What jemalloc needs from the program, before `main` begins.
#include <dlfcn.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>

// Free memory returns within two seconds. Its addresses do, too, because they would count against `ulimit -d`.
extern "C" const char* const malloc_conf = "dirty_decay_ms:2000,retain:false";

namespace {

// It is null until all libraries are initialised.
const auto next_clock_gettime = reinterpret_cast<int (*)(clockid_t, timespec*)>(::dlsym(RTLD_NEXT, "clock_gettime"));

}  // namespace

// jemalloc reads the clock while it starts, and libfaketime allocates while it starts. Without this, the program would
// hang under `faketime`.
extern "C" int clock_gettime(clockid_t clock_id, timespec* tp) noexcept {
  if (next_clock_gettime != nullptr) return next_clock_gettime(clock_id, tp);
  return static_cast<int>(::syscall(SYS_clock_gettime, clock_id, tp));  // NOLINT(cppcoreguidelines-pro-type-vararg)
}
