#include "server/member/start/drill_copy.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <utility>
#include <vector>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/cluster/healing/decision.h"
#include "server/member/joining/join_file.h"
#include "server/member/joining/shorthands.h"
#include "server/member/repair/damage_note.h"
#include "server/member/start/last_place.h"
#include "server/member/start/volume_note.h"
#include "storage/cache_folder.h"
#include "storage/data_files.h"
#include "storage/disk.h"
#include "storage/log_claim.h"
#include "storage/mount_table.h"

namespace keel::server {
namespace {

constexpr char kDrillPrefix[] = "drill-";
constexpr int kDrillDepthMax = 3;  // This is the depth of state/gen-N/FILE. The limit ends a loop of links.

struct DrillFile {
  std::filesystem::path from;
  std::filesystem::path name;  // It is relative to the copy.
  uint64_t bytes = 0;
};

bool IsNeededForDrill(const std::string& name) {
  return name != "incoming" && name != "lost+found" && name != "RESERVE" && !name.starts_with("spare-") &&
         !name.starts_with(storage::kSetAsidePrefix) && !name.starts_with(storage::kFormerDataPrefix);
}

// Follows links. A missing file is left out, so that the drill reports it as a member would.
absl::Status AddDrillFiles(const std::filesystem::path& from, const std::filesystem::path& name, int depth,
                           std::vector<DrillFile>* files) {
  std::error_code error;
  if (!is_directory(from, error)) {
    const uint64_t bytes = file_size(from, error);
    if (!error) files->push_back({from, name, bytes});
    if (!error || error == std::errc::no_such_file_or_directory) return absl::OkStatus();
    return storage::ErrnoStatus(error.value(), "--drill: read " + from.string());
  }
  if (depth == kDrillDepthMax) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, storage::Disk::Real().List(from));
  for (const std::string& inner : names) {
    if (IsNeededForDrill(inner)) KEEL_RETURN_IF_ERROR(AddDrillFiles(from / inner, name / inner, depth + 1, files));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<DrillFile>> ListDrillFiles(const std::filesystem::path& source) {
  std::vector<DrillFile> files;
  KEEL_RETURN_IF_ERROR(AddDrillFiles(source / kJoinFileName, kJoinFileName, 1, &files));
  for (const auto& name : storage::kMemberFileNames)
    KEEL_RETURN_IF_ERROR(AddDrillFiles(PathOfMemberFile(source, name), name, 1, &files));
  return files;
}

absl::Status CheckIsAtRest(const std::string& source) {
  if (storage::DataDir::IsInUse(source)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--drill: a member runs on ", source, "; stop it until the drill has started, or name a snapshot of it"));
  }
  const absl::Status log = storage::LogClaim::Take(source + "/log", 0).status();
  if (!absl::IsFailedPrecondition(log)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("--drill: ", log.message(), ", which `cp -aL` makes"));
}

// Older data does not know the present ports of its cluster's members, but their notes do. A restore may have changed
// the cluster id, so any other member that still has its directory counts too.
absl::Status CheckNotedPorts(const Config& config) {
  std::string noted = ReadVolumeNote(config).value_or(VolumeNote()).ports;
  const auto identity = storage::DataDir::ReadIdentity(config.data_dir).value_or(std::nullopt);
  for (const VolumeNote& note : ReadAllVolumeNotes()) {
    const bool is_fellow = identity.has_value() && note.cluster_id == identity->cluster_id;
    if (is_fellow || storage::DataDir::HasIdentity(note.data_dir).value_or(true)) noted += note.ports;
  }
  joining::Record record;
  std::istringstream ports(noted);
  for (uint32_t port = 0; ports >> port;) record.add_ports(port);
  const std::string shared = FindSharedAddress(config, record, nullptr);
  return shared.empty() ? absl::OkStatus() : absl::FailedPreconditionError(SharedAddressText(shared));
}

absl::Status CopyDrillFiles(const std::vector<DrillFile>& files, const std::filesystem::path& target) {
  uint64_t bytes = 0;
  for (const DrillFile& file : files) bytes += file.bytes;
  // The folder may share its disk with the original, which must not run out of space.
  if (const uint64_t free = storage::Disk::Real().FreeBytes(target.parent_path()); free / 2 < bytes) {
    return absl::ResourceExhaustedError(absl::StrCat("--drill needs twice the ", bytes, " bytes of its copy, but ",
                                                     target.parent_path().parent_path().string(), " has ", free,
                                                     " free; set CACHE_DIRECTORY to a folder on a larger disk"));
  }
  for (const DrillFile& file : files) {
    const std::filesystem::path to = target / file.name;
    KEEL_RETURN_IF_ERROR(storage::CreateDirs(to.parent_path()));
    std::error_code error;
    if (copy_file(file.from, to, error)) permissions(to, std::filesystem::perms(0600), error);
    if (error) return storage::ErrnoStatus(error.value(), absl::StrCat("--drill: copy ", file.from.string()));
  }
  return absl::OkStatus();
}

void RemoveAbandonedDrills(const std::string& cache, const std::string& own_name) {
  for (const std::string& name : storage::Disk::Real().List(cache).value_or(std::vector<std::string>())) {
    const std::string folder = absl::StrCat(cache, "/", name);
    std::error_code ignored;
    // An operator may have named a folder of their own in a similar way.
    const bool is_drills = name.starts_with(kDrillPrefix) && name.size() == own_name.size() &&
                           std::ranges::all_of(name.substr(std::strlen(kDrillPrefix)), absl::ascii_isxdigit);
    // A drill takes the lock before it makes `data`.
    if (is_drills && std::filesystem::exists(folder + "/data", ignored) && !storage::DataDir::IsInUse(folder))
      std::filesystem::remove_all(folder, ignored);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<DrillCopy>> DrillCopy::Make(Config config) {
  KEEL_RETURN_IF_ERROR(ExpandShorthands(&config));
  KEEL_RETURN_IF_ERROR(config.Validate());
  if (std::error_code error; std::filesystem::file_size(config.audit_log, error) > 0 && !error) {
    return absl::FailedPreconditionError(
        absl::StrCat("--drill needs a new --audit-log, because ", config.audit_log, " may be the original's"));
  }
  const std::string source = std::filesystem::path(storage::AbsoluteDir(config.data_dir)).parent_path();
  const auto read_starts = [&source] { return ReadSmallFile(source + "/" + storage::kIdentityName).value_or(""); };
  const std::string starts = read_starts();
  KEEL_RETURN_IF_ERROR(CheckIsAtRest(source));
  KEEL_RETURN_IF_ERROR(CheckNotedPorts(config));
  KEEL_ASSIGN_OR_RETURN(const std::vector<DrillFile> files, ListDrillFiles(source));
  if (files.empty())
    return absl::FailedPreconditionError(absl::StrCat("data directory ", source, " holds no member for --drill"));

  if (const std::string given = storage::GivenCacheFolder().value_or(storage::kCacheParent);
      storage::RealDir(given).starts_with(storage::RealDir(source))) {
    return absl::FailedPreconditionError(absl::StrCat("--drill only reads --data-dir, but would make its copy in ",
                                                      given, "; set CACHE_DIRECTORY to a folder elsewhere"));
  }
  const absl::StatusOr<std::string> cache = storage::CacheFolder(/*creates=*/true);
  if (!cache.ok()) {
    return absl::FailedPreconditionError(absl::StrCat("--drill has no place for its copy: ", cache.status().message(),
                                                      "; set CACHE_DIRECTORY to a folder that it may write in"));
  }
  const std::string name = kDrillPrefix + NoteStemOf(config);
  RemoveAbandonedDrills(*cache, name);
  KEEL_ASSIGN_OR_RETURN(auto folder, storage::DataDir::Open(absl::StrCat(*cache, "/", name)));
  std::unique_ptr<DrillCopy> copy(new DrillCopy(std::move(folder)));
  KEEL_RETURN_IF_ERROR(CopyDrillFiles(files, copy->data_dir()));
  KEEL_RETURN_IF_ERROR(CheckIsAtRest(source));
  if (read_starts() != starts)
    return absl::AbortedError(absl::StrCat("--drill: a member has run on ", source, " during the copy; try again"));
  if (SetAsideBytes(source) > 0) {
    KEEL_LOG_WARN(
        "the drill leaves out the files named damaged-*, which may hold later writes; see \"Older copies\" in "
        "docs/outage.md",
        {{"source", source}});
  }
  return copy;
}

DrillCopy::~DrillCopy() {
  std::error_code ignored;
  std::filesystem::remove_all(folder_->path(), ignored);
}

}  // namespace keel::server
