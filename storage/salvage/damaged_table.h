#pragma once

// Lets RocksDB read the sound blocks of damaged tables. Its iterators stop at a wrong checksum, but pass over an empty
// block, so a file system shows each damaged block as an empty one. The files stay as they are.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "rocksdb/env.h"

namespace keel::storage {

// The unreadable entries of a table lie between these two readable ones. An absent key stands for an end of the table.
struct TableGap {
  std::optional<std::string> after_key = {};
  std::string after_value = {};
  std::optional<std::string> before_key = {};
  bool is_at_end = false;
};

struct ProbedTable {
  std::string family;
  std::vector<TableGap> gaps;
};

// One object serves the tables of one database, which it tells apart by their names.
class TableProber {
 public:
  TableProber();

  // Reads the whole table, and hides its damaged blocks from env(). Returns kDataLoss if no block can be read, as when
  // the file is cut or its index is damaged.
  absl::StatusOr<ProbedTable> Probe(const std::string& path);
  rocksdb::Env* env() const { return env_.get(); }

 private:
  class Files;

  const std::shared_ptr<Files> files_;
  const std::unique_ptr<rocksdb::Env> env_;
};

}  // namespace keel::storage
