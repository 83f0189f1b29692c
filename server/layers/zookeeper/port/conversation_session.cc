// Opens, renews and ends the session of a conversation.

#include <algorithm>
#include "raft/mutant.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/port/conversation.h"

namespace keel::server::zookeeper {
namespace {

int32_t MillisOf(absl::Duration time) {
  return static_cast<int32_t>(
      std::min<int64_t>(absl::ToInt64Milliseconds(absl::Ceil(time, absl::Milliseconds(1))), INT32_MAX));
}

// The namespace's rate must not end sessions, so the request names its key only for the audit log.
FamilyRequest AboutSession(int64_t session, const Command& command) {
  FamilyRequest request = ToFamilyRequest(command);
  request.needs.who = Needs::Who::kAnyUser;
  request.needs.keys.push_back({Access::kWrite, request.needs.Keep(SessionKey(session))});
  return request;
}

}  // namespace

void Conversation::Greet(const Frame& frame) {
  int32_t protocol_version = 0;
  int32_t asked_millis = 0;
  std::string password;
  JuteReader in(frame.bytes);
  if (!in.Read(protocol_version, answered_zxid_, asked_millis, session_.id, password))
    return Refuse(absl::InvalidArgumentError("the first request is too short"));
  Caller caller = handle_->CallerOf("connect");
  caller.requires_leader = true;
  absl::StatusOr<std::shared_ptr<void>> admission = store_.AdmitStream(caller, CallClass::kStream, handle_);
  if (!admission.ok()) return Refuse(admission.status());
  admission_ = *std::move(admission);

  const auto& random = service_.host_.random;
  const bool resumes = session_.id != 0;
  if (!resumes) {
    session_.id = (random() & INT64_MAX) | 1;
    for (password.clear(); password.size() < kPasswordBytes;) Append(&password, random());
  }
  const absl::Duration timeout = std::clamp(absl::Milliseconds(asked_millis), service_.options_.session_timeout_min,
                                            service_.options_.session_timeout_max);
  heartbeat_ = Heartbeat(timeout, Now());
  session_ = {session_.id, random() | 1, MillisOf(heartbeat_.lease_time()), HashPassword(password)};

  // Only a client that has sent the flag for read-only servers gets one back.
  const std::string flag = in.rest().empty() ? "" : Encode(false);
  password.resize(kPasswordBytes);
  const std::string greeting = Encode(0, MillisOf(timeout), session_.id, password) + flag;
  if (resumes && KEEL_MUTANT(kResumeWithoutLog)) {
    phase_ = Phase::kServing;
    return Append(output_.tail(), greeting);
  }
  // Once this member has applied the command, it has all that the client has seen elsewhere.
  Execute("connect", AboutSession(session_.id, Connect{session_, resumes, answered_zxid_}),
          [this, greeting, flag](const absl::StatusOr<FamilyReply>& reply, const TreeView& tree) {
            if (reply.ok()) return BeginSession(greeting, tree);
            // Expiry is final for a client, so a member that cannot tell gives no answer.
            if (!absl::IsNotFound(reply.status())) return Refuse(reply.status());
            // A backup may have an earlier session of this client than the one that it resumes.
            if (service_.HasRolledBackSession(tree)) return Refuse(ExpiryPendingError());
            // In a new session, a waiter, a semaphore or a registration would take its former node for its own.
            if (service_.KeepsReusableNode(tree, session_.id)) return Refuse(ExpiryPendingError());
            Append(output_.tail(), Encode(0, 0, int64_t{0}, std::string(kPasswordBytes, '\0')) + flag);
            Drain();
          });
}

void Conversation::BeginSession(const std::string& greeting, const TreeView& tree) {
  CheckSession(tree);
  if (phase_ != Phase::kGreeting) return;
  phase_ = Phase::kServing;
  service_.sessions_.emplace(session_.id, number_);
  // The command may have taken so long that the answer must wait for a renewal.
  is_waiting_ = true;
  next_step_ = [this, greeting](const TreeView&) { Append(output_.tail(), greeting); };
}

void Conversation::CheckSession(const TreeView& tree) {
  Overlay keys(tree.keys.get());
  const std::optional<Session> stored = Load<Session>(keys, SessionKey(session_.id));
  const std::optional<Overlay::Stored> leased = keys.Get(LeaseKey(session_.id));
  if (!stored.has_value() || !leased.has_value() || stored->connection != session_.connection) return Drain();
  lease_ = leased->lease;
}

bool Conversation::MayAnswer() {
  if (phase_ != Phase::kServing) return true;
  const absl::Time now = Now();
  const bool may_answer = heartbeat_.MayAnswer(now);
  if (!may_answer) heartbeat_.OnClientActive();
  if (heartbeat_.IsDue(now)) Renew();
  return may_answer || KEEL_MUTANT(kAnswerWithoutRenewal);
}

// The member renews on its own behalf, because a user who may only read the tree needs sessions too.
void Conversation::Renew() {
  heartbeat_.OnRenewalSent();
  const auto call = std::make_shared<std::pair<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse>>();
  call->first.set_id(lease_);
  store_.Execute(Caller{.origin = handle_->CallerOf("ping").origin, .is_internal = true}, call->first, &call->second,
                 [call, handle = handle_, sent = Now()](const absl::Status& status) {
                   handle->Post([sent, is_answered = status.ok(), ttl = call->second.ttl()](Conversation& self) {
                     if (self.phase_ != Phase::kServing) return;
                     if (!is_answered) return self.heartbeat_.OnRenewalFailed(self.Now());
                     ttl > 0 ? self.heartbeat_.OnRenewed(sent) : self.Drain();
                   });
                 });
}

void Conversation::CloseSession(int32_t xid) {
  phase_ = Phase::kEndingSession;
  deadline_ = Now() + absl::Milliseconds(session_.timeout_millis);
  Execute("closeSession", AboutSession(session_.id, EndSession{session_.id, session_.connection}),
          [this, xid](const absl::StatusOr<FamilyReply>& reply, const TreeView& tree) {
            if (reply.ok()) Answer(xid, {tree.zxid});
            Drain();
          });
}

}  // namespace keel::server::zookeeper
