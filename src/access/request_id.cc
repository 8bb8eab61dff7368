#include "access/request_id.h"

#include <cstdint>
#include <random>

#include "core/limits.h"
#include "core/text.h"

namespace armazem {

bool is_request_id(std::string_view text) noexcept {
  constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._:/+=@-";
  return !text.empty() && text.size() <= limits::request_id_bytes_max && text.find_first_not_of(allowed) == text.npos;
}

std::string new_request_id() {
  thread_local std::mt19937_64 generator{std::random_device{}()};
  const std::uint64_t bits = generator();
  std::string id;
  append_hex(id, {reinterpret_cast<const char*>(&bits), sizeof bits});
  return id;
}

std::string given_or_new_request_id(std::string_view given) {
  return is_request_id(given) ? std::string(given) : new_request_id();
}

}  // namespace armazem
