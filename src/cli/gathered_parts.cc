#include "cli/gathered_parts.h"

#include <utility>

#include "cli/flat_parts.h"
#include "core/collection.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"

namespace armazem::cli {
namespace {

std::unexpected<Error> not_a_part() {
  return fail(ErrorCode::internal, "a line of the list is not the next part of its collection");
}

// Returns the array of pairs for a hash, also if it could be an object.
std::optional<std::string> hash_as_pairs(std::string_view flat) {
  const std::optional<Collection> fields = decode_collection(flat, Shape::hash);
  if (!fields) return std::nullopt;
  std::string json;
  http::append_members(json, *fields, Shape::hash);
  return json;
}

}  // namespace

bool is_unfinished_part(std::string_view line) {
  if (!line.contains("\"part_base64\":")) return false;
  const Result<std::vector<JsonMember>> members = split_members(line);
  return members && find_member(*members, "part") && find_member(*members, "last") != "true";
}

Result<void> GatheredParts::add(std::string_view line) {
  const Result<std::vector<JsonMember>> members = split_members(line);
  const Result<ExportedEntry> part = exported_entry(line);
  if (!members || !part || is_complete_) return not_a_part();
  const std::string version = text_of(*members, "version");
  if (parts_ == 0) {
    entry_ = {part->key, {}, part->content_type, part->expires_at};
    version_ = version;
  }
  const std::optional<std::string_view> number = find_member(*members, "part");
  if (number.value_or("0") != std::to_string(parts_) || part->key != entry_.key || version != version_) {
    return not_a_part();
  }
  const Shape shape = shape_of(entry_.content_type);
  const std::optional<Collection> added = shape == Shape::string ? std::nullopt : decode_collection(part->bytes, shape);
  if (!added) return not_a_part();
  ++parts_;
  members_ += count_of(*added, shape);
  bytes_ += part->bytes.size();
  has_binary_name_ = has_binary_name_ || has_binary_field_name(part->bytes, shape);
  is_complete_ = !number || find_member(*members, "last") == "true";
  return lines_.add(line);
}

Result<void> GatheredParts::write_lines(const UseText& write) {
  return lines_.for_each([&write](std::string_view line) -> Result<void> {
    const Result<std::vector<JsonMember>> members = split_members(line);
    if (!members) return not_a_part();
    std::string written;
    for (const JsonMember& member : *members) {
      written.append(written.empty() ? "{\"" : ",\"");
      written.append(member.name == "value_base64" ? "part_base64" : member.name).append("\":").append(member.value);
    }
    return write(written + "}\n");
  });
}

Result<void> GatheredParts::write_json(const UseText& write) {
  const Shape shape = shape_of(entry_.content_type);
  std::uint64_t written = 0;
  return lines_.for_each([&](std::string_view line) -> Result<void> {
    const Result<ExportedEntry> part = exported_entry(line);
    if (!part) return not_a_part();
    std::optional<std::string> json =
        has_binary_name_ ? hash_as_pairs(part->bytes) : http::json_of_collection(part->bytes, shape);
    if (!json) return not_a_part();
    // Each part is an array or an object. A comma replaces the brackets between two of them.
    if (written++ > 0) json->front() = ',';
    if (written < parts_) json->pop_back();
    return write(*json);
  });
}

}  // namespace armazem::cli
