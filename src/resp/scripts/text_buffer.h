// A string that a function of the library builds. Lua's allocator does not see it, so it counts itself against the
// script's limits of time and memory.
//
// Thread rule: within one call of a Lua function. Every change may raise a Lua error.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {

class TextBuffer {
 public:
  explicit TextBuffer(lua_State* lua) noexcept : lua_(lua), meter_(lua) {}
  TextBuffer(const TextBuffer&) = delete;
  TextBuffer& operator=(const TextBuffer&) = delete;
  ~TextBuffer() { usage_of(lua_).memory_bytes -= counted_bytes_; }

  void append(std::string_view bytes) {
    make_room(bytes.size());
    text_.append(bytes);
  }
  void push_back(char byte) {
    make_room(1);
    text_.push_back(byte);
  }

  [[nodiscard]] std::string_view text() const noexcept { return text_; }
  [[nodiscard]] std::size_t size() const noexcept { return text_.size(); }

 private:
  void make_room(std::size_t more) {
    meter_.count_bytes(more);
    const std::size_t needed = text_.size() + more;
    if (needed <= counted_bytes_) return;
    const std::size_t room = 2 * needed;
    check_string_size(lua_, static_cast<double>(needed));
    count_buffer(lua_, counted_bytes_, room);
    counted_bytes_ = room;
    text_.reserve(room);
  }

  lua_State* const lua_;
  StepMeter meter_;
  std::string text_;
  std::size_t counted_bytes_ = 0;
};

}  // namespace armazem::resp
