// JSON of any size, taken apart into the items that become entries. Numbers keep every digit.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/import/text_input.h"
#include "core/result.h"

namespace armazem::cli {

struct JsonItem {
  std::uint64_t line = 0;
  std::string name;  // of a member
  std::string text;  // JSON without line breaks; of a line, whatever it holds
};
using NextItem = Result<std::optional<JsonItem>>;

class JsonItems {
 public:
  virtual ~JsonItems() = default;
  // nullopt at the end. After an error nothing more can be read.
  virtual NextItem next() = 0;
  // After the end: it came in the middle of the JSON.
  [[nodiscard]] virtual bool ended_early() const = 0;
};

// Records: one in each line, one after the other over several lines each, or the elements of an array.
[[nodiscard]] std::unique_ptr<JsonItems> json_records(TextInput& input);
// The members of an object. Of the array called `unpacked`, each element is an item with that name.
[[nodiscard]] std::unique_ptr<JsonItems> json_members(TextInput& input, std::string_view unpacked = {});

// The first object in the head of a file, as far as the head has it.
struct JsonBeginning {
  bool in_array = false;
  bool others_follow = false;  // further objects, without an array around them
  bool is_wrong = false;       // before its end, it is not JSON
  std::vector<std::pair<std::string, std::string>> members;  // the first ones, with their value if it is a short string
  std::vector<std::string> values;  // the JSON of each of these members, as far as the head has it
};
[[nodiscard]] JsonBeginning json_beginning(std::string_view head);

}  // namespace armazem::cli
