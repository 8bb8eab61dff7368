// A library for LD_PRELOAD that makes each sync 1.5 ms slower, as on the volumes of a cloud.
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>

namespace {

int sync_slowly(long call, int file) noexcept {
  constexpr timespec pause{0, 1'500'000};
  ::nanosleep(&pause, nullptr);
  return static_cast<int>(::syscall(call, file));  // NOLINT(cppcoreguidelines-pro-type-vararg)
}

}  // namespace

extern "C" int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }
extern "C" int fdatasync(int fildes) { return sync_slowly(SYS_fdatasync, fildes); }
