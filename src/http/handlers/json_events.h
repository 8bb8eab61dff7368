// The base of handlers for Boost.JSON's basic_parser, which reads JSON text in one pass without building a document.
#pragma once

#include <boost/json/string_view.hpp>
#include <boost/system/error_code.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "http/protocol/problem.h"

namespace armazem::http {

// Accepts everything. A reader inherits it and declares the events that mean something to it.
struct JsonEvents {
  std::optional<Problem> problem;  // what the reader refuses itself

  static constexpr std::size_t max_object_size = ~std::size_t{0};
  static constexpr std::size_t max_array_size = ~std::size_t{0};
  static constexpr std::size_t max_key_size = ~std::size_t{0};
  static constexpr std::size_t max_string_size = ~std::size_t{0};
  using Code = boost::system::error_code;
  using Text = boost::json::string_view;

  static bool on_document_begin(Code& /*unused*/) { return true; }
  static bool on_document_end(Code& /*unused*/) { return true; }
  static bool on_object_begin(Code& /*unused*/) { return true; }
  static bool on_object_end(std::size_t /*unused*/, Code& /*unused*/) { return true; }
  static bool on_array_begin(Code& /*unused*/) { return true; }
  static bool on_array_end(std::size_t /*unused*/, Code& /*unused*/) { return true; }
  static bool on_key_part(Text /*unused*/, std::size_t /*unused*/, Code& /*unused*/) { return true; }
  static bool on_key(Text /*unused*/, std::size_t /*unused*/, Code& /*unused*/) { return true; }
  static bool on_string_part(Text /*unused*/, std::size_t /*unused*/, Code& /*unused*/) { return true; }
  static bool on_string(Text /*unused*/, std::size_t /*unused*/, Code& /*unused*/) { return true; }
  static bool on_number_part(Text /*unused*/, Code& /*unused*/) { return true; }
  static bool on_int64(std::int64_t /*unused*/, Text /*unused*/, Code& /*unused*/) { return true; }
  static bool on_uint64(std::uint64_t /*unused*/, Text /*unused*/, Code& /*unused*/) { return true; }
  static bool on_double(double /*unused*/, Text /*unused*/, Code& /*unused*/) { return true; }
  static bool on_bool(bool /*unused*/, Code& /*unused*/) { return true; }
  static bool on_null(Code& /*unused*/) { return true; }
  static bool on_comment_part(Text /*unused*/, Code& /*unused*/) { return true; }
  static bool on_comment(Text /*unused*/, Code& /*unused*/) { return true; }
  // Called after each piece: a problem when more has been gathered than is allowed.
  [[nodiscard]] static std::optional<Problem> check_size() { return std::nullopt; }
};

// Boost.JSON stops without an error at the end of the first text; what follows must be blank.
inline bool only_blanks(std::string_view rest) { return rest.find_first_not_of(" \t\r\n") == std::string_view::npos; }

}  // namespace armazem::http
