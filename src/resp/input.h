// The bytes that a connection has received and not yet used.
//
// The buffer grows while a client sends faster than it is read, so that a long pipeline needs few syncs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <span>
#include <string>
#include <string_view>

#include "core/text.h"

namespace armazem::resp {

class Input {
 public:
  static constexpr std::size_t first_capacity = 4096;
  static constexpr std::size_t pipeline_capacity = std::size_t{256} << 10;  // only one request can make it larger

  [[nodiscard]] std::string_view unread() const noexcept {
    return std::string_view(data_).substr(begin_, end_ - begin_);
  }
  void consume(std::size_t bytes) noexcept { begin_ += bytes; }
  [[nodiscard]] std::size_t capacity() const noexcept { return data_.size(); }
  [[nodiscard]] bool is_full() const noexcept { return end_ - begin_ == data_.size(); }

  // For the next read. `request_bytes_max`: of one request.
  [[nodiscard]] std::size_t wanted_capacity(std::size_t request_bytes_max) const noexcept {
    constexpr std::size_t next_line_bytes = 64;
    const std::size_t largest = std::max(data_.size(), request_bytes_max + next_line_bytes);
    if (is_full()) return std::clamp(2 * data_.size(), first_capacity, largest);
    if (data_.size() > pipeline_capacity) return end_ - begin_ < first_capacity ? pipeline_capacity : data_.size();
    return end_ == data_.size() ? std::min({4 * data_.size(), pipeline_capacity, largest}) : data_.size();
  }
  // Room for the next read. Views into what is unread end here. `capacity` is more than that.
  [[nodiscard]] std::span<char> prepare(std::size_t capacity) {
    if (capacity != data_.size()) {
      std::string other(capacity, '\0');
      unread().copy(other.data(), capacity);
      data_.swap(other);
    } else if (begin_ > 0) {
      std::memmove(data_.data(), data_.data() + begin_, end_ - begin_);
    }
    end_ -= begin_;
    begin_ = 0;
    return std::span(data_).subspan(end_);
  }
  void commit(std::size_t bytes) noexcept { end_ += bytes; }
  // Nothing may be unread.
  void free() noexcept {
    free_buffer(data_);
    begin_ = end_ = 0;
  }

 private:
  std::string data_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

}  // namespace armazem::resp
