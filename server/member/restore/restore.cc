#include "server/member/restore/restore.h"

#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <memory>
#include <system_error>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/links.h"
#include "base/status_macros.h"
#include "base/version.h"
#include "server/cluster/joining/layout.h"
#include "server/member/bootstrap.h"
#include "server/member/joining/join_file.h"
#include "server/member/restore/backup_input.h"
#include "server/member/restore/member_directory.h"
#include "server/member/restore/member_log.h"
#include "server/member/restore/unfinished_migration.h"
#include "storage/data_dir.h"
#include "storage/disk.h"
#include "storage/log_claim.h"
#include "storage/log_link.h"
#include "storage/mapped_file.h"
#include "storage/snapshot/backup_file.h"
#include "storage/state/state_store.h"

namespace keel::server {
namespace {

namespace fs = std::filesystem;

constexpr char kWorkName[] = ".restoring";
// Directories that may be in the target beforehand, empty: they are file systems of their own, or links to other
// places.
constexpr char kStateName[] = "state";
constexpr char kLogName[] = "log";
constexpr char kIncomingName[] = "incoming";  // In the state; a member empties it when it starts.

// Whether nothing is in `dir`, but for what a new file system has, and what `is_fine`.
bool IsEmptyDir(const std::string& dir, const std::function<bool(const fs::path& entry)>& is_fine) {
  std::error_code error;
  bool is_empty = fs::is_directory(dir, error);
  for (fs::directory_iterator it(dir, error), end; is_empty && !error && it != end; it.increment(error)) {
    is_empty = it->path().filename() == "lost+found" ||
               it->path().filename().string().starts_with(storage::kFormerDataPrefix) || is_fine(it->path());
  }
  return is_empty && !error;
}

absl::Status CheckTarget(const std::string& data_dir) {
  std::error_code error;
  if (!fs::exists(data_dir, error) && !error) return absl::OkStatus();
  const bool is_empty = !error && IsEmptyDir(data_dir, [](const fs::path& entry) {
    const std::string name = entry.filename().string();
    if (name == kStateName || name == kLogName) {
      return IsEmptyDir(entry, [](const fs::path& inner) { return inner.filename() == kIncomingName; });
    }
    // The lock, which is not removed; and what an earlier attempt has left, which Restore() speaks of.
    return name == storage::kDirLockName || name == kWorkName || name == kJoinFileName || name == "RESERVE";
  });
  if (is_empty) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("data-dir \"", data_dir, "\" not empty or could not be read"));
}

// The flags as a first start would see them, so that they are checked by the same rules.
absl::StatusOr<Config> ConfigOf(const RestoreOptions& options) {
  Config config;
  config.name = options.name;
  config.data_dir = options.data_dir;
  config.initial_cluster = options.initial_cluster;
  config.initial_cluster_token = options.initial_cluster_token;
  config.initial_advertise_peer_urls = options.initial_advertise_peer_urls;
  config.peer_tls.auto_tls = true;  // Peer URLs with https need certificates only when the member starts.
  KEEL_RETURN_IF_ERROR(config.Validate());
  KEEL_RETURN_IF_ERROR(config.ValidateFirstStart());
  KEEL_RETURN_IF_ERROR(storage::CheckLogLink(options.data_dir, options.wal_dir, /*has_run=*/false));
  return config;
}

// A link to a directory that does not exist yet stays a link.
fs::path TargetOf(const std::string& data_dir) {
  return FollowLinks(fs::absolute(fs::path(data_dir) / "").parent_path().string()).path;
}

// Makes the changes that the flags ask for.
absl::Status AdjustState(const RestoreOptions& options, storage::StateStore* store, Restored* restored) {
  if (options.ends_migration) {
    KEEL_ASSIGN_OR_RETURN(restored->has_ended_migration, EndMigration(store));
  }
  if (options.bump_revision <= 0) return absl::OkStatus();
  constexpr int64_t kBumpedRevisionMax = int64_t{1} << 62;  // Leaves room for every later write.
  if (options.bump_revision > kBumpedRevisionMax - store->current_revision().value()) {
    return absl::InvalidArgumentError(absl::StrCat("--bump-revision ", options.bump_revision, " would take revision ",
                                                   store->current_revision().value(), " beyond ", kBumpedRevisionMax,
                                                   "; choose a smaller one, such as 1000000000"));
  }
  return store->AdvanceRevision(store->current_revision() + options.bump_revision);
}

absl::Status FillState(const InitialIds& cluster, const RestoreOptions& options, const Unpack& unpack,
                       const storage::DataDir& dir, Restored* restored) {
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = dir.state_dir()}));
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(dir.incoming_dir()));
  const std::string unpacked = absl::StrCat(dir.incoming_dir(), "/unpacked");
  KEEL_RETURN_IF_ERROR(unpack(unpacked));
  KEEL_RETURN_IF_ERROR(store->Install(unpacked));
  const auto adjust = [&] { return AdjustState(options, store.get(), restored); };
  if (!options.with_logs.empty() && (options.loss == nullptr || options.loss->has_position))
    KEEL_RETURN_IF_ERROR(ReplayMemberLogs(options, adjust, store.get(), restored));
  if (options.after_replay) KEEL_RETURN_IF_ERROR(options.after_replay(store.get(), restored));
  const storage::Founding founding{.cluster_id = cluster.cluster_id,
                                   .members = cluster.members,
                                   .layout = LayoutAfterRestore(*store, options.archived_term).SerializeAsString()};
  KEEL_RETURN_IF_ERROR(adjust());
  // Such a distance means that the cluster has been restored or recovered since the backup.
  constexpr int64_t kLostRevisionsMax = 1'000'000'000;
  if (store->current_revision().value() < options.archived_revision - kLostRevisionsMax) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the backup is at revision ", store->current_revision().value(), ", but the archive has reached revision ",
        options.archived_revision,
        "; mount the members' volumes, restore from the archive, or add --repeat-restore to give its writes up. "
        "The archive gives the cluster that wrote last; docs/outage.md, step 4, says how to undo a mistaken restore"));
  }
  // A state that came from elsewhere has never been anybody's.
  KEEL_RETURN_IF_ERROR(store->bootstrapped() ? store->Refound(founding) : store->Bootstrap(founding));
  restored->cluster_id = cluster.cluster_id;
  restored->member_id = *cluster.self;
  restored->revision = store->current_revision().value();
  restored->keys = store->sizes().live_keys;
  restored->leases = static_cast<int64_t>(store->Leases().size());
  return store->Close();
}

