#pragma once

// A state as the buckets and pairs of etcd's database. README.md lists them.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/export/bbolt_encoder.h"
#include "storage/state/engine.h"
#include "storage/state/record_cursor.h"

namespace keel::storage {

// One pass over a state, in steps. The same state gives the same pairs every time. Owned by one thread.
class EtcdBuckets {
 public:
  // Both outlive it; nobody writes to `state` meanwhile.
  EtcdBuckets(const Engine* state, BboltEncoder* encoder) : state_(*state), encoder_(*encoder) {}

  // Adds pairs of about `bytes` to the encoder. True: more to do. No calls after false or an error. kDataLoss: the
  // state is damaged.
  absl::StatusOr<bool> Step(size_t bytes);

 private:
  absl::Status AddSettings();
  // Adds the next lease, role or user, or begins the next of their buckets.
  absl::Status AddListed();
  absl::Status AddRecord(const RecordCursor& at);
  absl::Status EndHistory();
  void Add(std::string_view key, std::string_view value);

  const Engine& state_;
  BboltEncoder& encoder_;
  uint64_t added_bytes_ = 0;
  StatePoint point_;
  std::unique_ptr<EngineIterator> meta_;  // Null before the first step.
  size_t lists_begun_ = 0;
  std::optional<RecordCursor> history_;  // Set after the last list.
  Revision last_revision_{1};            // Of the records so far.
};

}  // namespace keel::storage
