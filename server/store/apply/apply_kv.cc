// The commands that change keys.

#include <utility>

#include "base/errors.h"
#include "base/status_macros.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/request_check.h"
#include "server/store/apply/txn_evaluator.h"

namespace keel::server {
namespace {

absl::Status AnswerTooLarge() {
  return errors::kAnswerLost(
      "its answer is larger than --max-reply-bytes allows; read "
      "less with a write");
}

// Puts `response`, with the revision in its header, into the result when somebody reads it.
template <typename Response>
void Answer(Response response, const storage::ApplyBatch& batch, ApplyResult* result) {
  response.mutable_header()->set_revision(batch.revision().value());
  result->response = std::move(response);
}

}  // namespace

absl::Status CommandExecutor::Put(const etcdserverpb::PutRequest& request, Step* step) {
  const int64_t cost = QuotaCost(request);
  if (step->result->status = alarms_.Gate(cost); !step->result->status.ok()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(CheckLimits(request, *step->batch));
  etcdserverpb::PutResponse response;
  KEEL_RETURN_IF_ERROR(ExecutePut(request, step->batch, step->wants_response ? &response : nullptr, &room_));
  ++step->effects->operations.puts;
  step->effects->operations.put_bytes += request.key().size() + request.value().size();
  if (TakesOverQuota(cost)) {
    step->effects->over_quota = true;
    step->result->status = errors::kNoSpace();
  } else if (room_.exceeded) {
    step->result->status = AnswerTooLarge();
  } else if (step->wants_response) {
    Answer(std::move(response), *step->batch, step->result);
  }
  return absl::OkStatus();
}

absl::Status CommandExecutor::DeleteRange(const etcdserverpb::DeleteRangeRequest& request, Step* step) {
  if (step->result->status = alarms_.Gate(-1); !step->result->status.ok()) return absl::OkStatus();
  etcdserverpb::DeleteRangeResponse response;
  KEEL_RETURN_IF_ERROR(ExecuteDeleteRange(request, step->batch, step->wants_response ? &response : nullptr, &room_));
  ++step->effects->operations.deletes;
  if (room_.exceeded) {
    step->result->status = AnswerTooLarge();
  } else if (step->wants_response) {
    Answer(std::move(response), *step->batch, step->result);
  }
  return absl::OkStatus();
}

absl::Status CommandExecutor::Txn(const etcdserverpb::TxnRequest& request, Step* step) {
  const int64_t cost = QuotaCost(request);
  if (step->result->status = alarms_.Gate(cost); !step->result->status.ok()) return absl::OkStatus();
  etcdserverpb::TxnResponse response;
  KEEL_RETURN_IF_ERROR(
      ExecuteTxn(request, step->batch, step->wants_response ? &response : nullptr, &room_, &step->effects->operations));
  if (TakesOverQuota(cost)) {
    step->effects->over_quota = true;
    step->result->status = errors::kNoSpace();
  } else if (room_.exceeded) {
    step->result->status = AnswerTooLarge();
  }
  // With the refusal too: who has to undo the transaction must know what it did.
  if (step->wants_response && !room_.exceeded) Answer(std::move(response), *step->batch, step->result);
  return absl::OkStatus();
}

absl::Status CommandExecutor::Compact(const command::Command& command, Step* step) {
  if (step->result->status = alarms_.Gate(-1); !step->result->status.ok()) return absl::OkStatus();
  const storage::Revision revision{command.compaction().revision()};
  KEEL_RETURN_IF_ERROR(command.internal() ? step->batch->CompactAutomatically(revision)
                                          : step->batch->Compact(revision));
  if (step->wants_response) Answer(etcdserverpb::CompactionResponse(), *step->batch, step->result);
  return absl::OkStatus();
}

}  // namespace keel::server
