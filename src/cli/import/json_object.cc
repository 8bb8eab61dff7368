// One JSON object: each member is a key. What is nested stays one JSON value.
#include "cli/import/formats.h"
#include "cli/import/json_source.h"

namespace armazem::cli {
namespace {

class ObjectSource final : public JsonSource {
 public:
  using JsonSource::JsonSource;

 private:
  bool read(const JsonItem& item, ImportEntry& entry) override {
    entry.key = item.name;
    set_json_value(entry, item.text);
    return true;
  }
};

}  // namespace

OpenedSource open_json_object(TextInput& input) { return std::make_unique<ObjectSource>(json_members(input)); }

}  // namespace armazem::cli
