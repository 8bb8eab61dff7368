// An object of an archive is refused, or its entries survive another round. A fuzzer cannot guess hashes, so the input
// also serves as the fields of a head and as a body, which get the right ones.
#include <openssl/sha.h>

#include <cstddef>
#include <cstdint>

#include "archive/object.h"
#include "core/assert.h"
#include "core/byte_codec.h"

using namespace armazem;

namespace {

std::string sha256(std::string_view bytes) {
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size(),
         reinterpret_cast<std::uint8_t*>(hash.data()));
  return hash;
}

void check(std::string_view bytes) {
  const auto object = archive::open_object(2, bytes);
  if (!object) return;
  archive::ObjectHead head = object->head;
  head.next_slice = head.previous_hash = "";
  ARMAZEM_ASSERT(archive::open_object(2, archive::seal(head, object->entries).bytes).value().entries ==
                 object->entries);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ByteReader in({reinterpret_cast<const char*>(data), size});
  check(in.rest());
  std::string object(in.take(8));
  std::string fields(in.text(size));
  in.take(SHA256_DIGEST_LENGTH);
  if (fields.size() < SHA256_DIGEST_LENGTH) return 0;
  fields.replace(fields.size() - SHA256_DIGEST_LENGTH, SHA256_DIGEST_LENGTH, sha256(in.rest()));
  put_text(object, fields);
  check(object.append(sha256(fields)).append(in.rest()));
  return 0;
}
