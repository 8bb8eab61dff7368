// Files to import, in every format: each entry is refused or becomes a valid operation, and lines never go back.
// Also: what `export --format` writes of any key and value is imported unchanged.
#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "cli/export_formats.h"
#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "core/assert.h"
#include "core/key.h"
#include "core/text.h"
#include "http/handlers/json_body.h"

namespace armazem::cli {
namespace {

Result<std::unique_ptr<TextInput>> input_with(std::string_view bytes) {
  static const int file = ::memfd_create("import", 0);
  ARMAZEM_ASSERT(::ftruncate(file, 0) == 0);
  ARMAZEM_ASSERT(::pwrite(file, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
  return TextInput::open("/proc/self/fd/" + std::to_string(file), "");
}

void read_all(const ImportFormat& format, TextInput& input) {
  const OpenedSource source = format.open(input);
  if (!source) return;
  std::uint64_t line = 1;
  for (NextEntry next = (*source)->next(); next; next = (*source)->next()) {
    const std::optional<ImportEntry>& entry = *next;
    if (!entry) return;
    ARMAZEM_ASSERT(entry->line >= line);
    line = entry->line;
    const Result<std::string> operation = operation_of(*entry);
    ARMAZEM_ASSERT(!operation || http::is_json(*operation, limits::json_depth_max + 4));
  }
}

void there_and_back(const ExportedEntry& entry, const ReadableFormat& format) {
  const auto input = input_with(std::string(format.beginning) + format.entry(entry, true) + std::string(format.end));
  const Result<const ImportFormat*> found = recognise_format((*input)->head(), "-");
  ARMAZEM_ASSERT(found && (*found)->name == format.name);
  const OpenedSource source = (*found)->open(**input);
  const ImportEntry back = (*source)->next().value().value_or(ImportEntry());
  ARMAZEM_ASSERT(back.error.empty() && back.key == entry.key && back.content_type == entry.content_type);
  ARMAZEM_ASSERT((back.form == ImportEntry::Form::base64 ? decode_base64(back.value) : back.value) == entry.bytes);
  ARMAZEM_ASSERT(!(*source)->next().value() && (*source)->cut_off().empty());
}

void try_file(std::string_view bytes) {
  if (const auto input = input_with(bytes)) {
    (void)recognise_format((*input)->head(), "-");
    for (const std::string_view name : split(import_format_names, '|')) {
      read_all(*find_import_format(name), **input);
      if (!(*input)->rewind()) break;
    }
  }
  const std::string key(bytes.substr(0, bytes.find('\0')));
  if (key.size() == bytes.size() || !Key::parse(key)) return;
  const ExportedEntry entry{key, std::string(bytes.substr(key.size() + 1)), "application/json", ""};
  for (const std::string_view name : {"csv", "json"}) there_and_back(entry, *find_readable_format(name));
}

}  // namespace
}  // namespace armazem::cli

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  armazem::cli::try_file({reinterpret_cast<const char*>(data), size});
  return 0;
}
