// The formats of files that can be imported, and how a file shows which one it has.
#pragma once

#include <memory>
#include <string_view>

#include "cli/import/entry_source.h"
#include "cli/import/text_input.h"
#include "core/result.h"

namespace armazem::cli {

// The input must outlive the source. invalid_argument: its head shows that it cannot be read in this format.
using OpenedSource = Result<std::unique_ptr<EntrySource>>;

struct ImportFormat {
  std::string_view name;         // for --format
  std::string_view description;  // follows "reading FILE as"
  OpenedSource (*open)(TextInput& input);
};

inline constexpr std::string_view import_format_names = "armazem|consul|etcd|wrangler|json|jsonl|csv|env|rdb";

inline constexpr std::string_view append_only_advice =
    "so it belongs to an append-only file, and lacks the newest writes. Start 'armazem redis-server --appendonly yes' "
    "in the folder of Redis, and send it SAVE to get a whole dump";
// nullptr: there is none of this name.
[[nodiscard]] const ImportFormat* find_import_format(std::string_view name) noexcept;
// By what the file states: the members of its JSON, the header of a table, or the ending of `path`. Almost any
// answer of an API is one JSON object, and many files have lines like NAME=value, so these forms prove nothing.
[[nodiscard]] Result<const ImportFormat*> recognise_format(std::string_view head, std::string_view path);

// ---- Each is in a file of its own.

OpenedSource open_armazem_export(TextInput& input);
OpenedSource open_consul_export(TextInput& input);
OpenedSource open_etcd_answer(TextInput& input);
OpenedSource open_records(TextInput& input);  // wrangler's, JSON Lines, and what `export --format json` writes
OpenedSource open_json_object(TextInput& input);
OpenedSource open_dump(TextInput& input);
OpenedSource open_table(TextInput& input);
OpenedSource open_env_file(TextInput& input);

[[nodiscard]] bool looks_like_table(std::string_view head);

}  // namespace armazem::cli