// Where the state is made when `target` has a directory for it already: in there, since no file can be moved from one
// file system to another.
std::string StagingDir(const std::string& target) {
  return absl::StrCat(target, "/", kStateName, "/", kIncomingName, "/restored");
}

// Has the state of the data directory `work` be made in `staging`.
absl::Status StageState(const std::string& work, const std::string& staging) {
  std::error_code error;
  fs::remove_all(staging, error);  // Of an attempt that was killed.
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(staging));
  fs::create_directory_symlink(fs::absolute(staging), absl::StrCat(work, "/", kStateName), error);
  if (!error) return absl::OkStatus();
  return storage::ErrnoStatus(error.value(), absl::StrCat("link ", staging, " into ", work));
}

struct Move {
  std::string from;
  std::string to;
};

// Adds the moves of what is in `from` into `to`; `last` comes last.
absl::Status PlanMoves(const std::string& from, const std::string& to, const std::string& last,
                       std::vector<Move>* moves) {
  KEEL_ASSIGN_OR_RETURN(std::vector<std::string> names, storage::Disk::Real().List(from));
  // The one of `to` is held, or will be made.
  std::erase(names, storage::kDirLockName);
  std::stable_partition(names.begin(), names.end(), [&last](const std::string& name) { return name != last; });
  for (const std::string& name : names) moves->push_back({absl::StrCat(from, "/", name), absl::StrCat(to, "/", name)});
  return absl::OkStatus();
}

