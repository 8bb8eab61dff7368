// A dump of Redis or Valkey as entries. It has no lines, so the number of a key stands for its line.
#include <string>

#include "cli/import/formats.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "io/sha256.h"
#include "redis_files/dump_reader.h"

namespace armazem::cli {
namespace {

class DumpSource final : public EntrySource {
 public:
  explicit DumpSource(TextInput& input) : in_([&input] { return input.next_bytes(); }) {}

  bool take_prefix(std::string_view prefix) override {
    prefix_ = prefix;
    return true;
  }

  NextEntry next() override {
    const Result<const redis_files::DumpPart*> part = reader_.next();
    if (!part) {
      return fail(part.error().code,
                  part.error().message + ". If Redis can load it, run 'armazem import --from redis://HOST:PORT'");
    }
    if (*part != nullptr) return entry_of(**part);
    if (!redis_files::is_end_of_dump(in_)) {
      return fail(ErrorCode::invalid_argument, "more follows the dump in it, " + std::string(append_only_advice));
    }
    if (!in_.ok()) return fail(in_.status().error());
    if (!unkept_.empty()) set_cut_off("holds what Armazém cannot keep: " + unkept_.text());
    return std::nullopt;
  }

 private:
  ImportEntry entry_of(const redis_files::DumpPart& part) {
    if (part.number == 0) ++keys_;
    const Value value = part.value();
    ImportEntry entry;
    entry.line = keys_;
    entry.key = key_of_redis_name(part.database, prefix_ + part.name, io::sha256).text();
    entry.form = ImportEntry::Form::base64;
    append_base64(entry.value, value.bytes);
    entry.content_type = value.content_type;
    entry.expires_at_ms = part.expires_at_ms;
    if (!part.is_whole()) entry.part = {part.number, part.is_last};
    return entry;
  }

  redis_files::FileInput in_;
  redis_files::Losses unkept_;
  redis_files::DumpReader reader_{in_, unkept_, limits::value_bytes_max};
  std::string prefix_;
  std::uint64_t keys_ = 0;
};

}  // namespace

OpenedSource open_dump(TextInput& input) { return std::make_unique<DumpSource>(input); }

}  // namespace armazem::cli
