#include "access/key_ring.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <thread>
#include <unordered_set>
#include <utility>

#include "core/assert.h"
#include "core/calendar.h"
#include "core/limits.h"
#include "core/text.h"
#include "core/time.h"
#include "io/log.h"
#include "io/saved_text.h"

namespace armazem {
namespace {

namespace json = boost::json;

bool is_lower_hex(std::string_view text, std::size_t chars) noexcept {
  return text.size() == chars && text.find_first_not_of("0123456789abcdef") == text.npos;
}

std::string random_hex(std::size_t chars) {
  std::string bytes(chars / 2, '\0');
  ARMAZEM_ASSERT(getrandom(bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
  std::string hex;
  append_hex(hex, bytes);
  return hex;
}

std::unexpected<Error> failed(const std::string& what, const std::string& path) {
  return fail(ErrorCode::precondition, "cannot " + what + " " + path + ": " + std::strerror(errno));
}

io::FileDescriptor open_directory_of(const std::string& path) {
  const std::filesystem::path directory = std::filesystem::path(path).parent_path();
  return io::FileDescriptor(::open(directory.empty() ? "." : directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

// ---- Reading one line

struct BadLine {
  std::string why;
};

std::string text_of(const json::value& value, std::string_view name) {
  if (!value.is_string()) throw BadLine{"'" + std::string(name) + "' must be text"};
  return std::string(value.get_string());
}

std::uint64_t time_of(const json::value& value, std::string_view name) {
  if (!value.is_int64() || value.get_int64() < 0) throw BadLine{"'" + std::string(name) + "' must be milliseconds"};
  return static_cast<std::uint64_t>(value.get_int64());
}

SecretDigest digest_from(const std::string& hex) {
  SecretDigest digest{};
  if (!is_lower_hex(hex, 2 * digest.size())) throw BadLine{"'sha256' must be 64 hexadecimal digits"};
  for (std::size_t i = 0; i < digest.size(); ++i) {
    digest[i] = static_cast<unsigned char>(hex_value(hex[2 * i]) * 16 + hex_value(hex[2 * i + 1]));
  }
  return digest;
}

std::vector<Scope> scopes_from(const json::value& value) {
  if (!value.is_array()) throw BadLine{"'scopes' must be a list"};
  std::vector<Scope> scopes;
  for (const json::value& one : value.get_array()) {
    Result<Scope> scope = Scope::parse(text_of(one, "scopes"));
    if (!scope) throw BadLine{scope.error().message};
    scopes.push_back(std::move(*scope));
  }
  if (scopes.empty() || scopes.size() > key_scopes_max) {
    throw BadLine{"'scopes' must have 1 to " + std::to_string(key_scopes_max) + " entries"};
  }
  return scopes;
}

ApiKey key_from(std::string_view line) {
  boost::system::error_code ec;
  const json::value value = json::parse(line, ec);
  if (ec || !value.is_object()) throw BadLine{"it is not a JSON object"};
  const json::object& object = value.get_object();
  for (const std::string_view name : {"id", "sha256", "scopes", "created_at_ms"}) {
    if (!object.contains(name)) throw BadLine{"'" + std::string(name) + "' is missing"};
  }
  ApiKey key;
  for (const auto& [name, member] : object) {
    if (name == "id") key.id = text_of(member, name);
    else if (name == "sha256") key.digest = digest_from(text_of(member, name));
    else if (name == "scopes") key.scopes = scopes_from(member);
    else if (name == "note") key.note = text_of(member, name);
    else if (name == "created_at_ms") key.created_at_ms = time_of(member, name);
    else if (name == "expires_at_ms") key.expires_at_ms = time_of(member, name);
    else if (name == "revoked_at_ms") key.revoked_at_ms = time_of(member, name);
    else throw BadLine{"it has a member that this version does not know"};
  }
  if (!is_key_id(key.id)) throw BadLine{"'id' must be 16 hexadecimal digits"};
  return key;
}

constexpr std::size_t logged_ids_max = 100;

// The keys that can be used in `now` and could not be used in `before`.
std::string ids_only_in(const auto& now, const auto& before) {
  std::vector<std::string_view> ids;
  for (const auto& [id, key] : now) {
    const auto old = before.find(id);
    const bool was_usable = old != before.end() && !old->second->revoked_at_ms;
    if (!key->revoked_at_ms && !was_usable) ids.push_back(id);
  }
  std::ranges::sort(ids);
  std::string text;
  for (const std::string_view id : ids | std::views::take(logged_ids_max)) {
    text.append(text.empty() ? "" : ",").append(id);
  }
  if (ids.size() > logged_ids_max) {
    text.append(" and ").append(std::to_string(ids.size() - logged_ids_max)).append(" more");
  }
  return text;
}

}  // namespace

std::string_view to_string(Right right) noexcept {
  constexpr std::array<std::string_view, all_rights.size()> names{"read",    "write", "delete",
                                                                  "metrics", "admin", "script"};
  return names[static_cast<std::size_t>(right)];
}

Result<Rights> parse_rights(std::string_view text) {
  Rights rights;
  for (const std::string_view name : split(text, ',')) {
    const auto* const found = std::ranges::find(all_rights, name, [](Right right) { return to_string(right); });
    if (found == all_rights.end()) {
      return fail(ErrorCode::invalid_argument,
                  "'" + std::string(name) +
                      "' is not a right; the rights are read, write, delete, metrics, admin and script");
    }
    if (!rights.insert(*found).second) {
      return fail(ErrorCode::invalid_argument, "the right '" + std::string(name) + "' appears twice");
    }
  }
  return rights;
}

Result<Scope> Scope::make(Rights rights, std::string prefix) {
  if (prefix.size() > limits::key_bytes_max || prefix.find('\0') != prefix.npos || !is_utf8(prefix)) {
    return fail(ErrorCode::invalid_argument, "the prefix of a scope must be UTF-8 without NUL, of at most " +
                                                 std::to_string(limits::key_bytes_max) + " bytes");
  }
  if ((rights.contains(Right::admin) || rights.contains(Right::metrics)) && !prefix.empty()) {
    return fail(ErrorCode::invalid_argument,
                "admin and metrics are rights on the whole server: give them in a scope without a prefix");
  }
  return Scope{std::move(rights), std::move(prefix)};
}

std::string Scope::text() const {
  std::string text;
  for (const Right right : rights) text.append(text.empty() ? "" : ",").append(to_string(right));
  return text + ":" + prefix;
}

Result<Scope> Scope::parse(std::string_view text) {
  const std::size_t colon = text.find(':');
  Result<Rights> rights = parse_rights(text.substr(0, colon));
  if (!rights) return fail(rights.error());
  return make(std::move(*rights), colon == text.npos ? std::string() : std::string(text.substr(colon + 1)));
}

SecretDigest digest_of(std::string_view secret) {
  SecretDigest digest{};
  unsigned int size = 0;
  ARMAZEM_ASSERT(EVP_Digest(secret.data(), secret.size(), digest.data(), &size, EVP_sha256(), nullptr) == 1 &&
                 size == digest.size());
  return digest;
}

bool ApiKey::allows(Right right, std::string_view text) const noexcept {
  return std::ranges::any_of(
      scopes, [&](const Scope& scope) { return scope.rights.contains(right) && text.starts_with(scope.prefix); });
}

bool ApiKey::allows_somewhere(Right right) const noexcept {
  return std::ranges::any_of(scopes, [&](const Scope& scope) { return scope.rights.contains(right); });
}

bool is_key_id(std::string_view text) noexcept { return is_lower_hex(text, key_id_chars); }

std::optional<KeyText> split_key_text(std::string_view text) noexcept {
  if (text.size() != key_id_chars + 1 + key_secret_chars || text[key_id_chars] != '.') return std::nullopt;
  const KeyText halves{text.substr(0, key_id_chars), text.substr(key_id_chars + 1)};
  if (!is_key_id(halves.id) || !is_lower_hex(halves.secret, key_secret_chars)) return std::nullopt;
  return halves;
}

NewKey new_key(std::vector<Scope> scopes, std::uint64_t now_ms) {
  NewKey made;
  const std::string secret = random_hex(key_secret_chars);
  made.key.id = random_hex(key_id_chars);
  made.key.digest = digest_of(secret);
  made.key.scopes = std::move(scopes);
  made.key.created_at_ms = now_ms;
  made.text = made.key.id + "." + secret;
  return made;
}

Result<std::vector<ApiKey>> parse_keys(std::string_view text) {
  const Result<std::string> plain = io::plain_text(text);
  if (!plain) return fail(ErrorCode::data_damaged, plain.error().message);
  std::vector<ApiKey> keys;
  std::unordered_set<std::string> ids;
  std::size_t number = 0;
  for (const std::string_view line : split(*plain, '\n')) {
    ++number;
    if (io::without_blanks(line).empty()) continue;
    try {
      ApiKey key = key_from(line);
      if (!ids.insert(key.id).second) throw BadLine{"the id " + key.id + " appears twice"};
      keys.push_back(std::move(key));
    } catch (const BadLine& bad) {
      return fail(ErrorCode::data_damaged, "line " + std::to_string(number) + ": " + bad.why);
    }
    if (keys.size() > keys_max) {
      return fail(ErrorCode::data_damaged, "there are more than " + std::to_string(keys_max) + " keys");
    }
  }
  return keys;
}

std::string format_keys(const std::vector<ApiKey>& keys) {
  std::string text;
  for (const ApiKey& key : keys) {
    json::object line;
    line["id"] = key.id;
    std::string digest;
    append_hex(digest, {reinterpret_cast<const char*>(key.digest.data()), key.digest.size()});
    line["sha256"] = digest;
    json::array& scopes = line["scopes"].emplace_array();
    for (const Scope& scope : key.scopes) scopes.emplace_back(scope.text());
    line["created_at_ms"] = static_cast<std::int64_t>(key.created_at_ms);
    if (key.expires_at_ms) line["expires_at_ms"] = static_cast<std::int64_t>(*key.expires_at_ms);
    if (key.revoked_at_ms) line["revoked_at_ms"] = static_cast<std::int64_t>(*key.revoked_at_ms);
    if (!key.note.empty()) line["note"] = key.note;
    text.append(json::serialize(line)).append("\n");
  }
  return text;
}

Result<std::vector<ApiKey>> read_key_file(const std::string& path) {
  const io::FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!file.is_open()) return failed("open", path);
  struct stat status{};
  if (::fstat(file.get(), &status) != 0) return failed("look at", path);
  if (!S_ISREG(status.st_mode)) return fail(ErrorCode::precondition, path + " is not a regular file");
  if ((status.st_mode & (S_IWGRP | S_IWOTH)) != 0) {
    return fail(ErrorCode::precondition,
                path + " may be written by others, who could make themselves keys; chmod 600 it");
  }
  const auto size = static_cast<std::size_t>(status.st_size);
  if (size > key_file_bytes_max) {
    return fail(ErrorCode::precondition, path + " is larger than " + std::to_string(key_file_bytes_max >> 20) + " MiB");
  }
  std::string text(size + 1, '\0');  // one more: a file that grows meanwhile is noticed
  const ssize_t got = ::read(file.get(), text.data(), text.size());
  if (got < 0) return failed("read", path);
  if (static_cast<std::size_t>(got) != size) return fail(ErrorCode::data_damaged, path + " changed while it was read");
  text.resize(size);
  Result<std::vector<ApiKey>> keys = parse_keys(text);
  if (!keys) return fail(std::move(keys.error()).with_context(path));
  return keys;
}

Result<void> write_key_file(const std::string& path, const std::vector<ApiKey>& keys) {
  std::string fresh = path + ".XXXXXX";
  const io::FileDescriptor file(::mkostemp(fresh.data(), O_CLOEXEC));  // with mode 0600
  if (!file.is_open()) return failed("make", fresh);
  std::ofstream out(fresh);
  out << format_keys(keys) << std::flush;
  Result<void> done;
  if (!out || ::fsync(file.get()) != 0) done = failed("write", fresh);
  // An administrator may add keys to the file of the user who serves: it stays that user's.
  struct stat old{};
  const bool is_others = ::stat(path.c_str(), &old) == 0 && old.st_uid != ::geteuid();
  if (done && is_others && ::fchown(file.get(), old.st_uid, old.st_gid) != 0) done = failed("keep the owner of", path);
  if (done && ::rename(fresh.c_str(), path.c_str()) != 0) done = failed("replace", path);
  if (!done) {
    ::unlink(fresh.c_str());
    return done;
  }
  const io::FileDescriptor directory = open_directory_of(path);
  if (!directory.is_open() || ::fsync(directory.get()) != 0) return failed("sync the directory of", path);
  return {};
}

Result<io::FileDescriptor> lock_key_file(const std::string& path, std::chrono::milliseconds wait) {
  constexpr std::chrono::milliseconds pause{20};
  io::FileDescriptor directory = open_directory_of(path);
  if (!directory.is_open()) return failed("open the directory of", path);
  const MonotonicTime end = MonotonicClock::now() + wait;
  while (::flock(directory.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK && errno != EINTR) return failed("lock the directory of", path);
    if (MonotonicClock::now() >= end) return fail(ErrorCode::overloaded, "another command is changing " + path);
    std::this_thread::sleep_for(pause);
  }
  return directory;
}

Result<std::unique_ptr<KeyRing>> KeyRing::open(std::string path) {
  std::unique_ptr<KeyRing> ring(new KeyRing(std::move(path)));
  if (auto done = ring->read_first(); !done) return fail(std::move(done.error()));
  return ring;
}

std::shared_ptr<const KeyRing::Keys> KeyRing::keys() const {
  MutexLock lock(mutex_);
  return keys_;
}

Result<std::shared_ptr<const ApiKey>> KeyRing::find(const KeyText& given, std::uint64_t now_ms) const {
  const SecretDigest digest = digest_of(given.secret);
  const auto all = keys();
  const auto found = all->find(given.id);
  // An unknown id is compared, too: with a digest that no secret is known to have. And in constant time.
  const SecretDigest expected = found == all->end() ? SecretDigest{} : found->second->digest;
  const bool same = CRYPTO_memcmp(digest.data(), expected.data(), digest.size()) == 0;
  const auto refuse = [](std::string why) { return fail(ErrorCode::invalid_argument, std::move(why)); };
  if (!same || found == all->end()) return refuse("there is no such API key");
  const ApiKey& key = *found->second;
  if (key.revoked_at_ms) return refuse("this API key was revoked at " + rfc3339(*key.revoked_at_ms));
  if (key.expired(now_ms)) return refuse("this API key expired at " + rfc3339(*key.expires_at_ms));
  return found->second;
}

std::shared_ptr<const ApiKey> KeyRing::renew(const ApiKey& old, std::uint64_t now_ms) const {
  const auto all = keys();
  const auto found = all->find(old.id);
  if (found == all->end()) return nullptr;
  const ApiKey& key = *found->second;
  const bool good = !key.revoked_at_ms && !key.expired(now_ms) && key.digest == old.digest;
  return good ? found->second : nullptr;
}

Result<void> KeyRing::read_again() {
  const std::shared_ptr<const Keys> before = keys();
  Result<std::vector<ApiKey>> read = read_key_file(path(0));
  // Removing the file revokes all keys. At the start a file that is not there is a mistake.
  std::error_code error;
  if (!read && before != nullptr && !std::filesystem::exists(path(0), error) && !error) {
    log::warn("the file of the API keys is gone: no key is valid", {{"event", "access"}, {"file", path(0)}});
    read = std::vector<ApiKey>();
  }
  if (!read) return fail(std::move(read.error()));
  auto fresh = std::make_shared<Keys>();
  for (ApiKey& key : *read) {
    auto held = std::make_shared<const ApiKey>(std::move(key));
    fresh->emplace(held->id, held);
  }
  if (before != nullptr) {
    log::info(
        "API keys",
        {{"event", "access"}, {"added", ids_only_in(*fresh, *before)}, {"revoked", ids_only_in(*before, *fresh)}});
  }
  count_.set(static_cast<std::int64_t>(fresh->size()));
  const MutexLock lock(mutex_);
  keys_ = std::move(fresh);
  return {};
}

}  // namespace armazem
