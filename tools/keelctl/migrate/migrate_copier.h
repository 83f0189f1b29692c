#pragma once

// Copies etcd's history, compactions, users and roles to Keel, and compares the two. A copier lives for one claim of
// the migration, and continues from the position that Keel has stored.

#include <cstdint>
#include <memory>
#include <ostream>
#include <string>

#include "tools/keelctl/migrate/migrate_source.h"
#include "tools/keelctl/migrate/migrate_target.h"

namespace keel::ctl {

// The two clusters of a migration, and where its messages and progress go.
struct MigrationEnds {
  MigrationEnds(Client& from, Client& to, std::ostream& messages, std::ostream& progress)
      : log(messages), terminal(progress), retry(messages), etcd(from, retry), keel(to, retry) {}

  std::ostream& log;
  std::ostream& terminal;
  MigrationRetry retry;
  MigrationSource etcd;
  MigrationTarget keel;
  uint64_t source_cluster_id = 0;
};

class MigrationCopier {
 public:
  explicit MigrationCopier(MigrationEnds& ends) : ends_(ends) {}

  // Loads a snapshot, or the rest of one.
  absl::Status Load();
  // Copies the changes that have arrived, or waits a moment for some.
  absl::Status CopyChanges();
  // Copies at least all changes that etcd has now. Returns the revision reached.
  absl::StatusOr<int64_t> CatchUp();
  absl::Status CopyCompaction();
  // Copies the users and roles if they have changed, which takes a new snapshot. etcd 3.4 does not tell of changes, so
  // its users and roles are copied only if `is_final`.
  absl::Status CopyAccounts(bool is_final);
  // Catches up and compares the clusters. Returns a line that says what is equal, or kDataLoss.
  absl::StatusOr<std::string> Verify();

 private:
  int64_t revision() const { return keel_.state().complete_revision(); }
  absl::Status SendAccounts(const storage::BboltImage& image);
  absl::Status CompactTo(int64_t revision);
  absl::StatusOr<std::string> CompareAt(int64_t revision);
  absl::StatusOr<std::string> CompareKeysAt(int64_t revision);

  MigrationEnds& ends_;
  MigrationSource& etcd_ = ends_.etcd;
  MigrationTarget& keel_ = ends_.keel;
  std::unique_ptr<Watcher> watcher_;
};

}  // namespace keel::ctl
