#include "cli/import/json_items.h"

#include <boost/json/basic_parser_impl.hpp>
#include <deque>

#include "core/limits.h"
#include "core/text.h"
#include "http/handlers/json_body.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

// A value may be as deep as anywhere else, inside an object, an array and a record.
constexpr std::size_t file_depth_max = limits::json_depth_max + 3;

// Receives the events of Boost.JSON's parser, and writes each item as compact JSON.
class ItemWriter {
 public:
  using Code = boost::system::error_code;
  using Text = boost::json::string_view;
  static constexpr std::size_t max_object_size = ~std::size_t{0};
  static constexpr std::size_t max_array_size = ~std::size_t{0};
  static constexpr std::size_t max_key_size = ~std::size_t{0};
  static constexpr std::size_t max_string_size = ~std::size_t{0};

  ItemWriter(bool members, std::string_view unpacked) : members_(members), unpacked_(unpacked) {}

  std::uint64_t line = 0;  // of the text that is being parsed
  std::deque<JsonItem> items;
  std::string_view refusal;  // why it stopped the parser

  [[nodiscard]] bool is_inside() const noexcept { return depth_ > 0 || !text_.empty(); }
  [[nodiscard]] bool in_array() const noexcept { return in_array_; }
  [[nodiscard]] const JsonItem& unfinished() const noexcept { return item_; }
  [[nodiscard]] std::size_t held_bytes() const noexcept { return text_.size() + item_.name.size() + item_.text.size(); }

  static bool on_document_begin(Code&) { return true; }
  static bool on_document_end(Code&) { return true; }
  static bool on_comment_part(Text, Code&) { return true; }
  static bool on_comment(Text, Code&) { return true; }
  bool on_object_begin(Code& ec) { return open('{', ec); }
  bool on_object_end(std::size_t, Code&) { return close('}'); }
  bool on_array_begin(Code& ec) { return open('[', ec); }
  bool on_array_end(std::size_t, Code&) { return close(']'); }
  bool on_key_part(Text part, std::size_t, Code&) { return gather(part); }
  bool on_string_part(Text part, std::size_t, Code&) { return gather(part); }
  bool on_number_part(Text part, Code&) { return gather(part); }
  bool on_int64(std::int64_t, Text part, Code& ec) { return scalar(part, false, ec); }
  bool on_uint64(std::uint64_t, Text part, Code& ec) { return scalar(part, false, ec); }
  bool on_double(double, Text part, Code& ec) { return scalar(part, false, ec); }
  bool on_bool(bool value, Code& ec) { return scalar(value ? "true" : "false", false, ec); }
  bool on_null(Code& ec) { return scalar("null", false, ec); }
  bool on_string(Text part, std::size_t, Code& ec) { return scalar(part, true, ec); }

  bool on_key(Text part, std::size_t, Code&) {
    gather(part);
    if (depth_ == frame_) {
      item_.name = text_;
    } else {
      append_json_string(item_.text, text_);
      item_.text.push_back(':');
    }
    text_.clear();
    return true;
  }

 private:
  bool gather(Text part) {
    text_.append(part.data(), part.size());
    return true;
  }
  bool refuse(Code& ec) {
    refusal = members_ ? "expected a JSON object" : "expected a JSON array or object";
    ec = boost::json::error::syntax;
    return false;
  }

  bool open(char bracket, Code& ec) {
    if (depth_ == 0 && members_ && bracket == '[') return refuse(ec);
    const bool unpacks = members_ && depth_ == 1 && bracket == '[' && !unpacked_.empty() && item_.name == unpacked_;
    if (depth_ == 0) in_array_ = bracket == '[';
    if (unpacks || (depth_ == 0 && (members_ || in_array_))) {
      ++frame_;
    } else {
      if (depth_ == frame_) item_.line = line;
      item_.text.push_back(bracket);
    }
    ++depth_;
    return true;
  }
  bool close(char bracket) {
    if (depth_-- == frame_) {
      --frame_;
      return true;
    }
    if (item_.text.ends_with(',')) item_.text.pop_back();
    item_.text.push_back(bracket);
    return end_element();
  }
  bool scalar(Text part, bool quoted, Code& ec) {
    if (depth_ == 0) return refuse(ec);
    if (depth_ == frame_) item_.line = line;
    gather(part);
    if (quoted) append_json_string(item_.text, text_);
    else item_.text.append(text_);
    text_.clear();
    return end_element();
  }
  // Each element is followed by a comma, which the end of its structure replaces.
  bool end_element() {
    if (depth_ > frame_) item_.text.push_back(',');
    else items.push_back({item_.line, item_.name, std::exchange(item_.text, {})});
    return true;
  }

