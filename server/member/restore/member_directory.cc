#include "server/member/restore/member_directory.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/member/joining/join_file.h"
#include "server/member/restore/damaged_directory.h"
#include "server/member/restore/former_log.h"
#include "server/member/restore/lossy_state.h"
#include "storage/data_dir.h"
#include "storage/disk.h"
#include "storage/encryption/inventory.h"
#include "storage/snapshot/snapshot_stream.h"
#include "storage/state/current_files.h"
#include "storage/state/file_check.h"
#include "storage/state/later_state.h"
#include "storage/state/medium.h"
#include "storage/state/rocks_engine.h"

namespace keel::server {
namespace {

namespace fs = std::filesystem;

constexpr size_t kDirectoryChunkBytes = 1U << 20;
constexpr char kEmptyStateText[] = "it is still empty";

// Opening a state changes its files, so only a copy is opened.
absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenCopyOf(const std::string& generation, const std::string& dir,
                                                                const storage::Keyring& keys) {
  const std::string name = fs::path(generation).filename();
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(absl::StrCat(dir, "/", name)));
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> files, storage::Disk::Real().List(generation));
  for (const std::string& file : files) {
    const fs::path copy = fs::path(dir) / name / file;
    std::error_code error;
    if (copy_file(fs::path(generation) / file, copy, error)) permissions(copy, fs::perms(0600), error);
    if (error) return storage::ErrnoStatus(error.value(), absl::StrCat("copy ", generation, "/", file));
  }
  KEEL_RETURN_IF_ERROR(storage::ReplaceFile(storage::Disk::Real(), dir + "/CURRENT", name + "\n"));
  KEEL_RETURN_IF_ERROR(storage::RepairCurrentFiles(dir).status());
  // Without its key a file would look damaged.
  KEEL_RETURN_IF_ERROR(storage::CheckKeys(storage::ParentOf(dir), keys));
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> later, storage::SetLaterStatesAside(dir));
  if (later.empty()) return storage::StateStore::Open({.dir = dir});
  return absl::FailedPreconditionError(
      "an older copy has been unpacked over it; start the member once, which keeps the later state as "
      "state/damaged-N, and choose then (docs/outage.md, \"Older copies\")");
}

// The files pass through a snapshot stream, which checks them, and encrypts them as the new directory requires.
absl::Status UnpackGeneration(const std::string& generation, const std::string& dir, const storage::Keyring& keys) {
  const std::string work = dir + "-source";
  const absl::Cleanup remove_work = [&work] {
    std::error_code ignored;
    fs::remove_all(work, ignored);
  };
  KEEL_ASSIGN_OR_RETURN(const auto store, OpenCopyOf(generation, work + "/state", keys));
  if (!store->bootstrapped()) return absl::FailedPreconditionError(kEmptyStateText);
  KEEL_RETURN_IF_ERROR(store->Checkpoint(work + "/checkpoint").status());
  KEEL_ASSIGN_OR_RETURN(const auto reader,
                        storage::SnapshotReader::Open(work + "/checkpoint", storage::CheckStateFile));
  KEEL_ASSIGN_OR_RETURN(const auto writer, storage::SnapshotWriter::Create(dir));
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const std::string chunk, reader->Next(kDirectoryChunkBytes));
    if (chunk.empty()) return writer->Finish();
    KEEL_RETURN_IF_ERROR(writer->Append(chunk));
  }
}

// The ordinary way comes first, because it refuses a wrong key and an unpacked copy, which are no damage.
absl::Status UnpackOrSalvage(const RestoreOptions& options, const std::string& generation, const std::string& dir,
                             storage::SalvageLoss* loss) {
  absl::Status status = UnpackGeneration(generation, dir, options.keys);
  if (!absl::IsDataLoss(status) && !storage::IsDeviceError(status)) {
    if (absl::IsFailedPrecondition(status) && status.message() != kEmptyStateText) return status;
    KEEL_ASSIGN_OR_RETURN(const bool is_cut, HasCutManifest(options, generation, dir));
    if (!is_cut && (options.fill_from.empty() || !status.ok())) return status;
    std::error_code ignored;
    fs::remove_all(dir, ignored);
  }
  return SalvageGeneration(options, generation, dir, loss);
}

