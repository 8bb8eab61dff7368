#include "resp/name_digest.h"

#include <openssl/sha.h>

namespace armazem::resp {

std::array<char, 32> name_digest(std::string_view name) {
  std::array<char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(name.data()), name.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

}  // namespace armazem::resp
