// The lines of one collection above --value-max in a list with values=parts. Each has a flat collection as its value.
//
// All parts are of one version. One snapshot gives as many as the client's budget for answers allows, so a busy queue
// can be exported. Unless the store holds a moment, a collection that needs several snapshots must not change
// between them.
//
// Thread rule: the request's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "collections/member_walk.h"
#include "http/handlers/handlers.h"

namespace armazem::http {

class CollectionParts {
 public:
  // `moment` may be null. It, `services` and `request` must outlive the parts.
  CollectionParts(const Services& services, const Request& request, StoreMoment* moment, Key key)
      : services_(services), request_(request), moment_(moment), key_(std::move(key)) {}

  // Appends the lines of one snapshot. If the key has got a small value since it was listed, that is an ordinary entry.
  Task<std::optional<Problem>> append_next(std::string& out);

  enum class State : std::uint8_t { more, complete, deleted };
  [[nodiscard]] State state() const noexcept { return state_; }

 private:
  [[nodiscard]] std::size_t reserve_room();
  Task<void> append_parts(std::string& out, Record record, const WalkedMembers& found);

  const Services& services_;
  const Request& request_;
  StoreMoment* const moment_;
  const Key key_;
  State state_ = State::more;
  std::optional<Problem> no_room_;  // It is set if other answers have made a snapshot smaller.
  Version version_;
  std::uint64_t cursor_ = 0;
  std::uint64_t parts_ = 0;
};

}  // namespace armazem::http
