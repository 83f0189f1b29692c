#include "server/recipes/objects/change_writer.h"

#include "base/status_macros.h"

namespace keel::server::objects {

absl::Status ChangeWriter::Add(api::ObjectChange change) {
  constexpr size_t kBatchBytes = 512 << 10;
  bytes_ += change.ByteSizeLong() + change.object().key().size() + change.replaced_bytes();
  std::vector<api::ObjectChange>& batch = change.is_whole() ? whole_ : plain_;
  batch.push_back(std::move(change));
  return std::ssize(batch) < kObjectsPerRequestMax && bytes_ < kBatchBytes ? absl::OkStatus() : Flush();
}

absl::Status ChangeWriter::Flush() {
  bytes_ = 0;
  KEEL_RETURN_IF_ERROR(WriteInHalves(std::exchange(plain_, {})));
  return WriteInHalves(std::exchange(whole_, {}));
}

absl::StatusOr<bool> ChangeWriter::Attempt(Batch changes) {
  if (changes.front().is_whole()) {
    api::ObjectWriteRequest request;
    for (const api::ObjectChange& change : changes) *request.add_changes() = change;
    return write_(request);
  }
  records::Txn txn;
  for (const api::ObjectChange& change : changes) {
    const api::Object& object = change.object();
    if (change.seen_revision() != kAnyRevision)
      txn.conditions.push_back(records::Condition::ModifiedAt(object.key(), change.seen_revision()));
    txn.ops.push_back(change.deletes() ? records::Op::Delete(object.key())
                                       : records::Op::Put(object.key(), object.value(), object.lease()));
  }
  KEEL_ASSIGN_OR_RETURN(const records::TxnResult result, keys_.Commit(txn));
  return result.succeeded;
}

absl::Status ChangeWriter::WriteInHalves(Batch changes) {
  if (changes.empty()) return absl::OkStatus();
  const absl::StatusOr<bool> succeeded = Attempt(changes);
  if (succeeded.value_or(false)) {
    written_ += std::ssize(changes);
    return absl::OkStatus();
  }
  const absl::Status& status = succeeded.status();
  const bool conflicts = status.ok() || absl::IsNotFound(status);
  const bool may_be_too_large = absl::IsInvalidArgument(status) || absl::IsResourceExhausted(status);
  if (changes.size() > 1 && (conflicts || may_be_too_large)) {
    KEEL_RETURN_IF_ERROR(WriteInHalves(changes.first(changes.size() / 2)));
    return WriteInHalves(changes.subspan(changes.size() / 2));
  }
  failed_ = changes.front().object();
  if (!conflicts) return status;
  // The comparison also fails if an attempt whose answer was lost has made the change.
  KEEL_ASSIGN_OR_RETURN(const bool is_made, IsInEffect(changes.front()));
  ++(is_made ? written_ : conflicts_);
  if (!is_made) on_conflict_(failed_, !status.ok());
  return absl::OkStatus();
}

absl::StatusOr<bool> ChangeWriter::IsInEffect(const api::ObjectChange& change) {
  const api::Object& wanted = change.object();
  api::ObjectListRequest request;
  request.add_keys(wanted.key());
  KEEL_ASSIGN_OR_RETURN(const api::ObjectListResponse found, list_(request));
  if (found.objects().empty()) return change.deletes();
  const api::Object& now = found.objects(0);
  return !change.deletes() && now.value() == wanted.value() && now.lease() == wanted.lease() &&
         now.details() == wanted.details();
}

}  // namespace keel::server::objects
