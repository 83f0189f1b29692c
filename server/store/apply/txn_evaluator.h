#pragma once

// Decides and executes transactions. Pure over the reader or batch it is given (docs/protocol.md, "Txn").

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "proto/etcdserver_kv.pb.h"
#include "server/store/apply/apply_observer.h"
#include "storage/state/apply_batch.h"
#include "storage/state/read_view.h"

namespace keel::server {

// True when every operation of both branches is a range and nothing is nested: it needs no log entry.
bool IsReadOnly(const etcdserverpb::TxnRequest& txn);
// True when it is read-only and every range is serializable (vacuously when there are none).
bool IsSerializable(const etcdserverpb::TxnRequest& txn);

// Returns whether the compare holds for a range without keys.
bool HoldsWithoutKeys(const etcdserverpb::Compare& compare);

// Evaluates a read-only txn on one view. Fills everything but the header's ids; header.revision is the view's.
absl::Status EvaluateReadOnly(const etcdserverpb::TxnRequest& txn, const storage::KeyspaceReader& view,
                              etcdserverpb::TxnResponse* response);

// What the pairs in answers to writes may take, one after the other. What does not fit is left out, and the answer with
// it; the write is carried out like on every other member.
struct AnswerRoom {
  size_t bytes = SIZE_MAX;
  bool exceeded = false;
  const storage::HiddenPrefixes* hidden = &storage::HiddenPrefixes::None();  // Ranges leave these out.
};

// As ApplyBatch::CheckLimits, of a put that is not part of a transaction.
absl::Status CheckLimits(const etcdserverpb::PutRequest& request, const storage::ApplyBatch& batch);

// Inside the batch's current entry. `response` may be null. Errors as ApplyBatch::Put.
absl::Status ExecutePut(const etcdserverpb::PutRequest& request, storage::ApplyBatch* batch,
                        etcdserverpb::PutResponse* response, AnswerRoom* room);
// Likewise. An error means that this member must stop.
absl::Status ExecuteDeleteRange(const etcdserverpb::DeleteRangeRequest& request, storage::ApplyBatch* batch,
                                etcdserverpb::DeleteRangeResponse* response, AnswerRoom* room);

// Executes a txn inside the batch's current entry. Compares see the state before it; the branch taken is checked before
// anything is written, so an error leaves no trace. kNotFound, kInvalidArgument, kOutOfRange and OverLimitError() are
// answers; any other error (kInternal: the keyspace cannot be read) means that this member must stop. `response` and
// `counts` may be null; what was executed is added to the latter.
absl::Status ExecuteTxn(const etcdserverpb::TxnRequest& txn, storage::ApplyBatch* batch,
                        etcdserverpb::TxnResponse* response, AnswerRoom* room, OperationCounts* counts = nullptr);

}  // namespace keel::server
