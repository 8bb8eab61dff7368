// One put or delete of one key, on its way to a store.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "core/client_tag.h"
#include "core/key.h"
#include "core/version.h"

namespace armazem {

// Decided once, when the value is written, so that reads need not inspect the bytes.
enum class ValueForm : std::uint8_t {
  bytes = 0,  // not UTF-8: base64 inside JSON
  text = 1,   // UTF-8: a JSON string
  json = 2,   // a complete JSON text: embedded as it is
  paged = 3,  // The head of a collection (core/head.h). Only transactions write it, and no client sees its bytes.
};

struct Value {
  std::string bytes;
  std::string content_type;
  ValueForm form = ValueForm::bytes;

  friend bool operator==(const Value&, const Value&) = default;
};

// RFC 9110, sections 13.1.1 and 13.1.2, for a write.
struct Condition {
  enum class Kind : std::uint8_t {
    none,
    if_absent,   // If-None-Match: *
    if_present,  // If-Match: *
    if_version,  // If-Match: "version"; the nil version never matches
  };
  Kind kind = Kind::none;
  Version version;

  friend bool operator==(const Condition&, const Condition&) = default;
};

struct Mutation {
  enum class Kind : std::uint8_t { put, remove };

  Kind kind = Kind::put;
  Key key;
  Value value;  // empty for a remove
  Version version;
  Condition condition;
  std::optional<std::uint64_t> expires_at_ms;  // Unix milliseconds; only for a put
  // Instead of `superseded`, `apply` gives the mutation a version above the record's and decides it. Only for a write
  // that its client waits for. A copy from the queue may come after newer writes were answered, and must not replace
  // them.
  bool may_restamp = false;
  // Becomes true when its client stops waiting for the store. From then on, `may_restamp` does not count.
  std::shared_ptr<const std::atomic<bool>> abandoned = {};
  // It brings a record back under its old version. So it yields to every newer version, also to that of an edit.
  bool restores = false;
  bool keeps_receipt = false;  // Its client may repeat the request (core/mutation_receipt.h).
  ClientTag client = ClientTag::none;  // It is charged with the store's time.

  // Bytes that count against batch and queue limits.
  [[nodiscard]] std::size_t size_bytes() const noexcept {
    return key.text().size() + value.bytes.size() + value.content_type.size() + sizeof(Version);
  }
};

}  // namespace armazem
