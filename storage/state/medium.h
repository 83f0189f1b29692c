#pragma once

// What a state store stands on: a place for databases, addressed by path. One is RocksDB on the file system; the other
// is memory, for simulation and quick tests (memory_medium.h), where a crash is a call.

#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/disk.h"
#include "storage/state/engine.h"
#include "storage/state/state_store.h"

namespace keel::storage {

inline constexpr char kGenerationPrefix[] = "gen-";

// The directory that holds the generations of the state, one database each, and which of them counts:
//
//   <dir>/CURRENT    "gen-N\n", replaced atomically
//   <dir>/gen-N/     a database
//
// Other generations are leftovers of a crash and go at the next open, as does what lies in <dir>/incoming. Owned by one
// thread.
class GenerationDir {
 public:
  virtual ~GenerationDir() = default;

  virtual std::string current() const = 0;
  // Where the next generation must be put before Switch().
  virtual std::string next() const = 0;

  // Makes next() the current one; durable when it returns OK. On error the old one still is.
  virtual absl::Status Switch() = 0;
  // Removes what a process that was killed has left; but nothing that no member makes.
  virtual absl::Status RemoveLeftovers() = 0;
};

// Thread-safe.
class StateMedium {
 public:
  virtual ~StateMedium() = default;

  // Creates the directory and its first generation's name when missing; held by the caller until it is destroyed.
  // kFailedPrecondition: in use.
  virtual absl::StatusOr<std::unique_ptr<GenerationDir>> OpenDir(const std::string& dir) = 0;

  // Creates the database when missing.
  virtual absl::StatusOr<std::unique_ptr<Engine>> OpenEngine(const std::string& dir, const StateOptions& options,
                                                             std::shared_ptr<FlushSignal> signal) = 0;
  // The point that a checkpoint stands for. Not OK: there is no whole database.
  virtual absl::StatusOr<StatePoint> ReadPoint(const std::string& dir) = 0;

  // Where files may be put beside a database, in its directory; null: nowhere.
  virtual Disk* disk() = 0;

  virtual bool Exists(const std::string& path) = 0;
  virtual absl::Status Move(const std::string& from, const std::string& to) = 0;
  // Makes everything in `dir` durable. REQUIRES: nobody changes it meanwhile.
  virtual absl::Status Sync(const std::string& dir) = 0;
  // Makes the names in `dir` durable, which may be that of an open engine: what its files hold is the engine's to sync.
  virtual absl::Status SyncNames(const std::string& dir) = 0;
  // With everything in it.
  virtual absl::Status Remove(const std::string& dir) = 0;
};

// The database on the file system that counts in `dir`, without a look at who uses it; nullopt: there is none.
absl::StatusOr<std::optional<std::string>> CurrentGeneration(const std::string& dir);

// Creates the first folder damaged-N that `dir` lacks, and returns its path.
absl::StatusOr<std::string> CreateAsideFolder(const std::string& dir);
// Moves the state in `dir` to a new folder there, which leaves an empty state. A crash in between leaves a damaged or an
// empty one. REQUIRES: the state is not open.
absl::Status SetStateAside(const std::string& dir);
// The same, and then `checkpoint`, which is synced and on the same file system, becomes the state.
absl::Status ReplaceState(const std::string& dir, const std::string& checkpoint);

// RocksDB on the file system.
std::shared_ptr<StateMedium> FileMedium();
// The same, where `disk` makes room when there is none (Disk::MakeRoom). It is the machine's own, and outlives the
// medium.
std::shared_ptr<StateMedium> FileMedium(Disk* disk);

}  // namespace keel::storage
