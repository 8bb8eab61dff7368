// API keys: who may do what under which prefixes; the file that keeps them, and the keys that a server knows now.
//
// A key is shown once, as `id.secret`. After that, only the SHA-256 digest of the secret is kept. Passwords would need
// a slow function with a salt (bcrypt, Argon2), because people choose secrets that can be guessed. These secrets are 32
// random bytes. The id is not secret: it names the key in lists, logs and `revoke`.
//
// One JSON object a line, so that a difference is readable and a broken line can be named. The file is replaced as a
// whole (new file, fsync, rename), so a reader sees the old keys or the new ones. It holds only digests, no secret that
// could be used. Everyone who can write it can make keys, so it is created with mode 0600. A file that others may write
// is refused.
//
// Thread rule: any thread, except that KeyRing is reloaded from one. File functions block on the disk.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/metrics.h"
#include "core/mutex.h"
#include "core/result.h"
#include "io/reloadable.h"
#include "io/socket.h"

namespace armazem {

inline constexpr std::size_t key_id_chars = 16;  // 8 random bytes in hex
inline constexpr std::size_t key_secret_chars = 64;  // 32 random bytes in hex
inline constexpr std::size_t key_scopes_max = 32;  // of one key; each is looked at for each request
inline constexpr std::size_t key_note_bytes_max = 200;

// No right includes another: a key that may read and write has both.
enum class Right : std::uint8_t {
  read,  // GET, HEAD, list, watch, operations
  write,  // PUT
  remove,  // DELETE
  // Of the whole server, never of a prefix:
  metrics,  // /metrics, and the details of /health/ready?verbose
  admin,  // with `write` on the key: writes that keep a version given from outside
  script,  // with or without a prefix: Lua scripts of the Redis protocol. Their commands need the rights above
};
inline constexpr std::array all_rights{Right::read,    Right::write, Right::remove,
                                       Right::metrics, Right::admin, Right::script};
[[nodiscard]] std::string_view to_string(Right right) noexcept;

using Rights = std::set<Right>;
// "read,write": names with commas between, each once, at least one.
[[nodiscard]] Result<Rights> parse_rights(std::string_view text);

// Rights on every key that begins with `prefix`; an empty prefix means all keys.
struct Scope {
  Rights rights;
  std::string prefix;

  // "read,write:orders/", "read:", "admin". The first colon ends the rights; the prefix may hold more.
  static Result<Scope> parse(std::string_view text);
  // Checks rights and prefix against each other and their bounds.
  static Result<Scope> make(Rights rights, std::string prefix);
  [[nodiscard]] std::string text() const;
  friend bool operator==(const Scope&, const Scope&) = default;
};

using SecretDigest = std::array<unsigned char, 32>;
[[nodiscard]] SecretDigest digest_of(std::string_view secret);

struct ApiKey {
  std::string id;
  SecretDigest digest{};
  std::vector<Scope> scopes;
  std::string note;
  std::uint64_t created_at_ms = 0;
  std::optional<std::uint64_t> expires_at_ms;
  std::optional<std::uint64_t> revoked_at_ms;

  // One scope must be enough: to ask for a whole prefix, `text` is that prefix.
  [[nodiscard]] bool allows(Right right, std::string_view text) const noexcept;
  // On some keys at least.
  [[nodiscard]] bool allows_somewhere(Right right) const noexcept;
  [[nodiscard]] bool expired(std::uint64_t now_ms) const noexcept { return expires_at_ms && now_ms >= *expires_at_ms; }
};

// The two halves of what a client sends; nullopt when it does not have the form of a key.
struct KeyText {
  std::string_view id;
  std::string_view secret;
};
[[nodiscard]] std::optional<KeyText> split_key_text(std::string_view text) noexcept;
[[nodiscard]] bool is_key_id(std::string_view text) noexcept;

struct NewKey {
  ApiKey key;
  std::string text;  // id.secret: the only copy there is
};
// With a fresh id and secret from the kernel's generator.
[[nodiscard]] NewKey new_key(std::vector<Scope> scopes, std::uint64_t now_ms);

// ---- The file

inline constexpr std::size_t keys_max = 10'000;
inline constexpr std::size_t key_file_bytes_max = std::size_t{16} << 20;

// precondition: not there, not readable, or writable for others. data_damaged: a line is broken; the message names it.
// Unknown members are refused: one that restricts a key must not be ignored.
[[nodiscard]] Result<std::vector<ApiKey>> read_key_file(const std::string& path);
[[nodiscard]] Result<void> write_key_file(const std::string& path, const std::vector<ApiKey>& keys);

[[nodiscard]] Result<std::vector<ApiKey>> parse_keys(std::string_view text);
[[nodiscard]] std::string format_keys(const std::vector<ApiKey>& keys);

// To be held while a command reads, changes and writes the file, so that two at the same time do not lose a key.
// Closing the descriptor releases the lock. It is on the directory, because the file itself is replaced. overloaded:
// another command holds it for longer than `wait`.
[[nodiscard]] Result<io::FileDescriptor> lock_key_file(const std::string& path,
                                                       std::chrono::milliseconds wait = std::chrono::seconds(5));

// A reload replaces all keys at once, and logs the ids that came and went. A broken file leaves the old keys in force;
// a file that is gone leaves none.
class KeyRing final : public Reloadable {
 public:
  // Reads the file; it must be usable now.
  static Result<std::unique_ptr<KeyRing>> open(std::string path);

  // Or why the key is not accepted. A wrong secret gets the same answer as an unknown id, after the same time.
  [[nodiscard]] Result<std::shared_ptr<const ApiKey>> find(const KeyText& given, std::uint64_t now_ms) const;
  // The same key as it is now, for long answers; nullptr when it was revoked, removed or replaced, or has expired.
  [[nodiscard]] std::shared_ptr<const ApiKey> renew(const ApiKey& old, std::uint64_t now_ms) const;
  // True when a key has this id.
  [[nodiscard]] bool knows(std::string_view id) const { return keys()->contains(id); }

 private:
  using Keys = std::unordered_map<std::string_view, std::shared_ptr<const ApiKey>>;  // by their ids

  explicit KeyRing(std::string path)
      : Reloadable({std::move(path)}, {"armazem_keys_reloads_total", "armazem_keys_file_broken"}) {}
  Result<void> read_again() override;
  [[nodiscard]] std::shared_ptr<const Keys> keys() const;

  mutable Mutex mutex_;
  std::shared_ptr<const Keys> keys_ GUARDED_BY(mutex_);
  Gauge count_{"armazem_keys", "API keys in force, revoked and expired ones included."};
};

}  // namespace armazem
