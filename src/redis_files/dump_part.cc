#include "redis_files/dump_part.h"

#include <algorithm>

#include "core/byte_codec.h"
#include "core/text.h"

namespace armazem::redis_files {
namespace {

constexpr std::uint64_t named_losses_max = 20;
constexpr std::size_t shown_name_bytes_max = 100;

}  // namespace

void DumpPart::add(CollectionMember member) {
  put_text(bytes, member.name);
  put_text(bytes, member.value);
  ++count;
}

Collection DumpPart::members() const {
  Collection all(count);
  ByteReader in(bytes);
  for (CollectionMember& member : all) member = {in.take(in.varint()), in.take(in.varint())};
  return all;
}

Value DumpPart::value() const {
  if (shape == Shape::string && is_utf8(bytes)) return {bytes, "text/plain; charset=utf-8", ValueForm::text};
  if (shape == Shape::string) return {bytes, "application/octet-stream", ValueForm::bytes};
  if (shape == Shape::list) return encode_collection(members(), shape);
  Collection sorted;
  merge_members(sorted, members());
  if (shape == Shape::sorted_set) std::ranges::sort(sorted, is_before_by_score);
  return encode_collection(sorted, shape);
}

void Losses::add(std::string_view what) {
  if (named_.contains(what)) return;
  if (++count_ <= named_losses_max) named_.append(named_.empty() ? "" : "; ").append(what);
}

void Losses::add(int database, std::string_view name, std::string_view what) {
  name = utf8_prefix(name, shown_name_bytes_max);
  const std::string shown = is_utf8(name) ? std::string(name) : percent_encode_path(name);
  add("of the key '" + shown + "' in database " + std::to_string(database) + ", " + std::string(what));
}

std::string Losses::text() const {
  return count_ <= named_losses_max ? named_ : named_ + "; and " + std::to_string(count_ - named_losses_max) + " more";
}

}  // namespace armazem::redis_files
