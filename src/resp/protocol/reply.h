// Appends answers in RESP2 or RESP3.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace armazem::resp {

enum class Dialect : std::uint8_t { resp2 = 2, resp3 = 3 };

class Reply {
 public:
  // `out` must outlive the reply.
  Reply(std::string& out, Dialect dialect) noexcept : out_(out), dialect_(dialect) {}

  void ok() { out_.append("+OK\r\n"); }
  // These two may hold a client's text, so line breaks become blanks. An error begins with its code, such as ERR.
  void status(std::string_view text) { line('+', text); }
  void error(std::string_view text) { line('-', text); }

  void integer(std::integral auto number) { numbered(':', static_cast<std::int64_t>(number)); }
  void bulk(std::string_view bytes) {
    numbered('$', static_cast<std::int64_t>(bytes.size()));
    out_.append(bytes).append("\r\n");
  }
  // For people: a verbatim string where the protocol has one.
  void text(std::string_view lines, std::string_view format = "txt") {
    if (!is_resp3()) return bulk(lines);
    numbered('=', static_cast<std::int64_t>(format.size() + 1 + lines.size()));
    out_.append(format).append(":").append(lines).append("\r\n");
  }
  // Only scripts answer with these three.
  void boolean(bool truth) { is_resp3() ? line('#', truth ? "t" : "f") : integer(truth); }
  void decimal(std::string_view digits) { is_resp3() ? line(',', digits) : bulk(digits); }
  void big_number(std::string_view digits) { is_resp3() ? line('(', digits) : bulk(digits); }
  void null() { out_.append(is_resp3() ? "_\r\n" : "$-1\r\n"); }
  void null_array() { out_.append(is_resp3() ? "_\r\n" : "*-1\r\n"); }

  // Their elements follow.
  void array(std::size_t elements) { numbered('*', static_cast<std::int64_t>(elements)); }
  void push(std::size_t elements) { numbered(is_resp3() ? '>' : '*', static_cast<std::int64_t>(elements)); }
  void set(std::size_t elements) { numbered(is_resp3() ? '~' : '*', static_cast<std::int64_t>(elements)); }
  void map(std::size_t pairs) {
    numbered(is_resp3() ? '%' : '*', static_cast<std::int64_t>(is_resp3() ? pairs : 2 * pairs));
  }

  // Takes what another reply has written. The longer of the two buffers stays, so a large answer never exists twice.
  void adopt(std::string written) {
    if (written.size() <= out_.size()) {
      out_.append(written);
    } else {
      out_ = std::move(written.insert(0, out_));
    }
  }

  void switch_to(Dialect dialect) noexcept { dialect_ = dialect; }
  [[nodiscard]] bool is_resp3() const noexcept { return dialect_ == Dialect::resp3; }
  // Of all that is in the output, also from before this reply.
  [[nodiscard]] std::size_t size() const noexcept { return out_.size(); }

 private:
  void numbered(char type, std::int64_t number) {
    std::array<char, 24> digits{type};
    char* end = std::to_chars(&digits[1], &digits[digits.size() - 2], number).ptr;
    end = std::ranges::copy(std::string_view("\r\n"), end).out;
    out_.append(digits.data(), static_cast<std::size_t>(end - digits.data()));
  }
  void line(char type, std::string_view content) {
    out_.push_back(type);
    for (const char c : content) out_.push_back(c == '\r' || c == '\n' ? ' ' : c);
    out_.append("\r\n");
  }

  std::string& out_;
  Dialect dialect_;
};

}  // namespace armazem::resp
