#include "server/store/handlers/kv_handlers.h"

#include <algorithm>
#include <utility>

#include "server/store/apply/request_check.h"
#include "server/store/apply/txn_evaluator.h"
#include "server/store/metrics.h"
#include "server/store/read/budgeted_read.h"
#include "server/store/read/large_range.h"

namespace keel::server {
namespace {

enum class ReadSize { kPoint, kMany };

// Calls attempt(share) until the reply has its memory. The caller may be a thread of Raft or of the connections, which
// must not wait for a disk: all but point reads move to a reader, and point reads too while they need the disk.
void ReadState(const ApiBase& base, const Call& call, ReadSize size, Done done, ReadAttempt attempt) {
  const Clock& clock = *base.member->clock;
  if (const absl::Time begin = clock.Now(); size == ReadSize::kPoint && base.points->MayRunHere(begin)) {
    ReadWithinBudget(base, call, std::move(attempt), std::move(done));
    return base.points->Ran(begin, clock.Now());
  }
  base.readers->Run([&base, call, done = std::move(done), attempt = std::move(attempt)]() mutable {
    EndStage(*base.member, call.timeline, RequestTimeline::Stage::kQueue);
    if (IsTooLate(base, call)) return done(ReadError(absl::DeadlineExceededError(""), call));
    ReadWithinBudget(base, call, std::move(attempt), std::move(done));
  });
}

// ReadState() once `call` may see the state: at once for a serializable read of a member that has caught up, else after
// the read gate. `attempt` keeps its own type until then, which saves an allocation that another thread would free.
template <typename Attempt>
void WhenReadable(const ApiBase& base, const Call& call, bool serializable, ReadSize size, Done done, Attempt attempt) {
  auto read = [&base, call, size, done = std::move(done), attempt = std::move(attempt)](absl::Status status) mutable {
    if (!status.ok()) return done(std::move(status));
    ReadState(base, call, size, std::move(done), std::move(attempt));
  };
  if (serializable) return AwaitCaughtUp(*base.member, call, std::move(read));
  AwaitReadable(*base.member, call, std::move(read));
}

ReadSize SizeOf(const etcdserverpb::RangeRequest& request) {
  return request.range_end().empty() ? ReadSize::kPoint : ReadSize::kMany;
}

ReadSize SizeOf(const etcdserverpb::TxnRequest& txn) {
  // Few points are a point still; the bound keeps a long list off the threads of raft.
  if (txn.compare_size() > 4) return ReadSize::kMany;
  for (const auto& compare : txn.compare()) {
    if (!compare.range_end().empty()) return ReadSize::kMany;
  }
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    if (branch->size() > 4) return ReadSize::kMany;
    for (const auto& op : *branch) {
      if (SizeOf(op.request_range()) == ReadSize::kMany) return ReadSize::kMany;
    }
  }
  return ReadSize::kPoint;
}

absl::Status CheckStreamable(const etcdserverpb::RangeRequest& request) {
  const bool usual_order = request.sort_order() == etcdserverpb::RangeRequest::NONE ||
                           (request.sort_order() == etcdserverpb::RangeRequest::ASCEND &&
                            request.sort_target() == etcdserverpb::RangeRequest::KEY);
  if (!usual_order) return absl::UnimplementedError("RangeStream does not support custom sort orders");
  if (request.min_mod_revision() != 0 || request.max_mod_revision() != 0 || request.min_create_revision() != 0 ||
      request.max_create_revision() != 0) {
    return absl::UnimplementedError("RangeStream does not support revision filters");
  }
  return absl::OkStatus();
}

}  // namespace

void KvHandlers::Range(const Call& call, const etcdserverpb::RangeRequest& request, WireReply* reply, Done done) const {
  if (auto status = CheckRange(request); !status.ok()) return done(std::move(status));
  const Member* member = base_->member;
  const bool in_parts = MaySendInParts(call, request);
  if (in_parts) {
    // A read that succeeds without even a header has outgrown its share.
    done = [base = base_, call, &request, reply, done = std::move(done)](absl::Status status) mutable {
      if (!status.ok() || reply->size() > 0) return done(std::move(status));
      ReadLargeRange(base, call, request, reply, std::move(done));
    };
  }
  WhenReadable(*base_, call, request.serializable(), SizeOf(request), std::move(done),
               [member, &request, reply, in_parts](const std::shared_ptr<ReplyShare>& share) -> absl::Status {
                 const storage::ReadView view = member->store->View();
                 etcdserverpb::ResponseHeader header;
                 member->FillHeader(view.revision().value(), &header);
                 *reply = WireReply(share);
                 reply->PutHeader(header);
                 const auto totals = view.ReadRange(request, reply);
                 if (!totals.ok() || totals->stopped) {
                   *reply = WireReply();
                   if (in_parts && share->refusal() == ReplyShare::Refusal::kTooLarge) share->Reset();
                   return totals.status();
                 }
                 reply->PutTotals(totals->more, totals->count);
                 return absl::OkStatus();
               });
}

