#include "server/member/restore/damaged_directory.h"

#include <filesystem>
#include <optional>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "server/member/restore/backup_input.h"
#include "server/member/restore/former_log.h"
#include "server/member/restore/member_directory.h"
#include "storage/disk.h"
#include "storage/encryption/inventory.h"
#include "storage/log/log_runs.h"
#include "storage/snapshot/backup_file.h"

namespace keel::server {
namespace {

constexpr size_t kNamedLossesMax = 10;

std::string JoinFirstOf(std::vector<std::string> names) {
  if (names.size() > kNamedLossesMax + 1) {
    names[kNamedLossesMax] = absl::StrCat("and ", names.size() - kNamedLossesMax, " more");
    names.resize(kNamedLossesMax + 1);
  }
  return absl::StrJoin(names, ", ");
}

// Returns the directory of the database that `source` has. A backup is unpacked into `unpacked`.
absl::StatusOr<std::string> DatabaseToFillFrom(const std::string& source, const std::string& unpacked,
                                               const storage::Keyring& keys) {
  if (std::error_code ignored; std::filesystem::is_directory(source, ignored)) {
    KEEL_ASSIGN_OR_RETURN(const MemberState state, FindMemberState(source));
    // Without its key a file would look damaged.
    if (!state.is_set_aside) KEEL_RETURN_IF_ERROR(storage::CheckKeys(storage::ParentOf(state.dir), keys));
    return state.generation;
  }
  KEEL_ASSIGN_OR_RETURN(const auto file, OpenBackup(source, storage::ParentOf(unpacked)));
  if (!storage::IsSnapshotStream(file->bytes())) {
    return absl::InvalidArgumentError(
        "it is no plain backup in Keel's format; restore it into a directory, and name that one");
  }
  KEEL_ASSIGN_OR_RETURN(const auto image, storage::BackupImage(file->bytes(), /*skip_hash_check=*/false));
  KEEL_RETURN_IF_ERROR(storage::UnpackSnapshot(image, unpacked));
  return unpacked;
}

std::optional<uint64_t> EntriesAfter(const RestoreOptions& options, storage::AppliedPosition applied) {
  if (options.with_logs.empty()) return std::nullopt;
  const absl::StatusOr<std::vector<FormerCluster>> logs = FindFormerLogs({options.with_logs.front()}, options.keys);
  if (!logs.ok()) return std::nullopt;
  const std::string& dir = logs->front().front().dir;
  const storage::KeyScope key_scope(dir, options.keys);
  const auto runs = storage::ReadLogRuns(storage::Disk::Real(), dir, raft::Index(applied.index));
  if (!runs.ok() || runs->size() > 1) return std::nullopt;
  if (runs->empty()) return 0;
  if (runs->front().before.value() != applied.index) return std::nullopt;
  return runs->front().entries.size();
}

absl::Status CheckLossIsAccepted(const RestoreOptions& options, const storage::SalvageLoss& loss) {
  const std::string damage =
      loss.damaged_files.empty() ? "it is damaged" : absl::StrCat("damage in ", JoinFirstOf(loss.damaged_files));
  if (!loss.is_none() && !options.skips_damage) {
    return absl::DataLossError(absl::StrCat(
        damage, ": ", absl::StrJoin(DescribeLoss(loss), "; "),
        ". A backup with --with-log loses nothing if the log reaches back to it. Otherwise ",
        loss.has_damaged_meta ? "restore another member's directory, with this one as --with-log and --fill-from; or "
                              : "",
        "add --fill-from with a backup, even an old one, and with the directory of each other member, even a damaged "
        "one. To accept what is still lost, add --skip-damaged (docs/outage.md, \"From a damaged state\")"));
  }
  if (options.advances_revision || options.bump_revision > 0) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat(damage, ": all keys can be restored, but without their history; ", "add --advance-revision"));
}

}  // namespace

std::vector<std::string> DescribeLoss(const storage::SalvageLoss& loss) {
  std::vector<std::string> sentences;
  std::vector<std::string> ranges;
  ranges.reserve(loss.revisions.size());
  for (const auto& [first, last] : loss.revisions)
    ranges.push_back(first == last ? absl::StrCat(last.value()) : absl::StrCat(first.value(), " to ", last.value()));
  if (!ranges.empty()) {
    sentences.push_back(absl::StrCat("writes of the revisions ", JoinFirstOf(ranges),
                                     " may be lost, so their keys may be missing, older, or back after a deletion"));
  }
  if (!loss.revived_keys.empty()) {
    sentences.push_back(absl::StrCat("a deletion that has been compacted away cannot be ruled out for ",
                                     loss.revived_keys.size(), " of the keys"));
  }
  if (loss.has_damaged_meta) {
    sentences.emplace_back(
        "leases, users, roles and namespaces may be missing, older, or back after a deletion, and authentication may "
        "be off");
  }
  if (!loss.has_position) {
    sentences.push_back(absl::StrCat("the state's place in the log is unknown, so any writes after revision ",
                                     loss.last_revision.value(), " are lost"));
  }
  return sentences;
}

absl::Status SalvageGeneration(const RestoreOptions& options, const std::string& generation, const std::string& dir,
                               storage::SalvageLoss* loss) {
  storage::SalvageOptions salvage{.sources = {{options.file, generation}}, .scratch = dir + "-salvage"};
  salvage.entries_after = [&options](storage::AppliedPosition applied) { return EntriesAfter(options, applied); };
  const absl::Cleanup remove_scratch = [&salvage] {
    std::error_code ignored;
    std::filesystem::remove_all(salvage.scratch, ignored);
  };
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(salvage.scratch));
  for (const std::string& source : options.fill_from) {
    const absl::StatusOr<std::string> database =
        DatabaseToFillFrom(source, absl::StrCat(salvage.scratch, "/backup-", salvage.sources.size()), options.keys);
    if (!database.ok()) {
      return absl::Status(database.status().code(),
                          absl::StrCat("--fill-from ", source, ": ", database.status().message()));
    }
    salvage.sources.push_back({source, *database});
  }
  KEEL_ASSIGN_OR_RETURN(*loss, storage::SalvageState(salvage, dir));
  return CheckLossIsAccepted(options, *loss);
}

}  // namespace keel::server
