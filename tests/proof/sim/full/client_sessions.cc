// Clients use Consul's sessions and locks.

#include "server/layers/discovery/model/family.h"
#include "tests/proof/sim/full/client_call.h"

namespace keel::sim {

void Client::DoSessionCall() {
  consulpb::Request request;
  if (session_.empty() || random_.Chance(0.1)) {
    consulpb::Session& session = *request.mutable_create_session();
    session.set_id(session_ = FreshValue());
    session.set_lease_seconds(static_cast<uint32_t>(random_.Between(2, 8)));
    session.set_lock_delay_nanos(random_.Below(4) * 700'000'000);
    session.set_deletes_keys(random_.Chance(0.5));
  } else if (random_.Chance(0.05)) {
    request.mutable_end_session()->set_id(session_);
  } else {
    consulpb::Operation& op = *request.mutable_txn()->add_operations();
    op.set_verb(random_.Chance(0.7) ? consulpb::Operation::LOCK : consulpb::Operation::UNLOCK);
    op.set_key(RandomKey());
    op.set_value(FreshValue());
    op.set_session(session_);
  }
  Call<consulpb::Request, server::FamilyReply>(
      std::move(request),
      [](Replica& replica, const server::Caller& call, auto& op, server::Done done) {
        replica.front().Execute(
            call, server::consul::ToFamilyRequest(op.request),
            [&op, done = std::move(done)](const absl::StatusOr<server::FamilyReply>& reply) mutable {
              op.response = reply.value_or(server::FamilyReply());
              done(reply.status());
            });
      },
      std::bind_front(&Client::CheckSessionCall, this));
}

void Client::CheckSessionCall(const Op<consulpb::Request, server::FamilyReply>& op, const absl::Status& status) {
  if (!status.ok() && (op.begun.request_id == 0 || IsOpen(status))) return;
  consulpb::TxnReply reply;
  const Model::Outcome* const outcome = oracle_.OutcomeOf(op.begun.request_id);
  const bool is_known = status.ok() && outcome != nullptr && reply.ParseFromString(op.response.bytes);
  const std::string answer = reply.failures().empty() ? "" : reply.failures(0).text();
  Invariant(&shared_.ledger, "session-answer-matches")
      .Require(is_known && outcome->revision == op.response.revision && answer.empty() == outcome->response.empty() &&
                   answer.find(outcome->response) != std::string::npos,
               [&] {
                 return absl::StrCat(op.request.ShortDebugString(), " was answered with ", status.ToString(), " ",
                                     reply.ShortDebugString());
               });
  Mark(&shared_.ledger, "lock-refused-during-its-delay").Reached(answer.ends_with("lock delay"));
  Learn(op.response.revision);
  // The client then renews and revokes the session's lease like any other, and holds the cluster to its time.
  const auto session = oracle_.model().sessions().find(op.request.create_session().id());
  if (session == oracle_.model().sessions().end()) return;
  leases_.push_back({.id = session->second.lease, .ttl = op.request.create_session().lease_seconds()});
  if (leases_.size() > 4) leases_.erase(leases_.begin());
}

}  // namespace keel::sim