absl::StatusOr<std::shared_ptr<RangePager>> KvHandlers::RangeStream(const Call& call,
                                                                    const etcdserverpb::RangeRequest& request) const {
  if (auto status = CheckRange(request); !status.ok()) return status;
  if (auto status = CheckStreamable(request); !status.ok()) return status;
  RangePager::Options options;
  options.piece_bytes = std::min(base_->member->limits.request_bytes_max, base_->replies->options().request_bytes);
  return std::make_shared<RangePager>(base_, options, call, request);
}

void KvHandlers::Put(const Call& call, const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response,
                     Done done) const {
  if (auto status = base_->admission->AdmitBytes(QuotaCost(request)); !status.ok()) {
    return base_->admission->RefuseBytes(std::move(status), std::move(done));
  }
  if (auto status = CheckPut(request); !status.ok()) return done(std::move(status));
  command::Command command;
  *command.mutable_put() = request;
  Propose(*base_->member, call, std::move(command), response, std::move(done));
}

void KvHandlers::DeleteRange(const Call& call, const etcdserverpb::DeleteRangeRequest& request,
                             etcdserverpb::DeleteRangeResponse* response, Done done) const {
  if (auto status = CheckDeleteRange(request); !status.ok()) return done(std::move(status));
  command::Command command;
  *command.mutable_delete_range() = request;
  Propose(*base_->member, call, std::move(command), response, std::move(done));
}

void KvHandlers::Txn(const Call& call, const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response,
                     Done done, std::shared_ptr<ReplyShare>* held) const {
  if (auto status = base_->admission->AdmitBytes(QuotaCost(request)); !status.ok()) {
    return base_->admission->RefuseBytes(std::move(status), std::move(done));
  }
  if (auto status = CheckTxn(request, base_->member->limits.txn_ops_max); !status.ok()) return done(std::move(status));
  if (!IsReadOnly(request)) {
    command::Command command;
    *command.mutable_txn() = request;
    return Propose(*base_->member, call, std::move(command), response, std::move(done));
  }
  const Member* member = base_->member;
  const absl::Time asked = member->clock->Now();
  WhenReadable(*base_, call, IsSerializable(request), SizeOf(request), std::move(done),
               [member, asked, &request, response, held](const std::shared_ptr<ReplyShare>& share) -> absl::Status {
                 const storage::ReadView view = member->store->View();
                 const BudgetedReader reader(&view, share.get());
                 const absl::Status status = EvaluateReadOnly(request, reader, response);
                 // Else it has yet to find its memory.
                 if (member->metrics != nullptr && share->refusal() != ReplyShare::Refusal::kNotNow) {
                   member->metrics->TxnRead(response->responses_size(), status.ok(), member->clock->Now() - asked);
                 }
                 if (!status.ok()) {
                   response->Clear();
                   return status;
                 }
                 member->FillHeader(view.revision().value(), response->mutable_header());
                 if (held != nullptr) *held = share;
                 return absl::OkStatus();
               });
}

void KvHandlers::Compact(const Call& call, const etcdserverpb::CompactionRequest& request,
                         etcdserverpb::CompactionResponse* response, Done done) const {
  command::Command command;
  *command.mutable_compaction() = request;
  if (!request.physical()) {
    return Propose(*base_->member, call, std::move(command), response, std::move(done));
  }
  // The answer waits for the space to be free, also when the revision had been compacted before: that compaction may
  // still be running.
  const storage::Revision revision{request.revision()};
  auto compacted = [base = base_, call, revision, done = std::move(done)](absl::Status status) mutable {
    const storage::StateStore* store = base->member->store;
    const storage::Revision target = store->compact_revision();
    const bool was_compacted = absl::IsOutOfRange(status) && revision <= target;
    if (!status.ok() && !was_compacted) return done(std::move(status));
    base->monitor->Poll(
        call, [store, target] { return store->compacted_physically() >= target; },
        [base, timeline = call.timeline, status = std::move(status),
         done = std::move(done)](absl::Status waited) mutable {
          EndStage(*base->member, timeline, RequestTimeline::Stage::kCompaction);
          done(waited.ok() ? std::move(status) : std::move(waited));
        });
  };
  Propose(*base_->member, call, std::move(command), response, std::move(compacted));
}

}  // namespace keel::server
