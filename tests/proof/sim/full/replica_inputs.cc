// What reaches a replica from the others.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/store/lease/renewal_memory.h"
#include "tests/proof/sim/full/replica_parts.h"

namespace keel::sim {

void Replica::Wire::Serve(int from, Frame frame, uint64_t call, std::string_view packed) {
  const uint64_t founding_id = Unpack(&packed).second;
  const std::string body(packed);
  const absl::Time deadline = replica_.clock_->Now() + replica_.request_timeout();
  const uint64_t life = replica_.life_;
  const auto answer = [&replica = replica_, life, from, call](const absl::Status& status, const std::string& bytes) {
    if (replica.life_ != life) return;
    replica.host_.send(from, Pack(Frame::kAnswer, call, static_cast<char>(status.code()) + bytes));
  };
  if (frame == Frame::kFounding) {
    return replica_.AnswerFounding(Parsed<founding::Request>(body), [answer](const founding::Response& response) {
      answer(absl::OkStatus(), response.SerializeAsString());
    });
  }
  if (const absl::Status met = replica_.parts_->identity->CheckCall(kClusterId, founding_id); !met.ok()) {
    return answer(met, "");
  }
  if (frame == Frame::kRecord || frame == Frame::kRecall) {
    if (replica_.is_released_version()) return answer(absl::UnimplementedError(""), "");
    server::RenewalRecorder& memory = *replica_.parts_->leases->renewal_memory();
    if (frame == Frame::kRecord) return answer(memory.Record(Parsed<peer::RecordRenewalsRequest>(body)), "");
    const auto recalled = memory.Recall(Parsed<peer::RecallRenewalsRequest>(body));
    return answer(recalled.status(), recalled.ok() ? recalled->SerializeAsString() : "");
  }
  if (frame == Frame::kRenew) {
    peer::RenewRequest request;
    if (!request.ParseFromString(body)) throw Violation{"messages-accepted", "a renewal does not parse"};
    std::vector<storage::LeaseId> ids;
    for (const int64_t id : request.lease_ids()) ids.emplace_back(id);
    replica_.parts_->leases->RenewAsLeader(std::move(ids), deadline,
                                           [answer](absl::StatusOr<std::vector<int64_t>> ttls) {
                                             peer::RenewResponse response;
                                             if (ttls.ok()) {
                                               for (const int64_t ttl : *ttls) response.add_ttls(ttl);
                                             }
                                             answer(ttls.status(), response.SerializeAsString());
                                           });
  } else {
    peer::TimeToLiveRequest request;
    if (!request.ParseFromString(body)) throw Violation{"messages-accepted", "a look-up does not parse"};
    replica_.parts_->leases->TimeToLiveAsLeader(storage::LeaseId(request.lease_id()), deadline,
                                                [answer](absl::StatusOr<server::LeaseTimeToLive> ttl) {
                                                  peer::TimeToLiveResponse response;
                                                  if (ttl.ok()) {
                                                    response.set_ttl(ttl->ttl);
                                                    response.set_granted_ttl(ttl->granted_ttl);
                                                  }
                                                  answer(ttl.status(), response.SerializeAsString());
                                                });
  }
}

void Replica::Deliver(int from, const std::string& bytes) {
  if (is_paused()) {
    return After(paused_until_ - world_.now(), [this, from, bytes] { Deliver(from, bytes); });
  }
  std::string_view body = bytes;
  const auto [frame, number] = Wire::Unpack(&body);
  if (frame == Frame::kOnce) {
    if (once_seen_.emplace(from, number).second) Deliver(from, std::string(body));
    return;
  }
  if (frame == Frame::kRaft || frame == Frame::kHello) {
    if (!Accepts(from, number) || frame == Frame::kHello) return;
    raftpb::Message pb;
    const bool parsed = pb.ParseFromArray(body.data(), static_cast<int>(body.size()));
    absl::StatusOr<raft::Message> message = raft::DecodeMessage(std::move(pb));
    if (!parsed || !message.ok()) throw Violation{"messages-accepted", "a message does not decode"};
    CheckPromises(streams_[number], *message);
    parts_->identity->NotePromise(streams_[number].hello.process(), *message);
    return raft().DeliverOne(*std::move(message));
  }
  if (frame == Frame::kRefusal) {
    OnStreamRefused(from, number, static_cast<raftpb::PeerAck::Refusal>(body.at(0)), std::string(body.substr(1)));
  } else if (frame == Frame::kAnswer) {
    parts_->wire->OnAnswer(number, static_cast<absl::StatusCode>(body.at(0)), std::string(body.substr(1)));
  } else {
    parts_->wire->Serve(from, frame, number, body);
  }
}

void Replica::DeliverSnapshot(int from, SnapshotInFlight snapshot, std::shared_ptr<TransferReport> report) {
  if (!Accepts(from, snapshot.stream)) return report->Tell(absl::FailedPreconditionError("refused"));
  const raft::SnapshotMeta meta = snapshot.meta;
  const std::string path = parts_->applier->IncomingSnapshotDir(meta);
  if (medium_->Exists(path)) return report->Tell(absl::UnavailableError("another one is arriving"));
  if (const absl::Status copied = snapshot.medium->CopyTo(snapshot.path, path, medium_.get()); !copied.ok()) {
    return report->Tell(copied);
  }
  parts_->incoming.insert(path);
  raft().OfferSnapshot(
      raft::MemberId(static_cast<uint64_t>(from)), snapshot.term, meta, [this, meta, path, report](bool news) {
        if (news) {
          raft().WaitApplied(meta.last.index, absl::InfiniteFuture(),
                             [report](absl::Status status, raft::Index) { report->Tell(std::move(status)); });
          return;
        }
        parts_->incoming.erase(path);
        (void)medium_->Remove(path);
        const bool has_it = raft().commit() >= meta.last.index;
        report->Tell(has_it ? absl::OkStatus() : absl::UnavailableError("not taken"));
      });
}

}  // namespace keel::sim
