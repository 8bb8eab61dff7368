#include "redis_files/dump_reader.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>

#include "core/limits.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "redis_files/dump_input.h"

namespace armazem::redis_files {
namespace {

constexpr std::size_t part_bytes = std::size_t{256} << 10;
// Redis packs a few KiB by default, but one member of any size may be among them.
constexpr std::size_t packed_extra_bytes_max = std::size_t{16} << 20;
constexpr unsigned first_version_with_checksum = 5;
constexpr std::uint64_t plain_list_node = 1;
constexpr double no_score = std::numeric_limits<double>::quiet_NaN();

std::uint64_t storable_expiry(std::int64_t unix_ms) noexcept {
  constexpr std::int64_t end_of_year_9999_ms = 253'402'300'799'999;
  return static_cast<std::uint64_t>(std::clamp<std::int64_t>(unix_ms, 1, end_of_year_9999_ms));
}

double parse_score(std::string_view text) noexcept {
  double score = no_score;
  const char* const end = std::from_chars(text.begin(), text.end(), score).ptr;
  return end == text.end() ? score : no_score;
}

double read_score_text(FileInput& in) {
  switch (const std::uint8_t size = in.byte()) {
    case 254: return std::numeric_limits<double>::infinity();
    case 255: return -std::numeric_limits<double>::infinity();
    default: return parse_score(in.take(size));
  }
}

}  // namespace

DumpReader::DumpReader(FileInput& in, Losses& losses, std::size_t value_bytes_max)
    : in_(in), losses_(losses), value_bytes_max_(value_bytes_max) {
  if (!has_dump_signature(in_.peek(signature_bytes))) {
    in_.refuse("the signature of a dump is missing");
    return;
  }
  const std::string_view signature = in_.take(signature_bytes);
  is_of_valkey_ = signature.starts_with("VALKEY");
  version_ = parse_digits<unsigned>(signature.substr(signature.find_first_of("0123456789"))).value_or(0);
}

Result<const DumpPart*> DumpReader::next() {
  bool has_part = false;
  while (!has_part && in_.ok()) {
    part_.number = part_.is_last ? 0 : part_.number + 1;
    if (part_.is_last && !find_key()) break;
    has_part = read_part() && part_.database < redis_databases;
  }
  if (!in_.ok()) return fail(in_.status().error());
  return has_part ? &part_ : nullptr;
}

// ---- records

const DumpReader::Layout* DumpReader::layout_of(DumpType type) const noexcept {
  static constexpr auto layouts = std::to_array<Layout>({
      {DumpType::string, Shape::string, Packing::none, false},
      {DumpType::module, Shape::string, Packing::none, false},
      {DumpType::list, Shape::list, Packing::none, true},
      {DumpType::list_ziplist, Shape::list, Packing::ziplist, false},
      {DumpType::list_of_ziplists, Shape::list, Packing::ziplist, true},
      {DumpType::list_of_listpacks, Shape::list, Packing::listpack, true},
      {DumpType::set, Shape::set, Packing::none, true},
      {DumpType::set_of_integers, Shape::set, Packing::integers, false},
      {DumpType::set_listpack, Shape::set, Packing::listpack, false},
      {DumpType::sorted_set, Shape::sorted_set, Packing::none, true},
      {DumpType::sorted_set_with_texts, Shape::sorted_set, Packing::none, true},
      {DumpType::sorted_set_ziplist, Shape::sorted_set, Packing::ziplist, false},
      {DumpType::sorted_set_listpack, Shape::sorted_set, Packing::listpack, false},
      {DumpType::hash, Shape::hash, Packing::none, true},
      {DumpType::hash_ziplist, Shape::hash, Packing::ziplist, false},
      {DumpType::hash_listpack, Shape::hash, Packing::listpack, false},
      {DumpType::expiring_hash, Shape::hash, Packing::none, true},
      {DumpType::expiring_hash_of_valkey, Shape::hash, Packing::none, true},
      {DumpType::expiring_hash_listpack, Shape::hash, Packing::listpack, false},
      {DumpType::stream, Shape::stream, Packing::listpack, true},
      {DumpType::stream_with_counters, Shape::stream, Packing::listpack, true},
      {DumpType::stream_with_activity, Shape::stream, Packing::listpack, true},
      {DumpType::stream_with_producers, Shape::stream, Packing::listpack, true},
      {DumpType::stream_with_released, Shape::stream, Packing::listpack, true},
  });
  const bool is_shared = type < DumpType::expiring_hash_of_valkey;
  if (!is_shared && is_of_valkey_ != (type == DumpType::expiring_hash_of_valkey)) return nullptr;
  const auto* const found = std::ranges::find(layouts, type, &Layout::type);
  return found == layouts.end() ? nullptr : found;
}

bool DumpReader::find_key() {
  part_.expires_at_ms.reset();
  while (in_.ok() && !has_ended_) {
    const std::uint8_t kind = in_.byte();
    switch (static_cast<DumpRecord>(kind)) {
      case DumpRecord::end: check_end(); break;
      case DumpRecord::expiry_ms: part_.expires_at_ms = storable_expiry(read_time(in_)); break;
      case DumpRecord::expiry_seconds:
        part_.expires_at_ms = storable_expiry(1000 * signed_little_endian(in_.take(4)));
        break;
      case DumpRecord::database:
        part_.database = static_cast<int>(std::min<std::uint64_t>(read_number(in_), std::numeric_limits<int>::max()));
        if (part_.database >= redis_databases) losses_.add("all keys of database " + std::to_string(part_.database));
        break;
      case DumpRecord::function:
        skip_string(in_);
        losses_.add(lost_functions);
        break;
      case DumpRecord::property:
        skip_string(in_);
        skip_string(in_);
        break;
      case DumpRecord::module_data:  // The image of Redis 8 loads modules unasked.
        if (const std::string name = skip_module_value(in_); !skipped_modules_.contains(name)) {
          skipped_modules_.append(skipped_modules_.empty() ? "" : " ").append(name);
        }
        break;
      case DumpRecord::frequency: in_.skip(1); break;
      case DumpRecord::idle_time: skip_numbers(in_, 1); break;
      case DumpRecord::table_sizes: skip_numbers(in_, 2); break;
      case DumpRecord::slot_sizes: skip_numbers(in_, 3); break;
      default: begin_key(static_cast<DumpType>(kind)); return in_.ok();
    }
  }
  return false;
}

void DumpReader::begin_key(DumpType type) {
  const Layout* const layout = layout_of(type);
  if (layout == nullptr) {
    return in_.refuse("a record has the unknown type " + std::to_string(static_cast<int>(type)),
                      ErrorCode::precondition);
  }
  layout_ = *layout;
  part_.shape = layout->shape;
  last_entry_ = {};
  if (!read_string(in_, part_.name, packed_extra_bytes_max)) in_.refuse("the name of a key is too long");
  if (type == DumpType::expiring_hash || type == DumpType::expiring_hash_listpack) in_.skip(sizeof(std::int64_t));
  pieces_left_ = layout->counts_pieces ? read_number(in_) : 1;
}

// With `rdbchecksum no`, the stored checksum is 0.
void DumpReader::check_end() {
  has_ended_ = true;
  if (version_ < first_version_with_checksum) return;
  const std::uint64_t computed = in_.checksum();
  const std::uint64_t stored = little_endian(in_.take(sizeof computed));
  if (stored != 0 && stored != computed) in_.refuse("the checksum does not fit the bytes before it");
}

// ---- values

bool DumpReader::read_part() {
  part_.bytes.clear();
  part_.count = 0;
  if (layout_.type == DumpType::string) return read_text(part_.bytes, value_bytes_max_);
  if (layout_.type == DumpType::module) {
    lose("its value of the module type " + skip_module_value(in_));
    return false;
  }
  for (; pieces_left_ > 0 && part_.bytes.size() < part_bytes && in_.ok(); --pieces_left_) read_piece();
  part_.is_last = pieces_left_ == 0;
  if (part_.is_last && part_.shape == Shape::stream) read_stream_end();
  return part_.count > 0 || part_.number > 0;
}

void DumpReader::read_piece() {
  if (part_.shape == Shape::stream) return read_stream_node();
  const bool is_plain_node = layout_.type == DumpType::list_of_listpacks && read_number(in_) == plain_list_node;
  is_plain_node || layout_.packing == Packing::none ? read_member() : read_packed_members();
}

void DumpReader::read_member() {
  if (layout_.type == DumpType::expiring_hash && read_number(in_) != 0) lose(lost_field_expiry);
  const bool has_name = read_text(name_, value_bytes_max_);
  if (part_.shape == Shape::sorted_set) {
    const bool is_binary = layout_.type == DumpType::sorted_set;
    const double score = is_binary ? std::bit_cast<double>(little_endian(in_.take(8))) : read_score_text(in_);
    if (has_name) add_scored(name_, score);
    return;
  }
  value_.clear();
  const bool has_value = part_.shape != Shape::hash || read_text(value_, value_bytes_max_);
  if (layout_.type == DumpType::expiring_hash_of_valkey && read_time(in_) != -1) lose(lost_field_expiry);
  if (has_name && has_value) add_member(name_, value_);
}

void DumpReader::read_packed_members() {
  if (!read_packed()) return;
  PackedItems items(packed_, layout_.packing);
  while (items.has_more()) {
    if (part_.shape == Shape::list || part_.shape == Shape::set) {
      add_member(items.next(), {});
      continue;
    }
    name_ = items.next();
    part_.shape == Shape::hash ? add_member(name_, items.next()) : add_scored(name_, parse_score(items.next()));
    if (layout_.type == DumpType::expiring_hash_listpack && items.next_number() != 0) lose(lost_field_expiry);
  }
  if (!items.has_ended_well()) in_.refuse("the members of a collection are malformed");
}

bool DumpReader::read_text(std::string& into, std::size_t bytes_max) {
  const bool fits = read_string(in_, into, bytes_max);
  if (!fits) lose_large_value();
  return fits;
}

bool DumpReader::read_packed() { return read_text(packed_, value_bytes_max_ + packed_extra_bytes_max); }

void DumpReader::add_member(std::string_view name, std::string_view value) {
  std::max(name.size(), value.size()) > value_bytes_max_ ? lose_large_value() : part_.add({name, value});
}

void DumpReader::add_scored(std::string_view name, double score) {
  if (std::isnan(score)) return in_.refuse("a score is not a number");
  const ScoreBytes bytes = score_bytes(score);
  add_member(name, {bytes.data(), bytes.size()});
}

void DumpReader::lose_large_value() {
  const bool can_be_raised = value_bytes_max_ < limits::value_bytes_max;
  lose("a value of more than " + std::to_string(value_bytes_max_) + " bytes" +
       (can_be_raised ? " (ARMAZEM_VALUE_MAX raises this limit)" : ""));
}

bool is_end_of_dump(FileInput& in) {
  constexpr std::size_t mark_bytes = 40;
  const std::string_view rest = in.peek(mark_bytes + 1);
  if (rest.size() == mark_bytes && rest.find_first_not_of("0123456789abcdef") == rest.npos) in.skip(mark_bytes);
  return in.is_at_end();
}

}  // namespace armazem::redis_files
