#include "cli/import/text_input.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "cli/import/entry_fields.h"
#include "core/text.h"
#include "core/word_scan.h"
#include "redis_files/dump_format.h"

namespace armazem::cli {
namespace {

constexpr unsigned read_piece_bytes = 64 * 1024;
constexpr std::size_t head_bytes = std::size_t{256} * 1024;
constexpr std::size_t head_lines_max = 200;

std::size_t find_line_end(std::string_view text) noexcept {
  std::size_t at = find_control_or(text);
  while (at < text.size() && text[at] != '\n' && text[at] != '\r') at = find_control_or(text, at + 1);
  return at;
}

std::string_view line_end_at(std::string_view text, std::size_t at) noexcept {
  if (at == text.size()) return "";
  if (text[at] == '\n') return "\n";
  return text.substr(at).starts_with("\r\n") ? "\r\n" : "\r";
}

}  // namespace

std::unexpected<Error> wrong_in_line(std::uint64_t line, std::string_view why) {
  return fail(ErrorCode::invalid_argument, "line " + std::to_string(line) + ": " + std::string(why));
}

std::unexpected<Error> entry_too_large(std::uint64_t line) {
  return wrong_in_line(line, "an entry is larger than " + std::to_string(entry_bytes_max >> 20U) + " MiB");
}

Result<std::unique_ptr<TextInput>> TextInput::open(const std::string& path, const std::string& encoding,
                                                   bool keeps_pipe) {
  std::unique_ptr<TextInput> input(new TextInput(encoding));
  input->file_.reset(path == "-" ? gzdopen(::dup(STDIN_FILENO), "r") : gzopen(path.c_str(), "r"));
  if (!input->file_) return fail(ErrorCode::invalid_argument, std::strerror(errno));
  gzbuffer(input->file_.get(), read_piece_bytes / 2);  // then zlib puts a piece straight into our buffer
  struct stat about{};
  const int found = path == "-" ? ::fstat(STDIN_FILENO, &about) : ::stat(path.c_str(), &about);
  if (found == 0 && S_ISREG(about.st_mode)) input->size_ = static_cast<std::uint64_t>(about.st_size);
  if (keeps_pipe && input->size_ == 0) input->copy_.emplace();
  if (auto begun = input->begin(); !begun) return fail(begun.error());
  return input;
}

Result<void> TextInput::rewind() {
  if (copy_) {
    reads_copy_ = true;
    if (auto rewound = copy_->rewind(); !rewound) return rewound;
    return begin();
  }
  if (gzrewind(file_.get()) != 0) return fail(ErrorCode::invalid_argument, "it cannot be read a second time");
  return begin();
}

Result<void> TextInput::begin() {
  buffer_.clear();
  decoder_.reset();
  taken_ = 0;
  line_ = 0;
  line_end_ = "\n";
  if (auto read = read_bytes(); !read) return read;
  const io::TextEncoding found = io::encoding_of(bytes_);
  bytes_.erase(0, found.mark_bytes);
  // A text may begin like a dump, but UTF-8 never has the bytes of a dump's first record.
  is_dump_ = redis_files::has_dump_signature(bytes_) && bytes_.compare(redis_files::signature_bytes, 1, "\xF5") >= 0;
  const bool is_told = !is_dump_ && found.mark_bytes == 0 && !encoding_.empty();
  if (is_told || found.name != "UTF-8") {
    Result<io::TextDecoder> decoder = io::TextDecoder::open(is_told ? encoding_ : found.name);
    if (!decoder) return fail(decoder.error());
    decoder_ = std::move(*decoder);
  }
  Result<void> done = decode_bytes();
  while (done && !ended_ && buffer_.size() < head_bytes) done = fill();
  return done;
}

Result<void> TextInput::read_bytes() {
  if (!copy_) return read_file();
  if (!reads_copy_) {
    if (auto read = read_file(); !read) return read;
    return ended_ ? Result<void>() : copy_->add(bytes_);
  }
  const Result<std::optional<std::string_view>> piece = copy_->next();
  if (!piece) return fail(piece.error());
  if (!*piece) return read_file();
  bytes_ = **piece;
  ended_ = false;
  return {};
}

// Not with gzgets, which cannot tell a zero byte in a damaged file from the end of its text.
Result<void> TextInput::read_file() {
  bytes_.resize(read_piece_bytes);
  const int count = gzread(file_.get(), bytes_.data(), read_piece_bytes);
  bytes_.resize(static_cast<std::size_t>(std::max(count, 0)));
  ended_ = count <= 0;
  if (!ended_) return {};
  char none[2];
  gzgets(file_.get(), none, sizeof none);  // gzread misses a cut that is exactly at the end of zlib's buffer
  int code = 0;
  const std::string_view why = gzerror(file_.get(), &code);
  if (code == Z_OK) return {};
  const std::size_t name_end = why.rfind(": ");  // zlib puts the name of the file in front
  return fail(ErrorCode::invalid_argument,
              std::string(name_end == std::string_view::npos ? why : why.substr(name_end + 2)));
}

Result<void> TextInput::decode_bytes() {
  if (decoder_) return decoder_->add(bytes_, ended_, buffer_);
  buffer_.append(bytes_);
  return {};
}

Result<void> TextInput::fill() {
  buffer_.erase(0, std::exchange(taken_, 0));
  if (auto read = read_bytes(); !read) return read;
  return decode_bytes();
}

Result<std::string_view> TextInput::next_bytes() {
  while (!ended_ && taken_ == buffer_.size()) {
    if (auto filled = fill(); !filled) return fail(filled.error());
  }
  return std::string_view(buffer_).substr(std::exchange(taken_, buffer_.size()));
}

Result<std::string_view> TextInput::next_piece() {
  // A CR at the end of the buffer may be the first half of a line end.
  const auto is_undecided = [this] {
    return taken_ == buffer_.size() || (taken_ + 1 == buffer_.size() && buffer_.back() == '\r');
  };
  while (!ended_ && is_undecided()) {
    if (auto filled = fill(); !filled) return fail(filled.error());
  }
  std::string_view rest = std::string_view(buffer_).substr(taken_);
  if (rest.empty()) return rest;
  const std::size_t end = find_line_end(rest);
  if (!ended_ && rest.substr(end) == "\r") rest.remove_suffix(1);
  if (!line_end_.empty()) ++line_;
  line_end_ = line_end_at(rest, end);
  taken_ += end + line_end_.size();
  return rest.substr(0, end + line_end_.size());
}

Result<std::optional<std::string_view>> TextInput::next_line() {
  long_line_.clear();
  while (true) {
    Result<std::string_view> piece = next_piece();
    if (!piece) return fail(piece.error());
    if (piece->empty()) return long_line_.empty() ? std::nullopt : std::optional<std::string_view>(long_line_);
    piece->remove_suffix(line_end_.size());
    if (long_line_.empty() && !line_end_.empty()) return std::optional(*piece);
    if (long_line_.size() + piece->size() > entry_bytes_max) return entry_too_large(line_);
    long_line_.append(*piece);
    if (!line_end_.empty()) return std::optional<std::string_view>(long_line_);
  }
}

double TextInput::progress() const {
  if (size_ == 0) return -1;
  return std::min(1.0, static_cast<double>(gzoffset(file_.get())) / static_cast<double>(size_));
}

Result<void> check_encoding(std::string_view head) {
  if (head.substr(0, 2).contains('\0')) {
    return fail(ErrorCode::invalid_argument,
                "it is not text, or UTF-16 without a byte order mark; for that, use --encoding utf-16le or utf-16be");
  }
  if (head.contains('\0')) return {};
  std::uint64_t number = 1;
  for (const std::string_view line : first_lines(head)) {
    const bool may_be_cut = head.size() >= head_bytes && line.end() == head.end();
    if (!may_be_cut && !is_utf8(line)) return wrong_in_line(number, not_utf8);
    ++number;
  }
  return {};
}

std::vector<std::string_view> first_lines(std::string_view head) {
  std::vector<std::string_view> lines;
  while (!head.empty() && lines.size() < head_lines_max) {
    const std::size_t end = find_line_end(head);
    lines.push_back(head.substr(0, end));
    head.remove_prefix(end + line_end_at(head, end).size());
  }
  return lines;
}

}  // namespace armazem::cli
