// Answers GETs straight from the input, without a plan and without copies. It only does so if nothing else has arrived,
// and if the store has all their values at hand. Every other case, and every error, is left to a run.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "resp/metrics.h"
#include "resp/session/session.h"

namespace armazem::resp {

class PlainGets {
 public:
  // Both must outlive it.
  PlainGets(Session& session, LoopMetrics& metrics) noexcept : session_(session), metrics_(metrics) {}

  // `input` begins with a request, and all earlier ones are answered. Returns the bytes that it has used, or 0.
  [[nodiscard]] std::size_t answer(std::string_view input, MonotonicTime begun, std::string& out);

 private:
  Session& session_;
  LoopMetrics& metrics_;
  int rest_left_ = 0;
};

}  // namespace armazem::resp
