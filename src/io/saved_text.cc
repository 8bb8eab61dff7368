#include "io/saved_text.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "io/to_utf8.h"

namespace armazem::io {

TextEncoding encoding_of(std::string_view start) noexcept {
  using std::string_view_literals::operator""sv;
  // The mark of UTF-32LE begins with that of UTF-16LE.
  constexpr std::pair<std::string_view, std::string_view> marks[] = {{"\xEF\xBB\xBF"sv, "UTF-8"},
                                                                     {"\xFF\xFE\0\0"sv, "UTF-32LE"},
                                                                     {"\0\0\xFE\xFF"sv, "UTF-32BE"},
                                                                     {"\xFF\xFE"sv, "UTF-16LE"},
                                                                     {"\xFE\xFF"sv, "UTF-16BE"}};
  for (const auto& [mark, name] : marks) {
    if (start.starts_with(mark)) return {name, mark.size()};
  }
  return {};
}

Result<TextDecoder> TextDecoder::open(std::string_view encoding) {
  if (Converter converter = open_converter(encoding)) return TextDecoder(converter.release(), encoding);
  return fail(ErrorCode::invalid_argument,
              "'" + std::string(encoding) + "' is not an encoding; 'iconv --list' prints their names");
}

Result<void> TextDecoder::add(std::string_view bytes, bool last, std::string& out) {
  waiting_.append(bytes);
  const auto [used, rest] = to_utf8(converter_.get(), waiting_, last, out);
  waiting_.erase(0, used);
  if (rest == Converted::Rest::invalid) return fail(ErrorCode::invalid_argument, "it is not valid " + encoding_);
  if (rest == Converted::Rest::none || !last) return {};
  return fail(ErrorCode::invalid_argument, "it is cut off inside a character of " + encoding_);
}

Result<std::string> plain_text(std::string_view bytes) {
  const TextEncoding encoding = encoding_of(bytes);
  bytes.remove_prefix(encoding.mark_bytes);
  std::string converted;
  if (encoding.name != "UTF-8") {
    Result<TextDecoder> decoder = TextDecoder::open(encoding.name);
    if (!decoder) return fail(decoder.error());
    if (const Result<void> added = decoder->add(bytes, true, converted); !added) return fail(added.error());
    bytes = converted;
  }
  std::string text;
  text.reserve(bytes.size());
  char before = 0;
  for (const char c : bytes) {
    if (c != '\n' || before != '\r') text.push_back(c == '\r' ? '\n' : c);
    before = c;
  }
  return text;
}

Result<std::string> read_plain_text(const std::string& path, std::size_t bytes_max) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
  if (!file) return fail(ErrorCode::invalid_argument, std::strerror(errno));
  std::string bytes(bytes_max + 1, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file.get()));
  if (std::ferror(file.get()) != 0) return fail(ErrorCode::invalid_argument, std::strerror(errno));
  if (bytes.size() <= bytes_max) return plain_text(bytes);
  return fail(ErrorCode::invalid_argument, "it is larger than " + std::to_string(bytes_max >> 10U) + " KiB");
}

std::string_view without_blanks(std::string_view text) noexcept {
  constexpr std::string_view blanks = " \t\r\n\f\v";
  const std::size_t first = text.find_first_not_of(blanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(blanks) + 1 - first);
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

}  // namespace armazem::io
