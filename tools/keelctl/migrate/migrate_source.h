#pragma once

// The etcd side of a migration.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <vector>

#include "keel/client.h"
#include "storage/import/bbolt_image.h"
#include "storage/mapped_file.h"
#include "tools/keelctl/migrate/migrate_retry.h"

namespace keel::ctl {

// Granted TTLs in seconds, by lease id as an unsigned number.
using LeaseTtls = std::map<uint64_t, int64_t>;

// Makes many calls side by side. `start(i, done)` begins call i, which passes its outcome to `done`. Returns the first
// error, after which no further group of calls begins.
absl::Status CallInGroups(size_t count, const std::function<void(size_t, const Taken& done)>& start);

class MigrationSource {
 public:
  struct Snapshot {
    std::unique_ptr<storage::MappedFile> file;
    storage::BboltImage image;
  };

  MigrationSource(Client& etcd, MigrationRetry& retry) : etcd_(etcd), retry_(retry) {}

  Client& client() { return etcd_; }

  // Returns the cluster id and the current revision, from a linearizable read.
  absl::StatusOr<ResponseHeader> Head();
  // Returns the compact revision, or `known` if it is no higher.
  absl::StatusOr<int64_t> CompactRevision(int64_t known);
  // Returns nullopt for etcd 3.4, which lacks the method.
  absl::StatusOr<std::optional<AuthStatusResponse>> AuthStatus();
  absl::StatusOr<bool> HasAccounts();
  // Saves a snapshot in $TMPDIR, and shows the progress on `terminal`.
  absl::StatusOr<Snapshot> Download(std::ostream& terminal);
  // Returns all leases. Only those that `known` lacks are looked up.
  absl::StatusOr<LeaseTtls> ListLeases(const LeaseTtls& known);

  // etcd's CORRUPT alarm refuses every write, and also the expiry of leases, which NOSPACE lets pass. It is raised for
  // a member id, which need not be that of a member.
  absl::StatusOr<std::vector<uint64_t>> CorruptAlarms();
  absl::Status SetCorruptAlarm(uint64_t member_id, bool raised);

 private:
  Client& etcd_;
  MigrationRetry& retry_;
};

}  // namespace keel::ctl
