#include "http/protocol/digests.h"

#include <openssl/evp.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"

namespace armazem::http {
namespace {

// About half a millisecond of work.
constexpr std::size_t digest_piece_bytes = std::size_t{256} << 10;

// By algorithm, so that the body is read once for each, however often it is named.
using ClaimedDigests = std::map<const EVP_MD*, std::vector<std::string_view>>;

const EVP_MD* find_digest_algorithm(std::string_view name) noexcept {
  if (is_spelling_of(name, "sha-256")) return EVP_sha256();
  if (is_spelling_of(name, "sha-512")) return EVP_sha512();
  if (is_spelling_of(name, "sha") || is_spelling_of(name, "sha-1")) return EVP_sha1();
  return is_spelling_of(name, "md5") ? EVP_md5() : nullptr;
}

// `name=base64` or `name=:base64:`, joined by commas. False: none has an algorithm that we know.
bool add_claimed_digests(std::string_view list, ClaimedDigests& into) {
  bool known = false;
  for (const std::string_view element : split(list, ',')) {
    const std::size_t equals = element.find('=');
    const EVP_MD* const algorithm = find_digest_algorithm(trim(element.substr(0, equals)));
    if (algorithm == nullptr || equals == element.npos) continue;
    std::string_view sum = trim(element.substr(equals + 1));
    if (sum.starts_with(':')) sum = sum.substr(1, sum.find(':', 1) - 1);
    into[algorithm].push_back(sum);
    known = true;
  }
  return known;
}

// nullopt: OpenSSL does not offer the algorithm, such as MD5 in its FIPS mode.
Task<std::optional<std::string>> digest_of_body(const EVP_MD* algorithm, std::string_view body, Turn* turn) {
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  if (!context || EVP_DigestInit_ex(context.get(), algorithm, nullptr) != 1) co_return std::nullopt;
  for (std::size_t at = 0; at < body.size(); at += digest_piece_bytes) {
    if (at > 0) co_await others_first(turn);
    const std::string_view piece = body.substr(at, digest_piece_bytes);
    if (EVP_DigestUpdate(context.get(), piece.data(), piece.size()) != 1) co_return std::nullopt;
  }
  std::string sum(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  if (EVP_DigestFinal_ex(context.get(), reinterpret_cast<unsigned char*>(sum.data()), &size) != 1) {
    co_return std::nullopt;
  }
  sum.resize(size);
  co_return sum;
}

// The standards want base64, but md5sum and sha256sum print hex.
bool spells_digest(std::string_view text, std::string_view sum) {
  std::string hex;
  append_hex(hex, sum);
  return decode_base64(text) == sum || equal_ignoring_case(text, hex);
}

Problem digest_unsupported() {
  return {"header-unsupported", "the digest cannot be checked; send one like 'Content-Digest: sha-256=:base64:'"};
}

}  // namespace

Task<std::optional<Problem>> check_digests(const RequestHead& head, std::string_view body, Turn* turn) {
  ClaimedDigests claimed;
  for (const Header name : digest_headers) {
    const auto value = head.header(name);
    if (!value) continue;
    if (name == Header::content_md5) {
      claimed[EVP_md5()].push_back(*value);
    } else if (!add_claimed_digests(*value, claimed)) {
      co_return digest_unsupported();
    }
  }
  for (const auto& claims : claimed) {
    const std::optional<std::string> sum = co_await digest_of_body(claims.first, body, turn);
    if (!sum) co_return digest_unsupported();
    if (!std::ranges::all_of(claims.second, [&sum](std::string_view text) { return spells_digest(text, *sum); })) {
      co_return Problem{"digest-mismatch", "the body does not have the digest that came with it; nothing was changed"};
    }
  }
  co_return std::nullopt;
}

}  // namespace armazem::http
