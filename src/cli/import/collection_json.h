// A collection from its JSON form (http/handlers/collection_json.h).
#pragma once

#include "cli/import/entry_source.h"

namespace armazem::cli {

// If the entry has JSON under the content type of a collection, it gets the flat form, or an error.
void encode_json_collection(ImportEntry& entry);

}  // namespace armazem::cli
