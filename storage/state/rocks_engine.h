#pragma once

// The engine on RocksDB: its options, its two column families (`hist`, and the default one as `meta`), and its errors
// as absl::Status. There is no write-ahead log; atomic flush makes a crash come back to exactly some earlier batch of
// writes (facebook/rocksdb, atomic flush without WAL).

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rocksdb/status.h"
#include "storage/disk.h"
#include "storage/state/engine.h"
#include "storage/state/state_store.h"

namespace keel::storage {

// kNotFound for NotFound; kDataLoss for corruption; kResourceExhausted for a full disk; kFailedPrecondition when
// another process holds it; kInternal else. `what` says what was being done.
absl::Status FromRocks(const rocksdb::Status& status, std::string_view what);

// Creates the database when missing. `disk`, which outlives it, says how much room there is, and makes some; the files
// are the machine's own.
absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const std::string& dir, const StateOptions& options,
                                                        std::shared_ptr<FlushSignal> signal, Disk* disk);

// The database in `dir`, which nobody changes meanwhile, such as a checkpoint. Changes nothing there, and keeps few of
// its files open.
absl::StatusOr<std::unique_ptr<const Engine>> OpenRocksEngineForReading(const std::string& dir);

// An entry of the database in `dir`, as its files have it; nullopt: there is none. Changes nothing there.
absl::StatusOr<std::optional<std::string>> ReadRocksMeta(const std::string& dir, std::string_view key);

// The point that a checkpoint's files stand for; changes nothing there.
absl::StatusOr<StatePoint> ReadRocksPoint(const std::string& dir);

}  // namespace keel::storage