// Returns the folder damaged-N in `state_dir` that has applied most, if that is beyond `reached`, or an empty string.
std::string FindLaterState(const std::string& state_dir, uint64_t reached, const storage::Keyring& keys) {
  const storage::KeyScope key_scope(state_dir, keys);
  std::string later;
  for (const std::string& name : storage::Disk::Real().List(state_dir).value_or(std::vector<std::string>())) {
    const std::string folder = absl::StrCat(state_dir, "/", name);
    if (!name.starts_with(storage::kSetAsidePrefix)) continue;
    const std::optional<std::string> generation = storage::CurrentGeneration(folder).value_or(std::nullopt);
    if (!generation.has_value()) continue;
    const uint64_t index = storage::ReadRocksPoint(*generation).value_or(storage::StatePoint()).applied.index;
    if (index <= reached) continue;
    reached = index;
    later = folder;
  }
  return later;
}

}  // namespace

absl::StatusOr<MemberState> FindMemberState(const std::string& source) {
  std::error_code error;
  const fs::path real = fs::canonical(source, error);
  if (real.filename().string().starts_with(storage::kGenerationPrefix) && fs::exists(real / "IDENTITY", error))
    return absl::InvalidArgumentError(absl::StrCat(source, " is only a part of a state; name the member's directory"));
  const bool is_state = fs::exists(real / "CURRENT", error) || storage::CanRepairCurrentFiles(real);
  const bool is_set_aside = real.filename().string().starts_with(storage::kSetAsidePrefix);
  const std::string owner = is_state && !is_set_aside ? fs::absolute(source + "/").parent_path().parent_path() : real;
  if (storage::DataDir::IsInUse(owner))
    return absl::FailedPreconditionError(absl::StrCat("a member runs on ", source, "; stop it first"));
  const std::string state_dir = is_state ? source : PathOfMemberFile(source, "state");
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> generation, storage::GenerationAfterRepair(state_dir));
  if (!generation.has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat(source, " is a directory without a member's state; name a backup, or a stopped member's data ",
                     "directory. An archive needs `keelctl restore --from`, and a log alone needs --with-log"));
  }
  return MemberState{state_dir, *generation, is_state, is_set_aside};
}

absl::StatusOr<Restored> RestoreMemberDirectory(RestoreOptions options) {
  const std::string source = options.file;
  KEEL_ASSIGN_OR_RETURN(const MemberState state, FindMemberState(source));
  const bool warns = state.is_alone && !state.is_set_aside && options.with_logs.empty();
  if (!state.is_alone) {
    KEEL_RETURN_IF_ERROR(storage::CheckKeys(storage::ParentOf(state.dir), options.keys));
    if (const absl::Status log = FindFormerLogs({source}, options.keys).status(); !log.ok()) {
      return absl::FailedPreconditionError(
          absl::StrCat("the log of ", source, " cannot be used (", log.message(),
                       "). If its --wal-dir has moved, point the link log ",
                       "of the data directory at it. To go on without that log, restore ", state.dir));
    }
    std::error_code error;
    std::erase_if(options.with_logs, [&](const std::string& log) { return fs::equivalent(log, source, error); });
    options.with_logs.insert(options.with_logs.begin(), source);
    options.has_own_log = true;
  }
  storage::SalvageLoss loss;
  options.loss = &loss;
  options.after_replay = [&](storage::StateStore* store, Restored* restored) {
    if (!loss.is_of_salvage()) return absl::OkStatus();
    KEEL_RETURN_IF_ERROR(CheckNoSourceIsAhead(options, loss, *store));
    KEEL_RETURN_IF_ERROR(ForgetRewrittenKeys(*store, &loss));
    KEEL_RETURN_IF_ERROR(CheckLossIsAccepted(options, loss, *restored));
    return loss.is_none() ? absl::OkStatus() : MendLossyState(loss, store, restored);
  };
  const auto unpack = [&](const std::string& dir) {
    const absl::Status status = UnpackOrSalvage(options, state.generation, dir, &loss);
    if (status.ok()) return absl::OkStatus();
    return absl::Status(status.code(), absl::StrCat("the state of ", source, ": ", status.message()));
  };
  KEEL_ASSIGN_OR_RETURN(Restored restored, RestoreState(options, unpack));
  if (!state.is_alone) restored.later_state = FindLaterState(state.dir, restored.last_log_index, options.keys);
  if (warns) restored.log_warning = "a state on disk lacks the last writes, which only a log has (--with-log)";
  restored.loss = std::move(loss);
  return restored;
}

}  // namespace keel::server