// Moves what is in `work` into `target`, which must still hold nothing else; what makes it a member's data comes last.
// REQUIRES: the caller holds the target's lock, so the one in `work` stays where it is.
absl::Status MoveUp(const std::string& work, const std::string& target) {
  KEEL_RETURN_IF_ERROR(CheckTarget(target));
  storage::Disk& disk = storage::Disk::Real();
  std::vector<Move> moves;
  const std::string state = absl::StrCat(target, "/", kStateName);
  std::error_code error;
  const bool has_state = fs::is_directory(state, error);
  if (has_state) KEEL_RETURN_IF_ERROR(PlanMoves(StagingDir(target), state, "CURRENT", &moves));
  KEEL_RETURN_IF_ERROR(PlanMoves(work, target, storage::kIdentityName, &moves));
  if (has_state) std::erase_if(moves, [&state](const Move& move) { return move.to == state; });
  std::erase_if(moves, [&](const Move& move) { return move.to == absl::StrCat(state, "/", kIncomingName); });
  size_t moved = 0;
  absl::Status status;
  while (status.ok() && moved < moves.size()) {
    const auto& [from, to] = moves[moved];
    if (moved + 1 == moves.size()) {
      if (has_state) status = disk.SyncDir(state);
      if (status.ok()) status = disk.SyncDir(target);
    }
    if (status.ok()) status = disk.Rename(from, to);
    if (status.ok()) ++moved;
  }
  if (status.ok()) status = disk.SyncDir(target);
  while (!status.ok() && moved > 0) fs::remove_all(moves[--moved].to, error);
  return status;
}

// `status`, with the backup's path when it is about what is in there; other errors name the file they are about.
absl::Status InFile(const std::string& file, const absl::Status& status) {
  if (!absl::IsDataLoss(status) && !absl::IsInvalidArgument(status)) return status;
  return absl::Status(status.code(), absl::StrCat(BackupName(file), ": ", status.message()));
}

absl::StatusOr<std::string_view> ImageIn(const std::string& path, const storage::MappedFile& file,
                                         bool skip_hash_check) {
  const auto image = storage::BackupImage(file.bytes(), skip_hash_check);
  if (!image.ok()) return InFile(path, image.status());
  return image;
}

// The file in `work` takes the place of the one that a joining member has in `target`.
absl::Status OweRollback(const RestoreOptions& options, const std::string& target, const std::string& work) {
  JoinFile present(target);
  KEEL_RETURN_IF_ERROR(present.Read());
  return JoinFile(work).Update([&](joining::Record& record) {
    record = present.record();
    record.mutable_owed_rollback()->set_advances_revision(options.advances_revision);
    record.mutable_owed_rollback()->set_used_revision(std::max(options.used_revision, options.archived_revision));
  });
}

absl::StatusOr<Restored> Restore(const RestoreOptions& options, const Unpack& unpack) {
  KEEL_ASSIGN_OR_RETURN(const Config config, ConfigOf(options));
  const InitialIds cluster = ComputeIds(config);
  const fs::path target = TargetOf(config.data_dir);
  std::error_code error;
  const fs::path lock = target / storage::kDirLockName;
  const bool had_lock = fs::exists(lock, error);
  std::unique_ptr<storage::DataDir> held;  // A directory that is there: no member may start in it meanwhile.
  if (fs::exists(target, error)) {
    KEEL_ASSIGN_OR_RETURN(held, storage::DataDir::Open(target.string()));
  }
  // A member of another user could not open what this one leaves.
  absl::Cleanup remove_lock = [&] {
    std::error_code ignored;
    if (held != nullptr && !had_lock) fs::remove(lock, ignored);
  };
  const std::string work = RestoreWorkDir(config.data_dir);
  if (fs::exists(work, error)) {
    return absl::FailedPreconditionError(absl::StrCat(
        work, " is there already: another restore is running, or one was killed; remove it if it is the latter"));
  }
  const storage::KeyScope key_scope(work, options.keys);
  KEEL_ASSIGN_OR_RETURN(const auto dir, storage::DataDir::Open(work));
  // Only now: until then it may be another restore's.
  const std::string staging =
      held != nullptr && fs::is_directory(target / kStateName, error) ? StagingDir(target.string()) : std::string();
  absl::Cleanup remove_work = [&work, &staging] {
    std::error_code ignored;
    fs::remove_all(work, ignored);
    if (!staging.empty()) fs::remove_all(staging, ignored);
  };
  if (!staging.empty()) KEEL_RETURN_IF_ERROR(StageState(work, staging));
  Restored restored;
  KEEL_RETURN_IF_ERROR(FillState(cluster, options, unpack, *dir, &restored));
  KEEL_RETURN_IF_ERROR(dir->OutgrowFlags());
  if (!options.keeps_leases) KEEL_RETURN_IF_ERROR(OweRollback(options, target.string(), work));
  // Last: only now the directory is a member's.
  KEEL_RETURN_IF_ERROR(
      dir->WriteIdentity({.cluster_id = cluster.cluster_id, .member_id = *cluster.self, .name = config.name}));
  storage::Disk& disk = storage::Disk::Real();
  if (held != nullptr) {
    KEEL_RETURN_IF_ERROR(MoveUp(work, target.string()));
    std::move(remove_lock).Cancel();
  } else {
    KEEL_RETURN_IF_ERROR(disk.Rename(work, target.string()));
    std::move(remove_work).Cancel();
    KEEL_RETURN_IF_ERROR(disk.SyncDir(target.parent_path().string()));
  }
  if (options.wal_dir.empty()) return restored;
  KEEL_RETURN_IF_ERROR(storage::LinkLogDir(target.string(), options.wal_dir, /*has_run=*/false));
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(options.wal_dir));  // It may be the folder log itself, which needs no link.
  KEEL_RETURN_IF_ERROR(storage::LogClaim::Mark(options.wal_dir, dir->identity()->directory_id));
  return restored;
}

