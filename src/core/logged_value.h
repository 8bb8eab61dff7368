// The value that the change log gets for a paged hash or set (docs/adr/0029).
//
// A watch sends values of up to limits::change_value_bytes_max. A hash of 200 short fields is that small, but is paged.
// Its pages may have changed by the time that a watch reads the log, so the commit assembles the value.
#pragma once

#include <optional>

#include "core/collection.h"
#include "core/head.h"
#include "core/workspace.h"

namespace armazem {

// A queue is changed many times in one batch, and watches need only its last state.
[[nodiscard]] inline bool is_logged_once(const Value& value) noexcept {
  return value.form == ValueForm::paged || value.content_type == list_content_type ||
         value.content_type == sorted_set_content_type || value.content_type == stream_content_type;
}

// Returns the flat form of a hash or set if the change log takes that whole. It stops reading as soon as the count or the
// leaves so far show that the form is too large, so a collection of thousands of members costs no read.
//
// It never makes a write fail: a damaged page only means no value. In a void pass it only asks for the pages.
[[nodiscard]] std::optional<Value> logged_value(Workspace& workspace, const Head& head, Shape shape);

}  // namespace armazem
