#pragma once

// Converts a state into the buckets and pairs of etcd's database. README.md lists them.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/export/bbolt_encoder.h"
#include "storage/state/engine.h"
#include "storage/state/hidden_prefixes.h"
#include "storage/state/record_cursor.h"

namespace keel::storage {

// Converts a state in one pass, step by step. The same state always gives the same pairs. Owned by one thread.
class EtcdBuckets {
 public:
  // `state` and `encoder` must outlive this object, and nobody may write to `state` meanwhile.
  EtcdBuckets(const Engine* state, BboltEncoder* encoder, HiddenPrefixes hidden)
      : state_(*state), encoder_(*encoder), hidden_(std::move(hidden)) {}

  // Adds about `bytes` of pairs to the encoder, and returns whether more remain. It must not be called after false or
  // an error. kDataLoss means that the state is damaged.
  absl::StatusOr<bool> Step(size_t bytes);

 private:
  absl::Status AddSettings();
  // Adds the next lease, role or user. When one kind is exhausted, begins the bucket for the next kind.
  absl::Status AddListed();
  absl::Status AddRecord(const RecordCursor& at);
  absl::Status EndHistory();
  void Add(std::string_view key, std::string_view value);

  const Engine& state_;
  BboltEncoder& encoder_;
  const HiddenPrefixes hidden_;
  uint64_t added_bytes_ = 0;
  StatePoint point_;
  std::unique_ptr<EngineIterator> meta_;  // Null before the first step.
  size_t lists_begun_ = 0;
  std::optional<RecordCursor> history_;  // Set once the leases, roles and users have been added.
  Revision last_revision_{1};            // The highest revision of the records so far.
};

}  // namespace keel::storage
