// A message in the form in which subscribers get it. It is rendered when the first one asks, and then only copied.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "resp/commands/keyspace_events.h"
#include "resp/protocol/reply.h"

namespace armazem::resp {

class RenderedMessage {
 public:
  // The texts must live until the next call. `pattern` is the one that has matched.
  void assign(std::string_view channel, std::string_view payload, bool is_sharded,
              std::optional<std::string_view> pattern) noexcept {
    channel_ = channel;
    payload_ = payload;
    is_sharded_ = is_sharded;
    pattern_ = pattern;
    for (std::string& form : forms_) form.clear();
  }

  [[nodiscard]] std::string_view guarded() const noexcept { return guarded_name(channel_, payload_); }
  [[nodiscard]] std::string_view in(Dialect dialect) {
    std::string& form = forms_[dialect == Dialect::resp3 ? 1 : 0];
    if (form.empty()) render(Reply(form, dialect));
    return form;
  }

 private:
  void render(Reply reply) const {
    if (pattern_) {
      reply.push(4);
      reply.bulk("pmessage");
      reply.bulk(*pattern_);
    } else {
      reply.push(3);
      reply.bulk(is_sharded_ ? "smessage" : "message");
    }
    reply.bulk(channel_);
    reply.bulk(payload_);
  }

  std::string_view channel_;
  std::string_view payload_;
  bool is_sharded_ = false;
  std::optional<std::string_view> pattern_;
  std::array<std::string, 2> forms_;
};

}  // namespace armazem::resp
