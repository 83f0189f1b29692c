#pragma once

// Describes transactions as plain values, so that the same rules run in a client and in a member.

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::records {

struct Pair {
  std::string key = {};
  std::string value = {};
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  int64_t lease = 0;
};

// Compares the mod revision of a key, which is zero if the key is absent.
struct Condition {
  enum class Relation { kEqual, kGreater, kLess };  // The order is that of etcd's protocol.

  static Condition Exists(std::string key) { return {std::move(key), Relation::kGreater, 0}; }
  static Condition ModifiedAt(std::string key, int64_t revision) {
    return {std::move(key), Relation::kEqual, revision};
  }
  static Condition NotPutAfter(std::string key, int64_t revision) {
    return {std::move(key), Relation::kLess, revision + 1};
  }
  static Condition NonePutAfter(std::string prefix, int64_t revision) {
    return {std::move(prefix), Relation::kLess, revision + 1, true};
  }

  std::string key;
  Relation relation = Relation::kEqual;
  int64_t revision = 0;
  bool is_prefix = false;
};

struct Op {
  enum class Kind { kGet, kPut, kDelete, kGroup };

  static Op Get(std::string key) { return {.key = std::move(key)}; }
  static Op GetPrefix(std::string prefix, int64_t revision = 0) {
    return {.key = std::move(prefix), .is_prefix = true, .revision = revision};
  }
  static Op Put(std::string key, std::string value, int64_t lease = 0) {
    return {.kind = Kind::kPut, .key = std::move(key), .value = std::move(value), .lease = lease};
  }
  static Op Delete(std::string key) { return {.kind = Kind::kDelete, .key = std::move(key)}; }
  static Op DeletePrefix(std::string prefix) {
    return {.kind = Kind::kDelete, .key = std::move(prefix), .is_prefix = true};
  }

  Kind kind = Kind::kGet;
  std::string key = {};
  bool is_prefix = false;
  int64_t revision = 0;  // Zero reads the present.
  std::string value = {};
  int64_t lease = 0;
  std::vector<Op> group = {};  // These become a nested transaction.
};

struct Txn {
  std::vector<Condition> conditions = {};
  std::vector<Op> ops = {};  // They run if all conditions hold.
};

struct TxnResult {
  int64_t revision = 0;
  bool succeeded = false;
  std::vector<std::vector<Pair>> reads = {};  // It has an entry for each operation that ran.
};

// Executes a transaction with the user's rights, and blocks until it has ended. It is this module's only I/O. A put on
// a lease that has ended gives kNotFound.
using Commit = std::function<absl::StatusOr<TxnResult>(const Txn&)>;

}  // namespace keel::records
