#include "service/receipt.h"

#include "core/byte_codec.h"
#include "core/limits.h"

namespace armazem {
namespace {

using ResultStatus = OperationResult::Status;

constexpr std::uint8_t receipt_format = 1;
constexpr unsigned has_version_flag = 1;  // the others as in every format
constexpr unsigned has_number_flag = 16;

}  // namespace

std::string encode_receipt(std::span<const OperationResult> results) {
  std::string out(1, static_cast<char>(receipt_format));
  std::size_t value_bytes = 0;
  for (const OperationResult& result : results) {
    value_bytes += result.value.bytes.size();
    const bool forgotten = result.status == ResultStatus::found && value_bytes > limits::receipt_value_bytes_max;
    if (forgotten) value_bytes -= result.value.bytes.size();
    out.push_back(static_cast<char>(forgotten ? ResultStatus::forgotten : result.status));
    out.push_back(static_cast<char>(flags_of(result.value.form, result.expires_at_ms.has_value()) |
                                    (result.version.is_nil() ? 0 : has_version_flag) |
                                    (result.number ? has_number_flag : 0)));
    if (!result.version.is_nil()) out.append(bytes_of(result.version));
    if (result.expires_at_ms) put_varint(out, *result.expires_at_ms);
    if (result.number) put_varint(out, static_cast<std::uint64_t>(*result.number));
    if (result.status != ResultStatus::found || forgotten) continue;
    put_text(out, result.value.content_type);
    put_text(out, result.value.bytes);
  }
  return out;
}

std::optional<std::vector<OperationResult>> decode_receipt(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.byte() != receipt_format) return std::nullopt;
  std::vector<OperationResult> results;
  while (in.ok() && !in.rest().empty()) {
    OperationResult& result = results.emplace_back();
    result.status = static_cast<ResultStatus>(in.byte());
    const std::uint8_t flags = in.byte();
    const std::optional<ValueForm> form = form_in(flags);
    if (result.status > ResultStatus::already_expired || !form) return std::nullopt;
    if ((flags & has_version_flag) != 0) {
      const Result<Version> version = Version::from_bytes(in.take(sizeof(Version::Bytes)));
      if (!version) return std::nullopt;
      result.version = *version;
    }
    if ((flags & expiry_flag) != 0) result.expires_at_ms = in.varint();
    if ((flags & has_number_flag) != 0) result.number = static_cast<std::int64_t>(in.varint());
    if (result.status != ResultStatus::found) continue;
    result.value.form = *form;
    result.value.content_type = in.text(limits::content_type_bytes_max);
    result.value.bytes = in.text(limits::receipt_value_bytes_max);
  }
  if (!in.ok()) return std::nullopt;
  return results;
}

}  // namespace armazem
