#include <algorithm>
#include <utility>

#include "server/store/apply/request_check.h"
#include "server/store/apply/txn_evaluator.h"
#include "server/store/handlers.h"
#include "server/store/handlers/wide_writes.h"
#include "server/store/metrics.h"
#include "server/store/read/budgeted_read.h"
#include "server/store/read/large_range.h"
#include "server/store/read/range_pager.h"
#include "server/store/read/reply_budget.h"
#include "server/store/read/wire_reply.h"
#include "server/store/store_parts.h"

namespace keel::server {
namespace {

enum class ReadSize { kPoint, kMany };

// Calls attempt(share) until the reply has its memory. The caller may be a thread of Raft or of the connections, which
// must not wait for a disk: all but point reads move to a reader, and point reads too while they need the disk.
void ReadState(const StoreParts& parts, const Caller& caller, ReadSize size, Done done, ReadAttempt attempt) {
  const Clock& clock = *parts.member->clock;
  if (const absl::Time begin = clock.Now(); size == ReadSize::kPoint && parts.points->MayRunHere(begin)) {
    ReadWithinBudget(parts, caller, std::move(attempt), std::move(done));
    return parts.points->Ran(begin, clock.Now());
  }
  RunQueue* const queue = caller.is_renewal ? parts.renewals : parts.readers;
  queue->Run([&parts, caller, done = std::move(done), attempt = std::move(attempt)]() mutable {
    EndStage(*parts.member, caller.timeline, RequestTimeline::Stage::kQueue);
    if (IsTooLate(parts, caller)) return done(ReadError(absl::DeadlineExceededError(""), caller));
    ReadWithinBudget(parts, caller, std::move(attempt), std::move(done));
  });
}

// ReadState() once `caller` may see the state: at once for a serializable read of a member that has caught up, else
// after the read gate. `attempt` keeps its own type until then, which saves an allocation that another thread would
// free.
template <typename Attempt>
void WhenReadable(const StoreParts& parts, const Caller& caller, bool serializable, ReadSize size, Done done,
                  Attempt attempt) {
  auto read = [&parts, caller, size, done = std::move(done),
               attempt = std::move(attempt)](absl::Status status) mutable {
    if (!status.ok()) return done(std::move(status));
    ReadState(parts, caller, size, std::move(done), std::move(attempt));
  };
  if (serializable) return AwaitCaughtUp(*parts.member, caller, std::move(read));
  AwaitReadable(*parts.member, caller, std::move(read));
}

// A renewal does not wait for long while other clients' writes are applied. It then finds its lease in the state that
// this member has, and the leader judges that lease. Only the current state can fail the read.
template <typename Attempt>
void ReadToRenew(const StoreParts& parts, const Caller& caller, Done done, Attempt attempt) {
  constexpr absl::Duration kPatience = absl::Milliseconds(100);
  auto read = [&parts, caller, done = std::move(done), attempt](const absl::Status& current) mutable {
    Done judge = [&parts, caller, is_current = current.ok(), done = std::move(done), attempt](absl::Status status) mutable {
      if (is_current || status.ok()) return done(std::move(status));
      WhenReadable(parts, caller, /*serializable=*/false, ReadSize::kMany, std::move(done), std::move(attempt));
    };
    ReadState(parts, caller, ReadSize::kMany, std::move(judge), std::move(attempt));
  };
  parts.member->AwaitCurrent(parts.member->clock->Now() + kPatience, std::move(read));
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

void ProposeTxn(const StoreParts& parts, const Caller& caller, const etcdserverpb::TxnRequest& request,
                etcdserverpb::TxnResponse* response, Done done) {
  command::Command command;
  *command.mutable_txn() = request;
  command.set_internal(caller.is_internal);
  const Member& member = *parts.member;
  const WideSplit split = SplitWideWrites(member, command.mutable_txn());
  if (split.has_deletes || split.is_guarded) {
    done = [&parts, caller, &request, response, split, done = std::move(done)](absl::Status status) mutable {
      if (!status.ok()) return done(std::move(status));
      if (split.is_guarded && !response->succeeded()) {
        if (IsTooLate(parts, caller)) return done(ReadError(absl::DeadlineExceededError(""), caller));
        parts.readers->Run([&parts, caller, &request, response, done = std::move(done)]() mutable {
          ProposeTxn(parts, caller, request, response, std::move(done));
        });
        return;
      }
      if (split.is_guarded) RemoveGuard(response);
      JoinSplitDeletes(request, response);
      done(absl::OkStatus());
    };
  }
  Propose(member, caller, std::move(command), response, std::move(done));
}

void ProposeWideDelete(const StoreParts& parts, const Caller& caller, const etcdserverpb::DeleteRangeRequest& request,
                       etcdserverpb::DeleteRangeResponse* response, Done done) {
  const auto txn = std::make_shared<std::pair<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse>>();
  *txn->first.add_success()->mutable_request_delete_range() = request;
  auto answer = [txn, response, done = std::move(done)](absl::Status status) mutable {
    if (status.ok() && txn->second.responses_size() == 1) {
      *response = std::move(*txn->second.mutable_responses(0)->mutable_response_delete_range());
      *response->mutable_header() = txn->second.header();
    }
    done(std::move(status));
  };
  ProposeTxn(parts, caller, txn->first, &txn->second, std::move(answer));
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::RangeRequest& request, WireReply* reply,
            Done done) {
  if (auto status = CheckRange(request); !status.ok()) return done(std::move(status));
  const Member* member = parts.member;
  const bool in_parts = MaySendInParts(caller, request);
  if (in_parts) {
    // A read that succeeds without even a header has outgrown its share.
    done = [parts = &parts, caller, &request, reply, done = std::move(done)](absl::Status status) mutable {
      if (!status.ok() || reply->size() > 0) return done(std::move(status));
      ReadLargeRange(parts, caller, request, reply, std::move(done));
    };
  }
  WhenReadable(parts, caller, request.serializable(), SizeOf(request), std::move(done),
               [member, &request, reply, in_parts](const std::shared_ptr<ReplyShare>& share) -> absl::Status {
                 const storage::ReadView view = member->View();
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

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::RangeRequest& request,
            PieceSource* source, Done done) {
  if (auto status = CheckRange(request); !status.ok()) return done(std::move(status));
  if (auto status = CheckStreamable(request); !status.ok()) return done(std::move(status));
  // Pieces are cut in the order of the keys. A range in another order is one piece, and may take what a reply may.
  if (request.sort_target() != etcdserverpb::RangeRequest::KEY) {
    source->next = [&parts, caller, &request](PieceSource::PieceDone take) {
      const auto reply = std::make_shared<WireReply>();
      Handle(parts, caller, request, reply.get(), [reply, take = std::move(take)](absl::Status status) mutable {
        if (!status.ok()) return take(std::move(status));
        reply->WrapInPiece();
        take(PieceSource::Piece{.message = std::move(*reply).ToPayload(), .last = true});
      });
    };
    return done(absl::OkStatus());
  }
  RangePager::Options options;
  options.piece_bytes = std::min(parts.member->limits.request_bytes_max, parts.replies->options().request_bytes);
  source->next = [pager = std::make_shared<RangePager>(&parts, options, caller, request)](PieceSource::PieceDone take) {
    pager->Next([take = std::move(take)](absl::StatusOr<RangePager::Piece> piece) mutable {
      if (!piece.ok()) return take(std::move(piece).status());
      take(PieceSource::Piece{.message = std::move(piece->reply).ToPayload(), .last = piece->last});
    });
  };
  done(absl::OkStatus());
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::PutRequest& request,
            etcdserverpb::PutResponse* response, Done done) {
  if (auto status = parts.admission->AdmitBytes(QuotaCost(request)); !status.ok()) {
    return parts.admission->RefuseBytes(std::move(status), std::move(done));
  }
  if (auto status = CheckPut(request); !status.ok()) return done(std::move(status));
  command::Command command;
  *command.mutable_put() = request;
  Propose(*parts.member, caller, std::move(command), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::DeleteRangeRequest& request,
            etcdserverpb::DeleteRangeResponse* response, Done done) {
  if (auto status = CheckDeleteRange(request); !status.ok()) return done(std::move(status));
  if (parts.member->families->private_prefixes().HidesPartOf(storage::IntervalOf(request.key(), request.range_end()))) {
    return ProposeWideDelete(parts, caller, request, response, std::move(done));
  }
  command::Command command;
  *command.mutable_delete_range() = request;
  Propose(*parts.member, caller, std::move(command), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::TxnRequest& request, TxnReply* reply,
            Done done) {
  etcdserverpb::TxnResponse* const response = &reply->response;
  if (auto status = parts.admission->AdmitBytes(QuotaCost(request)); !status.ok()) {
    return parts.admission->RefuseBytes(std::move(status), std::move(done));
  }
  if (auto status = CheckTxn(request, parts.member->limits.txn_ops_max); !status.ok()) return done(std::move(status));
  if (!IsReadOnly(request)) return ProposeTxn(parts, caller, request, response, std::move(done));
  const Member* member = parts.member;
  const absl::Time asked = member->clock->Now();
  WhenReadable(parts, caller, IsSerializable(request), SizeOf(request), std::move(done),
               [member, asked, &request, response, reply](const std::shared_ptr<ReplyShare>& share) -> absl::Status {
                 const storage::ReadView view = member->View();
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
                 reply->share = share;
                 return absl::OkStatus();
               });
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::CompactionRequest& request,
            etcdserverpb::CompactionResponse* response, Done done) {
  command::Command command;
  *command.mutable_compaction() = request;
  if (!request.physical()) {
    return Propose(*parts.member, caller, std::move(command), response, std::move(done));
  }
  // The answer waits for the space to be free, also when the revision had been compacted before: that compaction may
  // still be running.
  const storage::Revision revision{request.revision()};
  auto compacted = [parts = &parts, caller, revision, done = std::move(done)](absl::Status status) mutable {
    const storage::StateStore* store = parts->member->state;
    const storage::Revision target = store->compact_revision();
    const bool was_compacted = absl::IsOutOfRange(status) && revision <= target;
    if (!status.ok() && !was_compacted) return done(std::move(status));
    parts->monitor->Poll(
        caller, [store, target] { return store->compacted_physically() >= target; },
        [parts, timeline = caller.timeline, status = std::move(status),
         done = std::move(done)](absl::Status waited) mutable {
          EndStage(*parts->member, timeline, RequestTimeline::Stage::kCompaction);
          done(waited.ok() ? std::move(status) : std::move(waited));
        });
  };
  Propose(*parts.member, caller, std::move(command), response, std::move(compacted));
}

void ReadInView(const StoreParts& parts, const Caller& caller, Consistency consistency, ViewAttempt attempt,
                Done done) {
  auto read = [&parts, attempt = std::move(attempt)](const std::shared_ptr<ReplyShare>& share) {
    return attempt(parts.member->View(), share);
  };
  const bool serializable = consistency == Consistency::kSerializable;
  if (caller.is_renewal && !serializable && parts.member->HasCaughtUp()) return ReadToRenew(parts, caller, std::move(done), std::move(read));
  WhenReadable(parts, caller, serializable, ReadSize::kMany, std::move(done), std::move(read));
}

}  // namespace keel::server