  const bool members_;
  const std::string_view unpacked_;
  bool in_array_ = false;
  std::size_t depth_ = 0;
  std::size_t frame_ = 0;  // the depth of items
  std::string text_;       // of the name, string or number that is being read
  JsonItem item_;
};

// Replaces comments by blanks, piece by piece. Boost.JSON 1.81 can skip them, too, but loses its place if a piece ends
// inside one.
class CommentEraser {
 public:
  // Valid until the next call.
  std::string_view erase(std::string_view piece) {
    text_.clear();
    for (const char c : piece) take(c);
    return text_;
  }

 private:
  enum class State : std::uint8_t { outside, string, escape, slash, line_comment, block_comment, star };

  void take(char c) {
    const State before = std::exchange(state_, after(c));
    if (before == State::slash && state_ == State::outside) text_.push_back('/');  // no comment, so an error
    text_.push_back(before < State::slash && state_ < State::slash ? c : ' ');
  }
  [[nodiscard]] State after(char c) const noexcept {
    switch (state_) {
      case State::outside: return c == '"' ? State::string : c == '/' ? State::slash : state_;
      case State::string: return c == '"' ? State::outside : c == '\\' ? State::escape : state_;
      case State::escape: return State::string;
      case State::slash: return c == '/' ? State::line_comment : c == '*' ? State::block_comment : State::outside;
      case State::line_comment: return c == '\n' || c == '\r' ? State::outside : state_;
      case State::block_comment: return c == '*' ? State::star : state_;
      case State::star: return c == '/' ? State::outside : c == '*' ? state_ : State::block_comment;
    }
    return state_;
  }

  State state_ = State::outside;
  std::string text_;
};

class ItemParser {
 public:
  ItemParser(bool members, std::string_view unpacked) : parser_(options(), members, unpacked) {}

  ItemWriter& writer() noexcept { return parser_.handler(); }
  [[nodiscard]] const ItemWriter& writer() const noexcept { return parser_.handler(); }

  // Takes from the text up to the end of a document. The error has no line number.
  Result<void> take_document(std::string_view& text) {
    boost::system::error_code ec;
    const std::size_t used = parser_.write_some(true, text.data(), text.size(), ec);
    if (ec) return fail(ErrorCode::invalid_argument, reason_of(ec, text.substr(std::min(used, text.size()))));
    text.remove_prefix(used);
    if (parser_.done()) parser_.reset();
    return {};
  }

 private:
  static boost::json::parse_options options() noexcept {
    boost::json::parse_options made;
    made.max_depth = file_depth_max;
    made.allow_trailing_commas = true;
    return made;
  }
  [[nodiscard]] std::string reason_of(const boost::system::error_code& ec, std::string_view rest) const {
    if (!writer().refusal.empty()) return std::string(writer().refusal);
    if (ec == boost::json::error::too_deep) {
      return "the JSON is nested deeper than " + std::to_string(limits::json_depth_max) + " levels";
    }
    if (rest.starts_with("“") || rest.starts_with('\'')) return "JSON needs straight double quotes (\")";
    if (rest.starts_with("NaN") || rest.starts_with("Infinity")) return "JSON has no NaN and no Infinity";
    if (!is_utf8(utf8_prefix(rest, 16))) return "it is not UTF-8; name its encoding with --encoding";
    return "it is not JSON: " + ec.message();
  }

  boost::json::basic_parser<ItemWriter> parser_;
};

class StreamedItems final : public JsonItems {
 public:
  StreamedItems(TextInput& input, bool members, std::string_view unpacked)
      : input_(input), parser_(members, unpacked) {}

