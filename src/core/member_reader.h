// Decodes the flat form of a collection (core/collection.h) member by member, and keeps none of them.
#pragma once

#include <optional>
#include <string_view>

#include "core/byte_codec.h"
#include "core/collection.h"
#include "core/stream_members.h"

namespace armazem {

class MemberReader {
 public:
  // The members point into `bytes`.
  MemberReader(std::string_view bytes, Shape shape) noexcept : in_(bytes), shape_(shape) {}

  [[nodiscard]] bool is_at_end() const noexcept { return in_.rest().empty(); }

  // Returns nullopt if no member follows, or one that is malformed or out of order.
  [[nodiscard]] std::optional<CollectionMember> next() noexcept {
    CollectionMember member{in_.text(in_.rest().size())};
    if (has_values(shape_)) member.value = in_.text(in_.rest().size());
    if (shape_ == Shape::sorted_set) member.value = in_.take(sizeof(ScoreBytes));
    if (!in_.ok() || (shape_ == Shape::sorted_set && !is_score(member.value)) || !may_follow(member)) {
      return std::nullopt;
    }
    if (shape_ == Shape::stream && !decode_stream_member(member)) return std::nullopt;
    last_ = member;
    return member;
  }

 private:
  [[nodiscard]] bool may_follow(const CollectionMember& member) const noexcept {
    if (!last_ || shape_ == Shape::list) return true;
    return shape_ == Shape::sorted_set ? is_before_by_score(*last_, member) : last_->name < member.name;
  }

  ByteReader in_;
  Shape shape_;
  std::optional<CollectionMember> last_;
};

}  // namespace armazem