absl::Status ImportInto(const std::string& dir, const RestoreOptions& options, const storage::MappedFile& file) {
  return InFile(options.file,
                storage::ImportEtcdSnapshot(
                    file.bytes(), dir, {.skip_hash_check = options.skip_hash_check, .drop_auth = options.drop_auth})
                    .status());
}

absl::StatusOr<Restored> RestoreEtcdDatabase(const RestoreOptions& options, const storage::MappedFile& file) {
  return Restore(options, [&](const std::string& dir) { return ImportInto(dir, options, file); });
}

BackupSource SourceOf(const RestoreOptions& options) {
  return {options.file, options.identity_files, options.progress};
}

// Unpacks Keel's format while it is downloaded or decrypted, so that no plain copy of the backup reaches the disk.
// etcd's format needs such a copy, because its pages are read in any order.
absl::Status UnpackStreamed(const RestoreOptions& options, const std::string& dir) {
  storage::BackupUnpacker unpacker(dir);
  BackupCopy copy(BackupName(options.file), options.data_dir);
  bool is_first = true;
  bool is_etcd = false;
  KEEL_RETURN_IF_ERROR(ReadBackup(SourceOf(options), [&](std::string_view chunk) {
    if (std::exchange(is_first, false)) is_etcd = chunk.starts_with('\0');
    return is_etcd ? copy.Append(chunk) : unpacker.Append(chunk);
  }));
  if (!is_etcd) return InFile(options.file, unpacker.Finish(options.skip_hash_check));
  KEEL_ASSIGN_OR_RETURN(const auto file, copy.Map());
  return ImportInto(dir, options, *file);
}

// A directory for what is only looked at.
class ScratchDir {
 public:
  ScratchDir() {
    std::string name = (fs::temp_directory_path() / "keel-snapshot-XXXXXX").string();
    if (mkdtemp(name.data()) != nullptr) path_ = name;
  }
  ~ScratchDir() {
    std::error_code ignored;
    if (!path_.empty()) fs::remove_all(path_, ignored);
  }
  ScratchDir(const ScratchDir&) = delete;
  ScratchDir& operator=(const ScratchDir&) = delete;

