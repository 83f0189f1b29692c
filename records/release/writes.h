#pragma once

// Turns a proposal into the transactions that carry it out and record it.

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "records/release/proposal.h"

namespace keel::release {

struct WriteOptions {
  std::string author = {};
  std::string message = {};
  absl::Time time = absl::UnixEpoch();
  size_t request_bytes_max = kRequestBytesDefault;  // The members' --max-request-bytes.
};

struct Writes {
  // The last transaction makes the whole change. Any before it only save copies for the history. Each fails if the
  // configuration has changed since it was read. There is none if nothing would change.
  std::vector<records::Txn> txns;
  int64_t number = 0;  // The release that is made, staged or promoted, or 0.
};

// Returns kResourceExhausted if the changes exceed one request, and kFailedPrecondition if a changed key has a lease.
// Does no I/O.
absl::StatusOr<Writes> PlanWrites(const StoredConfig& stored, const Proposal& proposal, const WriteOptions& options);
// Returns the transaction that stores the rollout's next state, or removes its record. `stage` may be null.
records::Txn PlanRolloutStep(const StoredConfig& stored, const std::optional<Rollout>& rollout, const Stage* stage);
// Returns a transaction of `ops` that fails if the configuration has changed since it was read.
records::Txn IfUnchanged(const StoredConfig& stored, std::vector<records::Op> ops);
// Returns the revision of the change. Returns kAborted if somebody else was faster, and kUnknown if the outcome is.
absl::StatusOr<int64_t> Write(const Commit& commit, const StoredConfig& stored, const Writes& writes);

}  // namespace keel::release
