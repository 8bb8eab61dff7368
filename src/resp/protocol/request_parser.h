// Requests of the Redis protocol: arrays of bulk strings, and inline commands as people type them.
#pragma once

#include <boost/container/small_vector.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace armazem::resp {

using Arguments = std::span<const std::string_view>;  // the command's name first

// Owns its bytes, because the store may still run it when its connection is gone.
class Request {
 public:
  Request() = default;
  explicit Request(Arguments arguments) { assign(arguments); }
  // The arguments must not point into this request.
  void assign(Arguments arguments);

  [[nodiscard]] Arguments arguments() const noexcept { return {arguments_.data(), arguments_.size()}; }
  // The store runs it on another core than the one that has read it.
  void prefetch() const noexcept;
  // The memory that it holds.
  [[nodiscard]] std::size_t size_bytes() const noexcept {
    return bytes_size_ + arguments_.size() * sizeof(std::string_view);
  }

 private:
  std::unique_ptr<char[]> bytes_;  // NOLINT(modernize-avoid-c-arrays): a string would move its small contents
  std::size_t bytes_size_ = 0;
  boost::container::small_vector<std::string_view, 5> arguments_;  // SET with an expiry has five.
};

struct RequestLimits {
  std::size_t arguments_max = 0;
  std::size_t bytes_max = 0;  // of a whole request
  bool before_auth = false;  // A request above the limits is then malformed.
  std::string_view setting = {};  // Errors name it as the way to raise the limits.
};

// Each byte of a request that arrives in pieces is looked at once. An array above the limits is dropped as it arrives, so
// it needs no memory, and the requests after it can be read.
class RequestParser {
 public:
  struct Step {
    enum class Kind : std::uint8_t {
      incomplete,
      nothing,  // an empty line or array
      request,
      dropped,  // The request has only its command's name, which may be empty. `error` is its answer.
      malformed,  // nothing after it can be trusted
      http,  // a web page may have sent it: close without an answer
    };
    Kind kind = Kind::incomplete;
    std::size_t used = 0;  // bytes at the front of the input; `incomplete` uses some only while `is_dropping`
    std::string_view error = {};  // of `malformed` and `dropped`; valid until the next call
  };
  // `input` is all that is unread, and not empty. After `incomplete`, the next call must begin with the bytes that were
  // not used. It may have lower limits.
  [[nodiscard]] Step next(std::string_view input, RequestLimits limits, Request& into);
  // After `incomplete`: drops that request, which will get this error. Returns the bytes that it has used of `input`. If
  // that is 0, the request cannot be dropped, and nothing has changed.
  [[nodiscard]] std::size_t give_up(std::string_view input, std::string_view error);
  // Forgets an incomplete request that the caller has parsed. Do not call it while one is being dropped.
  void restart();
  // This describes an incomplete request.
  [[nodiscard]] std::size_t announced_arguments() const noexcept { return is_dropping() ? 0 : announced_; }
  [[nodiscard]] bool is_dropping() const noexcept { return dropped_ && dropped_->arguments_left > 0; }

 private:
  struct Piece {
    std::uint32_t begin;
    std::uint32_t size;
  };
  struct Dropped {
    std::string name;
    std::string error;
    std::size_t arguments_left = 0;
    std::optional<std::size_t> bytes_left = {};  // of the current argument, once its length has been read
  };
  void begin_to_drop(std::string_view input, std::string error);
  [[nodiscard]] Step next_dropped(std::string_view input, RequestLimits limits, Request& into);
  [[nodiscard]] Step next_array(std::string_view input, RequestLimits limits, Request& into);
  [[nodiscard]] Step next_inline(std::string_view input, RequestLimits limits, Request& into);

  std::size_t at_ = 0;  // how far the request has been read
  std::size_t announced_ = 0;  // arguments; 0: the array's first line is still missing
  std::vector<Piece> pieces_;
  std::unique_ptr<Dropped> dropped_;  // It is the last request that was dropped.
};

// The words of an inline command, with the quotes and escapes of redis-cli. nullopt: a quote is not closed.
[[nodiscard]] std::optional<std::vector<std::string>> split_inline(std::string_view line);

}  // namespace armazem::resp
