#pragma once

// Makes the data directory of a member of a NEW cluster out of a backup, offline: a saved snapshot of Keel's, or one of
// etcd's. Every member of the new cluster restores the same file with the same flags but its own name.

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/joining.pb.h"
#include "server/member/config.h"
#include "server/upkeep/archive/location.h"
#include "storage/import/etcd_snapshot.h"
#include "storage/salvage/salvage.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct Restored;

struct RestoreOptions {
  std::string file;      // A path, s3://BUCKET/KEY, or "-" for standard input.
  std::string data_dir;  // Must not exist, or be empty.
  std::string name = "default";
  std::vector<InitialMember> initial_cluster;
  std::string initial_cluster_token = "etcd-cluster";
  std::vector<Url> initial_advertise_peer_urls;
  // Added to the revision in the file, and everything up to it compacted: whoever has seen a revision after the backup
  // was made then sees no other state under the same number, and caches read anew.
  int64_t bump_revision = 0;
  storage::Keyring keys = {};  // Its current key, if there is one, encrypts the new directory.
  bool skip_hash_check = false;
  bool drop_auth = false;  // Import only.
  // These files hold the age identities that decrypt a backup or an archive. With any, a plain backup is refused.
  std::vector<std::string> identity_files;
  archive::ByteProgress progress;           // It reports downloads, decryption and checks, and may be null.
  int64_t archived_revision = 0;            // A restore of a much older state is refused.
  bool advances_revision = false;           // The first start skips all revisions that may have been used.
  int64_t used_revision = 0;                // The advance passes this revision, whatever the clock says.
  bool keeps_leases = false;                // Clients may go on renewing, and new locks do not wait.
  bool ends_migration = false;              // A state from before the cut-over of a migration serves clients.
  std::vector<std::string> with_logs = {};  // The logs in these directories go on from the backup (member_log.h).
  bool has_own_log = false;                 // The first of them is that of the member whose state is restored.
  bool trusts_logs = false;                 // Those logs need no hash that proves it.
  bool ends_early = false;                  // The state is that of a moment before the end of an archive.
  std::string wal_dir = {};                 // The log is linked to it. It must not exist, or be empty.
  std::optional<joining::Ancestry::Term> archived_term = std::nullopt;  // As in joining::LoadedState.
  // Gets the state after `with_logs`, if those are of the backup's own cluster. May be null.
  std::function<absl::Status(storage::StateStore*)> after_logs = nullptr;
  // These apply if `file` is a member's directory whose state is damaged (damaged_directory.h).
  std::vector<std::string> fill_from = {};
  bool skips_damage = false;
  const storage::SalvageLoss* loss = nullptr;  // Unpacking fills it in. May be null.
  // Gets the state after any logs, before the flags have changed it. May be null.
  std::function<absl::Status(storage::StateStore*, Restored*)> after_replay = nullptr;
};

struct Restored {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  int64_t revision = 0;
  int64_t keys = 0;  // Live.
  int64_t leases = 0;
  bool has_ended_migration = false;
  uint64_t last_log_index = 0;    // The last entry that was taken from `with_logs`, or zero.
  std::string log_warning = {};   // It says why those logs may have had later entries.
  std::string later_state = {};   // This folder beside the restored state has applied more entries.
  bool is_log_unchecked = false;  // The restore has relied on `trusts_logs`.
  // The other fields are about a damaged state.
  storage::SalvageLoss loss = {};
  bool may_have_diverged = false;  // No hash proves that the log's entries have had the same outcome as before.
  std::set<std::string> refused_keys = {};  // Those entries have failed to write these, perhaps only this time.
  bool lacks_root_password = false;
  bool has_users_without_auth = false;
  int64_t mended_keys = 0;  // Of the layers' own records.
};

// Keys with their history, versions and leases are kept; leases begin anew with their whole time to live. Members,
// alarms and the Raft log are the new cluster's. The directory is a member's when it is complete, and not before: it is
// made in RestoreWorkDir(). One that is there already is locked until then, so no member starts in it.
//   kInvalidArgument     flags that do not fit together, or a file that is no backup
//   kFailedPrecondition  the directory, who uses it, or what an earlier attempt left, is in the way
//   kDataLoss            the file is damaged; the message says where
absl::StatusOr<Restored> RestoreSnapshot(const RestoreOptions& options);  // Takes either format.
absl::StatusOr<Restored> RestoreEtcdSnapshot(const RestoreOptions& options);

// Puts the database that is in the backup into a directory that does not exist yet. Directories beside that one may be
// used meanwhile.
using Unpack = std::function<absl::Status(const std::string& dir)>;
// The same for a backup that is no single file; `options.file` is not used.
absl::StatusOr<Restored> RestoreState(const RestoreOptions& options, const Unpack& unpack);
// What a restore would say of the flags and the directory, before any long work. Changes nothing.
absl::Status CheckRestore(const RestoreOptions& options);

// Where a restore into `data_dir` that begins now works: beside it, or, when it is there and empty, in it, since a file
// system of its own may be mounted there.
std::string RestoreWorkDir(const std::string& data_dir);

// What is in a backup of either kind.
struct BackupFacts {
  uint32_t hash = 0;  // As HashKV computes it.
  int64_t revision = 0;
  int64_t keys = 0;  // Live.
  int64_t bytes = 0;
  std::string version;  // Of its format.
};
// Unpacks it in the system's directory for temporary files, so that needs as much space as the file takes, and twice as
// much when it comes through a pipe. A digest is checked if there is one.
absl::StatusOr<BackupFacts> ExamineBackup(const std::string& file, const std::vector<std::string>& identity_files = {});

}  // namespace keel::server
