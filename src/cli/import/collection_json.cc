#include "cli/import/collection_json.h"

#include "cli/import/entry_fields.h"
#include "core/collection.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"

namespace armazem::cli {

void encode_json_collection(ImportEntry& entry) {
  const Shape shape = shape_of(entry.content_type);
  if (shape == Shape::string || entry.form != ImportEntry::Form::json) return;
  const Result<Value> value = http::collection_from_json(entry.value, shape);
  if (!value) return set_error(entry, value.error().message);
  entry.value.clear();
  append_base64(entry.value, value->bytes);
  entry.form = ImportEntry::Form::base64;
}

}  // namespace armazem::cli
