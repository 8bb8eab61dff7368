#include "resp/output.h"

#include "core/text.h"
#include "resp/limits.h"

namespace armazem::resp {

void Output::send() {
  if (!write_ && begin_write()) writer_.spawn(keep_writing());
}

void Output::restart_timeout() noexcept {
  if (write_) write_due_ = on_.coarse_now + timeout_;
}

void Output::shrink() noexcept {
  if (unsent() > 0) return;
  free_buffer(gathered_);
  free_buffer(sending_);
}

bool Output::begin_write() {
  if (is_abandoned_) gathered_.clear();
  if (gathered_.empty()) return false;
  sending_.swap(gathered_);
  io::WriteAll& write = write_.emplace(socket_, sending_, std::string_view());
  if (write.await_ready()) {
    end_write(write.await_resume());
    return false;
  }
  restart_timeout();
  return true;
}

void Output::end_write(const io::IoResult& result) {
  write_.reset();
  write_due_ = MonotonicTime::max();
  written_ += result.bytes;
  sending_.clear();
  if (sending_.capacity() > output_kept_bytes) free_buffer(sending_);
  if (result.error == 0) return;
  abandon();
  owner_.on_write_error();
}

Task<void> Output::keep_writing() {
  do {
    io::WriteAll& write = *write_;  // NOLINT(bugprone-unchecked-optional-access): `begin_write` has made it
    const io::IoResult result = co_await write;
    end_write(result);
  } while (begin_write());
  owner_.on_drained();
}

}  // namespace armazem::resp
