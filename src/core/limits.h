// Every limit of the system: one place, unit last, reason beside it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace armazem::limits {

// A key fits a URL (8 KiB target) even when every byte is percent-encoded, and an index entry of every store we
// support.
inline constexpr std::size_t key_bytes_max = 1024;

// The bound of one value where no memory budget decides it. CockroachDB advises staying at or below 1 MiB per item.
inline constexpr std::size_t value_bytes_default = std::size_t{1} << 20;
// No setting may raise the bound above this: a batch must still fit into memory several times.
inline constexpr std::size_t value_bytes_max = std::size_t{64} << 20;

inline constexpr std::size_t content_type_bytes_max = 255;
inline constexpr std::size_t idempotency_key_bytes_max = 255;
inline constexpr std::size_t request_id_bytes_max = 128;

// Applied (version, outcome) pairs kept per key, however old. Simulated: 8 and 4 leave no run wrong, 2 does
// (docs/adr/0002).
inline constexpr std::size_t history_entries_min = 8;
// Keys that are written often keep all entries of this time. Servers whose clocks differ, and messages that overtake
// each other, come late by less (docs/adr/0010).
inline constexpr std::chrono::milliseconds history_window{10'000};
// But no more entries than this: 8.7 KB, rewritten with each write of such a key. Two whole messages of one key fit.
inline constexpr std::size_t history_entries_max = 512;

// A batch is one transaction of a store. Those of SQL stores have no more writes than a record's history.
inline constexpr std::size_t batch_mutations_max = 1'024;
inline constexpr std::size_t batch_bytes_max = std::size_t{4} << 20;

// The values that one transaction may read, and those that it may write; twice the largest value if that is more. All
// transactions of a batch share this much, and those that find no room wait for the next one.
inline constexpr std::size_t transaction_bytes_max = std::size_t{16} << 20;
// The same for a large transaction that has no MemoryMeter. Such a one works on a single member of any size.
inline constexpr std::size_t large_transaction_bytes_max = std::size_t{256} << 20;
// What a declared key counts against the bytes of a batch, besides its text: its record without the value.
inline constexpr std::size_t declared_key_bytes = 512;
// What a published message counts against the bytes of its transaction, besides channel and payload: its row on SQL.
inline constexpr std::size_t published_message_bytes = 128;
// A write with an Idempotency-Key leaves its answer in the store for this time. Clients give up much earlier.
inline constexpr std::chrono::minutes receipt_life{10};
// The values of its reads are part of that answer up to this size.
inline constexpr std::size_t receipt_value_bytes_max = std::size_t{64} << 10;

// A page of a collection is split above this size. PostgreSQL moves values of about 2,000 bytes out of their rows.
inline constexpr std::size_t page_bytes_default = 1'900;
inline constexpr std::size_t page_bytes_min = 64;
inline constexpr std::size_t page_bytes_max = std::size_t{8} << 10;
// A collection stays one record up to these sizes. With other pages than the default, they change in proportion.
inline constexpr std::size_t flat_members_max = 128;
inline constexpr std::size_t flat_bytes_max = std::size_t{16} << 10;
// Up to this size of its flat form, a paged hash or set comes in byte order, and whole in a scan without COUNT. Programs
// for 0.2.0 rely on both. It does not follow --value-max, because a scan must stay cheap if that is large.
inline constexpr std::size_t ordered_collection_bytes_max = std::size_t{1} << 20;
// Each pending entry of a stream repeats the names of its group and of its consumer, so they must be short.
inline constexpr std::size_t stream_name_bytes_max = 1'024;
// A consumer gets no new entries while it has this many pending. So one that never acknowledges cannot fill the disk.
inline constexpr std::size_t consumer_pending_max = 100'000;

// One message of the queue: small enough that a quorum copies it in one go, large enough to pay for a confirm.
inline constexpr std::size_t message_mutations_max = 256;
inline constexpr std::size_t message_bytes_max = std::size_t{512} << 10;  // one larger mutation travels alone
// A larger value goes directly to the store. RabbitMQ advises at most 1 MiB for a message, refuses 16 MiB by default,
// and then closes the connection under all other writes. The bound also keeps the memory of workers small.
inline constexpr std::size_t queued_value_bytes_max = std::size_t{1} << 20;
// Messages that a worker holds: 64 of the largest.
inline constexpr std::size_t worker_message_bytes_max = std::size_t{64} << 20;
// Messages of one partition in progress at the same time. Writes that arrive meanwhile share the next one: with one, a
// busy server puts three times as many writes into a message as with four.
inline constexpr std::size_t messages_in_flight_max = 1;

// Operations of one request to /batch.
inline constexpr std::size_t batch_operations_max = 1'000;
// Body limit: this size or twice the largest value (base64, or some escapes), whichever is larger.
inline constexpr std::size_t batch_body_bytes_min = std::size_t{8} << 20;
// If it can only hold keys: each may be escaped to three times its size.
inline constexpr std::size_t batch_keys_bytes_max = batch_operations_max * (3 * key_bytes_max + 128);
// The results of its reads. Reads past this limit are not answered, and the client sends them again.
inline constexpr std::size_t batch_answer_bytes_max = std::size_t{16} << 20;

// Mutations waiting for a batch; beyond them a write is refused before it has any effect.
inline constexpr std::size_t pending_mutations_max = 16'384;
inline constexpr std::size_t pending_bytes_max = std::size_t{64} << 20;

// How far a version seen from outside may lead our wall clock: the usual bound for hybrid logical clocks.
inline constexpr std::chrono::milliseconds clock_lead_max{500};
// A write waits for the time to pass its version, unless that is further ahead than this. A server that has not reached
// the store stamps up to two seconds ahead (core/time_bounds.h).
inline constexpr std::chrono::milliseconds version_wait_max{2'000};

inline constexpr std::int64_t ttl_seconds_max = 315'360'000;  // ten years of 365 days

inline constexpr std::size_t list_entries_default = 100;
inline constexpr std::size_t scan_entries_max = 1'000;
inline constexpr std::size_t scan_bytes_max = std::size_t{4} << 20;

// The change log holds values up to this size, so that watches need not read them. Of a larger value it holds only
// the size, because the log is written with every write.
inline constexpr std::size_t change_value_bytes_max = std::size_t{4} << 10;
// The change log keeps this number of changes for clients that come back, and no more bytes than this.
inline constexpr std::size_t changes_kept = 1'000'000;
inline constexpr std::size_t change_log_bytes_max = std::size_t{256} << 20;
inline constexpr std::size_t change_page_max = 1'000;
inline constexpr std::size_t change_page_bytes_max = std::size_t{1} << 20;

inline constexpr int json_depth_max = 32;

// Tombstones stay this long, so that a late copy of an older write cannot resurrect a key.
inline constexpr std::chrono::hours retention_default{24};
// Or only this long, if the key has expired, and has no write that could be repeated or could be waiting in a queue.
inline constexpr std::chrono::minutes short_retention{1};
// A clock that has jumped ahead must keep its new time for this long before values are destroyed by it.
inline constexpr std::chrono::minutes clock_trusted_after{15};

static_assert(message_mutations_max <= batch_mutations_max);
static_assert(message_bytes_max <= batch_bytes_max);
static_assert(message_bytes_max <= queued_value_bytes_max, "no message is larger than one with the largest value");
static_assert(pending_mutations_max >= batch_mutations_max);
static_assert(pending_bytes_max >= batch_bytes_max);
static_assert(batch_bytes_max >= value_bytes_default);
static_assert(large_transaction_bytes_max >= 2 * value_bytes_max);
static_assert(history_entries_min >= 4, "fewer entries lose acknowledged writes under redelivery");
static_assert(history_entries_max > history_entries_min);
static_assert(history_entries_max >= 2 * message_mutations_max, "messages of one key that overtake each other");
static_assert(history_window >= 10 * clock_lead_max, "servers whose clocks differ");
static_assert(history_window < retention_default, "the history must expire before a purge");

}  // namespace armazem::limits