  NextItem next() override {
    ItemWriter& writer = parser_.writer();
    while (writer.items.empty()) {
      if (!taken_) return wrong_in_line(input_.line(), taken_.error().message);
      if (writer.held_bytes() > entry_bytes_max) return entry_too_large(input_.line());
      Result<std::string_view> piece = input_.next_piece();
      if (!piece) return fail(piece.error());
      if (piece->empty()) return std::optional<JsonItem>();
      writer.line = input_.line();
      std::string_view text = comments_.erase(*piece);
      while (taken_ && !text.empty()) taken_ = parser_.take_document(text);
    }
    std::optional<JsonItem> item(std::move(writer.items.front()));
    writer.items.pop_front();
    return item;
  }
  [[nodiscard]] bool ended_early() const override { return parser_.writer().is_inside(); }

 private:
  TextInput& input_;
  CommentEraser comments_;
  ItemParser parser_;
  Result<void> taken_;  // an error waits until the items before it are returned
};

// Files that were joined have a byte order mark in the middle.
std::string_view record_in(std::string_view line) noexcept {
  if (line.starts_with("\xEF\xBB\xBF")) line.remove_prefix(3);
  line = io::without_blanks(line);
  if (line.ends_with("},")) line.remove_suffix(1);
  return line;
}

// A damaged line costs only its own entry.
class LineItems final : public JsonItems {
 public:
  explicit LineItems(TextInput& input) noexcept : input_(input) {}

  NextItem next() override {
    while (true) {
      const Result<std::optional<std::string_view>> line = input_.next_line();
      if (!line) return fail(line.error());
      if (!*line) return std::optional<JsonItem>();
      const std::string_view text = record_in(**line);
      if (text.empty()) continue;
      JsonItem item{input_.line(), {}, std::string(text)};
      const std::string_view inside = io::without_blanks(text.substr(0, text.size() - 1));
      if (text.ends_with('}') && inside.ends_with(',')) item.text.erase(inside.size() - 1, 1);
      ended_early_ = input_.line_end().empty() && !http::is_json(item.text, file_depth_max);
      return std::optional(std::move(item));
    }
  }
  [[nodiscard]] bool ended_early() const override { return ended_early_; }

 private:
  TextInput& input_;
  bool ended_early_ = false;
};

bool has_a_record_in_each_line(std::string_view head) {
  const std::vector<std::string_view> lines = first_lines(io::without_blanks(head));
  if (lines.empty()) return true;
  const std::string_view first = record_in(lines.front());
  if (first.starts_with('[') || first.starts_with('/')) return false;
  return !first.ends_with('{') && !first.ends_with('[') && !first.ends_with(',');
}

}  // namespace

std::unique_ptr<JsonItems> json_records(TextInput& input) {
  if (has_a_record_in_each_line(input.head())) return std::make_unique<LineItems>(input);
  return std::make_unique<StreamedItems>(input, false, "");
}

std::unique_ptr<JsonItems> json_members(TextInput& input, std::string_view unpacked) {
  return std::make_unique<StreamedItems>(input, true, unpacked);
}

JsonBeginning json_beginning(std::string_view head) {
  constexpr std::size_t members_max = 32;
  constexpr std::size_t short_bytes_max = 64;
  JsonBeginning beginning;
  ItemParser records(false, {});
  CommentEraser comments;
  std::string_view rest = comments.erase(head);
  const bool parsed = records.take_document(rest).has_value();
  const ItemWriter& outer = records.writer();
  beginning.in_array = outer.in_array();
  beginning.is_wrong = !parsed && outer.items.empty();
  beginning.others_follow = parsed && !beginning.in_array && rest.contains('{');

  std::string_view first = outer.items.empty() ? outer.unfinished().text : outer.items.front().text;
  ItemParser members(true, {});
  if (!members.take_document(first)) return beginning;
  for (const JsonItem& item : members.writer().items) {
    if (beginning.members.size() == members_max) break;
    const bool is_short = item.text.starts_with('"') && item.text.size() <= short_bytes_max;
    beginning.members.emplace_back(item.name, is_short ? item.text.substr(1, item.text.size() - 2) : "");
    beginning.values.push_back(item.text);
  }
  if (members.writer().is_inside()) {
    beginning.members.emplace_back(members.writer().unfinished().name, "");
    beginning.values.push_back(members.writer().unfinished().text);
  }
  return beginning;
}

}  // namespace armazem::cli
