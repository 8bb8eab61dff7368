// Names the files of a database that RocksDB refuses to open. Its own messages give only the number of a log, call a
// missing table *.ldb, and blame the manifest for a table that it cannot read. Declared in engine.h.
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t named_tables_max = 5;
constexpr std::size_t file_number_digits = 6;

// Empty: the message names no log.
std::string log_named_in(std::string_view message) {
  constexpr std::string_view label = "log number: ";
  const std::size_t at = message.find(label);
  if (at == std::string_view::npos) return {};
  message.remove_prefix(at + label.size());
  const std::string number(message.substr(0, message.find_first_not_of("0123456789")));
  return std::string(file_number_digits - std::min(file_number_digits, number.size()), '0') + number + ".log";
}

// Separated by commas.
std::string unreadable_tables(const std::string& path, const Engine& engine) {
  std::vector<std::string> names;
  if (!engine.env->GetChildren(path, &names).ok()) return {};
  std::ranges::sort(names);
  rocksdb::Options options;
  options.env = engine.env.get();
  std::string unreadable;
  std::size_t count = 0;
  for (const std::string& name : names) {
    if (!name.ends_with(".sst") || rocksdb::SstFileReader(options).Open(std::filesystem::path(path) / name).ok()) {
      continue;
    }
    unreadable.append(unreadable.empty() ? "" : ", ").append(name);
    if (++count == named_tables_max) break;
  }
  return unreadable;
}

}  // namespace

rocksdb::Status with_damaged_files(const rocksdb::Status& status, const std::string& path, const Engine& engine) {
  if (!status.IsCorruption() || status.getState() == nullptr) return status;
  std::string message = status.getState();
  constexpr std::string_view old_suffix = ".ldb: ";
  if (const std::size_t at = message.find(old_suffix); at != std::string::npos) {
    message.replace(at, old_suffix.size(), ".sst: ");
  } else if (const std::string log = log_named_in(message); !log.empty()) {
    message +=
        " Either " + log + " is missing or too short, or " + current_manifest(*engine.env, path) + " was cut off";
  } else if (const std::string tables = unreadable_tables(path, engine); !tables.empty()) {
    message += "; tables that cannot be read: " + tables;
  }
  return rocksdb::Status::Corruption(message);
}

}  // namespace armazem::rocks
