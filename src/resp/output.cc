#include "resp/output.h"

#include "core/text.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

// No budget counts the buffers of an idle connection.
constexpr std::size_t idle_buffer_bytes_max = 4096;

}  // namespace

void Output::send_now() {
  delay_end_ = MonotonicTime::max();
  send();
}

void Output::send() {
  if (delay_end_ != MonotonicTime::max() && unsent() <= uncounted_answer_bytes) return;
  if (!write_ && begin_write()) writer_.spawn(keep_writing());
  if (gathered_.size() <= output_kept_bytes) return;
  if (gathered_.size() <= bulk_bytes_min) gathered_.shrink_to_fit();
  queued_bytes_ += gathered_.size();
  queued_.emplace_back().swap(gathered_);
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
  while (!is_abandoned_ && unsent() > 0) {
    sending_.swap(queued_.empty() ? gathered_ : queued_.front());
    if (!queued_.empty()) {
      queued_.pop_front();
      queued_bytes_ -= sending_.size();
    }
    io::WriteAll& write = write_.emplace(socket_, sending_, std::string_view());
    if (!write.await_ready()) break;
    end_write(write.await_resume());
  }
  if (is_abandoned_) {
    gathered_.clear();
    queued_.clear();
    queued_bytes_ = 0;
  }
  if (write_ && written_ >= due_position_) {
    due_position_ = end_position();
    restart_timeout();
  }
  return is_waiting();
}

void Output::end_write(const io::IoResult& result) {
  write_.reset();
  written_ += result.bytes;
  sending_.clear();
  if (sending_.capacity() > idle_buffer_bytes_max) free_buffer(sending_);
  if (result.error == 0) return;
  abandon();
  events_.on_write_error();
}

Task<void> Output::keep_writing() {
  do {
    io::WriteAll& write = *write_;  // NOLINT(bugprone-unchecked-optional-access): `begin_write` has made it
    const io::IoResult result = co_await write;
    end_write(result);
  } while (begin_write());
  events_.on_drained();
}

}  // namespace armazem::resp
