#pragma once

// Opens chosen tables of a database, also if its manifest is lost or names tables that are. RocksDB only ever sees a
// scratch directory with links, so it cannot change the files.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "rocksdb/db.h"
#include "storage/state/engine.h"

namespace keel::storage {

inline constexpr char kHistoryFamily[] = "hist";

struct ListedTable {
  std::string name;
  // Only a manifest gives the other fields.
  std::string family = {};
  uint64_t bytes = 0;
  std::string first_key = {};
  std::string last_key = {};
  int level = -1;
};

// Makes the directory `links`, with a link to each file in `database`.
absl::Status LinkFiles(const std::string& database, const std::string& links);

// Returns the tables that the manifest in `links` names, whether or not they exist. kDataLoss: it is lost or damaged.
absl::StatusOr<std::vector<ListedTable>> ListTables(const std::string& links);

// The tables of one column family, read as that family would be: the latest entry of each key counts, also a deletion.
class TableSet {
 public:
  // Makes the directory `scratch`. `env` must outlive the result.
  static absl::StatusOr<TableSet> Open(const std::vector<std::string>& paths, const std::string& scratch,
                                       rocksdb::Env* env);

  std::unique_ptr<EngineIterator> NewIterator() const;

 private:
  std::unique_ptr<rocksdb::DB> db_;
};

}  // namespace keel::storage
