#include "drop_in/store_note.h"

#include <algorithm>
#include <fstream>
#include <iomanip>
#include <sstream>

#include "io/file.h"

namespace armazem::drop_in {
namespace {

constexpr std::string_view note_name = "REDIS-FILES";
constexpr std::string_view volume_mark_name = "VOLUME-MARK";
constexpr int note_format = 1;

std::uint64_t volume_time(const std::filesystem::path& store) {
  return stamp_of(store / volume_mark_name).value_or(std::nullopt).value_or(FileStamp()).touched_ns;
}

// The newest backup has the same bytes as the file that it replaces, and its owner expects it to be loaded.
bool was_put_back(const FileStamp& noted, const FileStamp& now) noexcept {
  if (noted == FileStamp() || noted.touched_ns == now.touched_ns) return false;
  return noted.inode != now.inode || noted.written_ns != now.written_ns || noted.attributes == now.attributes;
}

}  // namespace

StoreNote StoreNote::read(const std::filesystem::path& store) {
  std::ifstream in(store / note_name);
  StoreNote note;
  int format = 0;
  bool has_shortest_sizes = false;
  std::size_t count = 0;
  in >> format >> std::quoted(note.equal_at.log_id) >> note.equal_at.position >> note.volume_ns >> has_shortest_sizes >>
      count;
  if (has_shortest_sizes) note.item_sizes = redis_files::ItemSizes::shortest;
  while (in && note.files.size() < count) {
    DataFile& file = note.files.emplace_back();
    FileStamp& stamp = file.stamp;
    char origin = 0;
    in >> std::quoted(file.name) >> origin >> file.digest;
    in >> stamp.size >> stamp.inode >> stamp.written_ns >> stamp.touched_ns >> stamp.attributes;
    file.origin = static_cast<DataFile::Origin>(origin);
  }
  return in && format == note_format ? note : StoreNote();
}

std::string StoreNote::text() const {
  std::ostringstream out;
  out << note_format << ' ' << std::quoted(equal_at.log_id) << ' ' << equal_at.position << ' ' << volume_ns << ' '
      << (item_sizes == redis_files::ItemSizes::shortest) << ' ' << files.size() << '\n';
  for (const DataFile& file : files) {
    const FileStamp& stamp = file.stamp;
    out << std::quoted(file.name) << ' ' << static_cast<char>(file.origin) << ' ' << file.digest << ' ' << stamp.size
        << ' ' << stamp.inode << ' ' << stamp.written_ns << ' ' << stamp.touched_ns << ' ' << stamp.attributes << '\n';
  }
  return out.str();
}

Result<void> StoreNote::write(const std::filesystem::path& store) {
  if (volume_time(store) == 0) {
    if (auto made = io::replace_file(store / volume_mark_name, ""); !made) return made;
  }
  volume_ns = volume_time(store);
  return read(store).text() == text() ? Result<void>() : io::replace_file(store / note_name, text());
}

Result<DataFiles> StoreNote::find_changed(DataFiles& present, const FileOptions& options,
                                          const std::filesystem::path& store) const {
  const bool is_same_volume = volume_time(store) == volume_ns;
  DataFiles changed;
  for (DataFile& file : present) {
    const auto untouched = std::ranges::find(files, file.stamp, &DataFile::stamp);
    Result<std::string> digest =
        untouched != files.end() ? untouched->digest : digest_of_file(options.folder / file.name);
    if (!digest) return fail(digest.error());
    file.digest = std::move(*digest);
    const auto known = std::ranges::find_if(files, [&](const DataFile& noted) {
      if (noted.origin == DataFile::Origin::passed_over && options.is_append_only) return false;
      if (is_same_volume && was_put_back(noted.stamp, file.stamp)) return false;
      return noted.name == file.name && noted.digest == file.digest;
    });
    if (known == files.end()) changed.push_back(file);
    else file.origin = known->origin;
  }
  return changed;
}

}  // namespace armazem::drop_in
