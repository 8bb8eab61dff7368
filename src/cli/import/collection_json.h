// A hash from a JSON object and a set from an array: the reverse of `collection_as_json` (core/collection.h).
#pragma once

#include "cli/import/entry_source.h"

namespace armazem::cli {

// If the entry has JSON under the content type of a hash or a set, it gets the bytes that are stored for it, or an error.
void encode_json_collection(ImportEntry& entry);

}  // namespace armazem::cli
