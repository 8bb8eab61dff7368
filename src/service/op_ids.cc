#include "service/op_ids.h"

#include <openssl/evp.h>
#include <sys/random.h>

#include <array>
#include <cstring>
#include <random>

#include "core/assert.h"
#include "core/stamps.h"

namespace armazem {
namespace {

std::mt19937_64 seeded_generator() {
  std::array<std::uint32_t, 16> seed{};
  ARMAZEM_ASSERT(getrandom(seed.data(), sizeof seed, 0) == static_cast<ssize_t>(sizeof seed));
  std::seed_seq sequence(seed.begin(), seed.end());
  return std::mt19937_64(sequence);
}

}  // namespace

RequestDigest::RequestDigest() : context_(EVP_MD_CTX_new()) {
  // With EVP_sha256(), OpenSSL would look the algorithm up for each digest.
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  ARMAZEM_ASSERT(context_ != nullptr && sha256 != nullptr && EVP_DigestInit_ex(context_, sha256, nullptr) == 1);
}

RequestDigest::~RequestDigest() { EVP_MD_CTX_free(context_); }

void RequestDigest::add(std::string_view part) {
  add_number(part.size());
  ARMAZEM_ASSERT(EVP_DigestUpdate(context_, part.data(), part.size()) == 1);
}

void RequestDigest::add_number(std::uint64_t number) {
  ARMAZEM_ASSERT(EVP_DigestUpdate(context_, &number, sizeof number) == 1);
}

std::array<char, 32> RequestDigest::finish() {
  std::array<char, 32> digest{};
  ARMAZEM_ASSERT(EVP_DigestFinal_ex(context_, reinterpret_cast<unsigned char*>(digest.data()), nullptr) == 1);
  return digest;
}

OpId RandomOpIds::next() {
  thread_local std::mt19937_64 generator = seeded_generator();
  return stamps::of_request(generator());
}

OpId digest_op_id(const IdempotentRequest& request) {
  RequestDigest digest;
  digest.add(request.idempotency_key);
  digest.add_number(static_cast<std::uint64_t>(request.kind));
  digest.add(request.key);
  digest.add(request.content_type);
  digest.add(request.body);
  digest.add_number(static_cast<std::uint64_t>(request.ttl_seconds));
  std::uint64_t bits = 0;
  std::memcpy(&bits, digest.finish().data(), sizeof bits);
  return stamps::of_request(bits);
}

}  // namespace armazem
