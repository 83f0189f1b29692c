#include "server/member/joining/restore_source.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include "absl/strings/str_join.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/sha256.h"
#include "server/member/start/volume_note.h"
#include "server/upkeep/archive/location.h"

namespace keel::server {
namespace {

constexpr std::streamoff kBackupEndBytes = 64 << 10;

uint64_t BackupIdOf(std::string_view bytes) {
  Sha256 hash;
  hash.Update(bytes);
  return ReadLittleEndian64(hash.Finish().data()) | 1;
}

// A backup ends with its digest or its authentication tag, and a bare database of etcd's begins with its position.
// Returns an empty string if the file cannot be read.
std::string ReadEndsOfBackup(const std::string& path) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  const std::streamoff length = std::clamp<std::streamoff>(file.tellg(), 0, kBackupEndBytes);
  std::string ends(2 * length, '\0');
  file.seekg(0).read(ends.data(), length);
  file.seekg(-length, std::ios::end).read(ends.data() + length, length);
  return file.good() ? ends : "";
}

// Returns zero if `path` is no local file that can be read.
uint64_t IdOfBackupFile(const std::string& path) {
  std::error_code ignored;
  const std::string ends = std::filesystem::is_regular_file(path, ignored) ? ReadEndsOfBackup(path) : "";
  return ends.empty() ? 0 : BackupIdOf(ends);
}

}  // namespace

joining::RestoreSource DescribeRestoreSource(const std::string& place) {
  joining::RestoreSource source;
  std::error_code ignored;
  const bool is_bucket = archive::Location(place).is_bucket();
  if (is_bucket || std::filesystem::is_directory(place, ignored)) {
    const ArchiveReach reach = FindArchiveReach({.place = place}).value_or(ArchiveReach());
    source.set_archive_revision(reach.revision);
    if (is_bucket && !reach.has_files) source.set_backup_id(BackupIdOf(place));
  } else {
    source.set_backup_id(IdOfBackupFile(place));
  }
  return source;
}

// Clusters that share an archive all need --form-empty, so their members' addresses tell them apart.
uint32_t FoundingFlagOf(const Config& config) {
  if (!config.restore_from.empty()) return Crc32c(config.restore_from) | 1;
  if (!config.form_empty) return 0;
  return Crc32c(config.join.empty() ? FormatInitialCluster(config.initial_cluster) : absl::StrJoin(config.join, ",")) |
         1;
}

bool HasArchivedBeyond(const Config& config, const joining::RestoreSource& source, const ArchiveReach& archived) {
  const uint32_t flag = FoundingFlagOf(config);
  if (flag == 0 || !archived.founding_flags.contains(flag) || config.restore_from == config.archive_dir) return false;
  return archived.revision > std::max<int64_t>(source.archive_revision(), 1);
}

bool IsSpent(const Config& config, const joining::RestoreSource& source, const ArchiveReach& archived) {
  return HasServedBeyond(config, source) || HasArchivedBeyond(config, source, archived);
}

}  // namespace keel::server
