// The bytes of one connection that were received and not yet used. Small while idle, bounded while a request arrives.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "core/assert.h"
#include "core/text.h"

namespace armazem {

class ReadBuffer {
 public:
  static constexpr std::size_t idle_capacity = 4096;

  [[nodiscard]] std::string_view unread() const noexcept { return {data_.data() + begin_, end_ - begin_}; }

  // Room for at least one more byte; doubles when full. Moves what is unread, so views into it end here.
  [[nodiscard]] std::span<char> prepare() {
    if (begin_ == end_) begin_ = end_ = 0;
    if (end_ == data_.size() && begin_ > 0) {
      std::copy(data_.begin() + static_cast<std::ptrdiff_t>(begin_), data_.end(), data_.begin());
      end_ -= std::exchange(begin_, 0);
    } else if (end_ == data_.size()) {
      data_.resize(std::max(idle_capacity, 2 * end_));
    }
    return std::span(data_).subspan(end_);
  }
  void commit(std::size_t bytes) noexcept { end_ += bytes; }
  void consume(std::size_t bytes) noexcept {
    ARMAZEM_ASSERT(bytes <= end_ - begin_);
    begin_ += bytes;
  }
  // Replaces everything.
  void assign(std::string_view bytes) {
    data_ = bytes;
    begin_ = 0;
    end_ = bytes.size();
  }
  // Gives memory of an unusually large request back.
  void shrink_when_empty() {
    if (begin_ != end_ || data_.capacity() <= idle_capacity) return;
    free_buffer(data_);
    begin_ = end_ = 0;
  }

 private:
  std::string data_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

}  // namespace armazem
