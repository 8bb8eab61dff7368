#include "drop_in/store_note.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <iomanip>
#include <sstream>
#include <vector>

#include "io/file.h"

namespace armazem::drop_in {
namespace {

constexpr std::string_view note_name = "REDIS-FILES";
constexpr std::string_view volume_mark_name = "VOLUME-MARK";
constexpr int note_format = 1;

FileStamp stamp_or_none(const std::filesystem::path& path) {
  return stamp_of(path).value_or(std::nullopt).value_or(FileStamp());
}

bool was_written(const FileStamp& noted, const FileStamp& now) noexcept {
  return noted.inode != now.inode || noted.written_ns != now.written_ns || noted.size != now.size;
}

// Archives and other file systems round times, some to steps of two seconds.
bool has_same_time(const FileStamp& noted, const FileStamp& now) noexcept {
  constexpr std::uint64_t second_ns = 1'000'000'000;
  const auto [earlier, later] = std::minmax(noted.written_ns, now.written_ns);
  return later - earlier < (now.written_ns % second_ns == 0 ? 2 * second_ns : second_ns / 100);
}

// The difference must remain when a backup and a copy of the volume have both rounded the time.
Result<void> backdate(const std::filesystem::path& path) {
  std::error_code error;
  const auto written = std::filesystem::last_write_time(path, error);
  if (!error) std::filesystem::last_write_time(path, written - std::chrono::seconds(4), error);
  return error ? io::file_result(error, "set the time of", path) : io::sync_path(path);
}

std::istream& operator>>(std::istream& in, FileStamp& stamp) {
  return in >> stamp.size >> stamp.inode >> stamp.written_ns >> stamp.touched_ns;
}

std::ostream& operator<<(std::ostream& out, const FileStamp& stamp) {
  return out << stamp.size << ' ' << stamp.inode << ' ' << stamp.written_ns << ' ' << stamp.touched_ns;
}

}  // namespace

StoreNote StoreNote::read(const std::filesystem::path& store) {
  std::ifstream in(store / note_name);
  StoreNote note;
  int format = 0;
  bool has_shortest_sizes = false;
  std::size_t count = 0;
  in >> format >> std::quoted(note.equal_at.log_id) >> note.equal_at.position >> note.volume >> has_shortest_sizes >>
      count;
  if (has_shortest_sizes) note.item_sizes = redis_files::ItemSizes::shortest;
  while (in && note.files.size() < count) {
    DataFile& file = note.files.emplace_back();
    char origin = 0;
    in >> std::quoted(file.name) >> origin >> file.digest >> file.stamp;
    file.origin = static_cast<DataFile::Origin>(origin);
  }
  if (!in || format != note_format) return {};
  // 0.5.0 also noted logs that it had not loaded, with a third origin.
  std::erase_if(note.files, [](const DataFile& file) {
    return file.origin != DataFile::Origin::redis && file.origin != DataFile::Origin::saved;
  });
  in >> std::quoted(note.names) >> note.log_lacks_save >> note.room_bytes;
  return note;
}

std::string StoreNote::text() const {
  std::ostringstream out;
  out << note_format << ' ' << std::quoted(equal_at.log_id) << ' ' << equal_at.position << ' ' << volume << ' '
      << (item_sizes == redis_files::ItemSizes::shortest) << ' ' << files.size() << '\n';
  for (const DataFile& file : files) {
    out << std::quoted(file.name) << ' ' << static_cast<char>(file.origin) << ' ' << file.digest << ' ' << file.stamp
        << '\n';
  }
  out << std::quoted(names) << ' ' << log_lacks_save << ' ' << room_bytes << '\n';
  return out.str();
}

Result<void> StoreNote::write(const std::filesystem::path& store) {
  if (stamp_or_none(store / volume_mark_name) == FileStamp()) {
    if (auto made = io::replace_file(store / volume_mark_name, ""); !made) return made;
  }
  volume = stamp_or_none(store / volume_mark_name);
  return read(store).text() == text() ? Result<void>() : io::replace_file(store / note_name, text());
}

Result<void> StoreNote::backdate_saved_files(const std::filesystem::path& folder, const std::filesystem::path& store) {
  std::vector<DataFile*> saved;
  for (DataFile& file : files) {
    if (file.origin != DataFile::Origin::saved || was_written(file.stamp, stamp_or_none(folder / file.name))) continue;
    file.stamp = {};  // After a crash in between, only the bytes count.
    saved.push_back(&file);
  }
  if (saved.empty()) return {};
  if (auto noted = write(store); !noted) return noted;
  Result<void> backdated;
  for (DataFile* file : saved) {
    if (backdated) backdated = backdate(folder / file->name);
  }
  for (DataFile* file : saved) file->stamp = stamp_or_none(folder / file->name);  // Two names may be of one file.
  const Result<void> noted = write(store);
  return noted ? backdated : noted;
}

Result<DataFiles> StoreNote::find_changed(DataFiles& present, const FileOptions& options,
                                          const std::filesystem::path& store) const {
  const FileStamp volume_now = stamp_or_none(store / volume_mark_name);
  // The newest backup has the same bytes as the file that it replaces, and its owner expects it to be loaded. A copy of
  // the whole volume explains new inodes, and also new times if it has not kept those.
  const auto was_put_back = [&](const FileStamp& noted, const FileStamp& now) {
    if (noted == FileStamp()) return false;
    if (!was_written(volume, volume_now)) return was_written(noted, now);
    return has_same_time(volume, volume_now) && !has_same_time(noted, now);
  };
  DataFiles changed;
  for (DataFile& file : present) {
    const auto untouched = std::ranges::find(files, file.stamp, &DataFile::stamp);
    Result<std::string> digest =
        untouched != files.end() ? untouched->digest : digest_of_file(options.folder / file.name);
    if (!digest) return fail(digest.error());
    file.digest = std::move(*digest);
    bool is_known = false;
    for (const DataFile& noted : files) {
      if (noted.name != file.name || noted.digest != file.digest) continue;
      file.origin = noted.origin;
      is_known = is_known || !was_put_back(noted.stamp, file.stamp);
    }
    if (!is_known) changed.push_back(file);
  }
  return changed;
}

}  // namespace armazem::drop_in
