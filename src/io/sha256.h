// SHA-256 of some bytes. Its user must link OpenSSL.
#pragma once

#include <openssl/sha.h>

#include <array>
#include <string_view>

namespace armazem::io {

[[nodiscard]] inline std::array<char, SHA256_DIGEST_LENGTH> sha256(std::string_view bytes) {
  std::array<char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

}  // namespace armazem::io