  // Empty: it could not be made.
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace

std::string RestoreWorkDir(const std::string& data_dir) {
  const fs::path target = TargetOf(data_dir);
  std::error_code error;
  return absl::StrCat(target.string(), fs::exists(target, error) ? "/" : "", kWorkName);
}

absl::Status CheckRestore(const RestoreOptions& options) {
  KEEL_RETURN_IF_ERROR(CheckTarget(options.data_dir));
  return ConfigOf(options).status();
}

absl::StatusOr<Restored> RestoreState(const RestoreOptions& options, const Unpack& unpack) {
  KEEL_RETURN_IF_ERROR(CheckTarget(options.data_dir));
  return Restore(options, unpack);
}

absl::StatusOr<Restored> RestoreSnapshot(const RestoreOptions& options) {
  KEEL_RETURN_IF_ERROR(CheckTarget(options.data_dir));
  const bool needs_backup = !options.identity_files.empty() && options.fill_from.empty();
  if (std::error_code ignored; !needs_backup && fs::is_directory(options.file, ignored))
    return RestoreMemberDirectory(options);
  if (options.skips_damage || !options.fill_from.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--fill-from and --skip-damaged need a member's directory in the place of the backup; "
                     "they cannot mend ",
                     BackupName(options.file)));
  }
  if (SourceOf(options).is_streamed()) {
    return Restore(options, [&](const std::string& dir) { return UnpackStreamed(options, dir); });
  }
  KEEL_ASSIGN_OR_RETURN(const auto file, OpenBackup(SourceOf(options), options.data_dir));
  // A database of etcd's begins with the number of its first page, 0.
  if (file->bytes().starts_with('\0')) return RestoreEtcdDatabase(options, *file);
  KEEL_ASSIGN_OR_RETURN(const auto image, ImageIn(options.file, *file, options.skip_hash_check));
  if (!storage::IsSnapshotStream(image)) {
    return absl::InvalidArgumentError(absl::StrCat(BackupName(options.file), " is no snapshot of Keel's or etcd's"));
  }
  return Restore(options,
                 [&](const std::string& dir) { return InFile(options.file, storage::UnpackSnapshot(image, dir)); });
}

absl::StatusOr<Restored> RestoreEtcdSnapshot(const RestoreOptions& options) {
  KEEL_RETURN_IF_ERROR(CheckTarget(options.data_dir));
  KEEL_ASSIGN_OR_RETURN(const auto file, OpenBackup(SourceOf(options), options.data_dir));
  if (storage::IsSnapshotStream(file->bytes())) {
    return absl::InvalidArgumentError(absl::StrCat(
        BackupName(options.file), " is a snapshot of Keel's; use: keelctl snapshot restore ", options.file));
  }
  return RestoreEtcdDatabase(options, *file);
}

absl::StatusOr<BackupFacts> ExamineBackup(const std::string& path, const std::vector<std::string>& identity_files) {
  const BackupSource source{.path = path, .identity_files = identity_files};
  KEEL_ASSIGN_OR_RETURN(const auto file, OpenBackup(source, fs::temp_directory_path().string()));
  auto image = storage::BackupImage(file->bytes(), /*skip_hash_check=*/false);
  // A copy of a database of etcd's has no digest.
  if (absl::IsInvalidArgument(image.status())) image = storage::BackupImage(file->bytes(), /*skip_hash_check=*/true);
  if (!image.ok()) return InFile(path, image.status());
  const ScratchDir scratch;
  if (scratch.path().empty()) {
    return storage::ErrnoStatus(errno, absl::StrCat("make a directory in ", fs::temp_directory_path().string()));
  }
  const std::string unpacked = absl::StrCat(scratch.path(), "/unpacked");
  BackupFacts facts{.bytes = static_cast<int64_t>(file->bytes().size())};
  if (storage::IsSnapshotStream(*image)) {
    KEEL_RETURN_IF_ERROR(InFile(path, storage::UnpackSnapshot(*image, unpacked)));
    facts.version = kProtocolVersion;
  } else {
    KEEL_RETURN_IF_ERROR(InFile(
        path,
        storage::ImportEtcdSnapshot(file->bytes(), unpacked, {.skip_hash_check = true, .drop_auth = true}).status()));
    facts.version = "etcd";
  }
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = absl::StrCat(scratch.path(), "/state")}));
  KEEL_RETURN_IF_ERROR(store->Install(unpacked));
  KEEL_ASSIGN_OR_RETURN(const storage::HashResult hash, store->HashKv(storage::Revision(0)));
  facts.hash = hash.hash;
  facts.revision = hash.hash_revision.value();
  facts.keys = store->sizes().live_keys;
  KEEL_RETURN_IF_ERROR(store->Close());
  return facts;
}

}  // namespace keel::server
