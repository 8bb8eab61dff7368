#include "redis_files/dump_input.h"

extern "C" {
#include <lzf.h>
}

#include <tuple>

#include "core/byte_codec.h"
#include "redis_files/dump_format.h"

namespace armazem::redis_files {
namespace {

// In place of its length, a string can have one of these. The two between them stand for 16 and 32 bits.
constexpr std::uint8_t integer_of_8_bits = 0xC0;
constexpr std::uint8_t compressed_string = 0xC3;

constexpr std::uint64_t lzf_ratio_max = 88;  // Three bytes can repeat 264.

enum class ModuleItem : std::uint8_t { end, signed_number, unsigned_number, single_float, double_float, string };

std::uint64_t number_after(FileInput& in, std::uint8_t first) {
  if (first < number_of_14_bits) return first;
  if (first < number_of_32_bits) return (first & 0x3FU) << 8U | in.byte();
  if (first > number_of_64_bits) in.refuse("a length is malformed");
  return get_u64(in.take(first == number_of_32_bits ? 4 : 8));
}

bool read_compressed(FileInput& in, std::string& into, std::size_t bytes_max) {
  const std::uint64_t stored_size = read_number(in);
  const std::uint64_t size = read_number(in);
  if (stored_size == 0 || size == 0 || size / lzf_ratio_max > stored_size || stored_size / 2 > size) {
    in.refuse("a compressed string has a false length");
  }
  if (size > bytes_max) {
    in.skip(stored_size);
    return false;
  }
  const std::string_view stored = in.take(stored_size);
  if (!in.ok()) return true;
  into.resize(size);
  const unsigned made =
      lzf_decompress(stored.data(), static_cast<unsigned>(stored.size()), into.data(), static_cast<unsigned>(size));
  if (made != size) in.refuse("a compressed string is damaged");
  return true;
}

// The id has nine letters of six bits, and then ten bits of a version.
std::string module_name(std::uint64_t id) {
  constexpr std::string_view letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  std::string name;
  for (unsigned shift = 58; shift >= 10; shift -= 6) name.push_back(letters[id >> shift & 0x3FU]);
  return name;
}

}  // namespace

std::uint64_t read_number(FileInput& in) { return number_after(in, in.byte()); }

void skip_numbers(FileInput& in, int count) {
  for (int i = 0; i < count; ++i) std::ignore = read_number(in);
}

std::int64_t read_time(FileInput& in) { return signed_little_endian(in.take(8)); }

bool read_string(FileInput& in, std::string& into, std::size_t bytes_max) {
  into.clear();
  const std::uint8_t first = in.byte();
  if (first == compressed_string) return read_compressed(in, into, bytes_max);
  if (first >= integer_of_8_bits && first < compressed_string) {
    into = std::to_string(signed_little_endian(in.take(std::size_t{1} << (first - integer_of_8_bits))));
    return true;
  }
  const std::uint64_t size = number_after(in, first);
  if (size > bytes_max) {
    in.skip(size);
    return false;
  }
  into.append(in.take(size));
  return true;
}

void skip_string(FileInput& in) {
  std::string unused;
  std::ignore = read_string(in, unused, 0);
}

std::string skip_module_value(FileInput& in) {
  const std::uint64_t id = read_number(in);
  while (true) {
    switch (static_cast<ModuleItem>(in.byte())) {
      case ModuleItem::end: return module_name(id);
      case ModuleItem::signed_number:
      case ModuleItem::unsigned_number: skip_numbers(in, 1); break;
      case ModuleItem::single_float: in.skip(sizeof(float)); break;
      case ModuleItem::double_float: in.skip(sizeof(double)); break;
      case ModuleItem::string: skip_string(in); break;
      default: in.refuse("the data of a module is malformed");
    }
  }
}

}  // namespace armazem::redis_files
