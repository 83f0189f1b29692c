#include "base/version.h"
#include "server/cluster/peer/member_forward.h"

#include <string>
#include <utility>

#include "base/clock.h"

namespace keel::server {
namespace {

constexpr char kNotLeaderText[] = "not leader";
constexpr char kMembers[] = "keel.peer.Members";

}  // namespace

absl::Status NotLeaderError() { return absl::UnavailableError(kNotLeaderText); }
bool IsNotLeader(const absl::Status& status) { return status == NotLeaderError(); }

etcdserverpb::Member ToMessage(const storage::MemberRecord& record) {
  etcdserverpb::Member message;
  message.set_id(record.id);
  message.set_name(record.name);
  for (const std::string& url : record.peer_urls) message.add_peerurls(url);
  for (const std::string& url : record.client_urls) message.add_clienturls(url);
  message.set_islearner(record.learner);
  message.set_isobserver(record.observer);
  return message;
}

peer::ListResponse ListMembers(const storage::StateStore& store) {
  peer::ListResponse list;
  list.set_cluster_id(store.cluster_id());
  list.set_membership_index(store.membership().index);
  for (const storage::MemberRecord& record : store.members()) {
    *list.add_members() = ToMessage(record);
    if (record.directory.id == 0) continue;
    auto* directory = list.add_directories();
    directory->set_member_id(record.id);
    directory->set_directory_id(record.directory.id);
    directory->set_starts(record.directory.starts);
  }
  return list;
}

void MemberService::SetTarget(MemberChangeTarget* target) {
  absl::MutexLock lock(&mu_);
  target_ = target;
}

void MemberService::AddTo(RpcMethods* methods, const PeerCallObserver& on_change) {
  AddPeerMethod<peer::ListRequest, peer::ListResponse>(
      methods, kMembers, "List",
      [this](const peer::ListRequest&, absl::Time, const PeerAnswer<peer::ListResponse>& answer) { answer(List()); });
  AddPeerMethod<raftpb::PeerHello, raftpb::PeerAck>(
      methods, kMembers, "Introduce",
      [this](const raftpb::PeerHello& hello, absl::Time, const PeerAnswer<raftpb::PeerAck>& answer) {
        answer(Introduce(hello));
      });
  AddPeerMethod<peer::ChangeRequest, peer::ChangeResponse>(
      methods, kMembers, "Change",
      [this](const peer::ChangeRequest& request, absl::Time deadline, const PeerAnswer<peer::ChangeResponse>& answer) {
        Change(request, deadline, answer);
      },
      on_change);
}

peer::ListResponse MemberService::List() const {
  peer::ListResponse response;
  if (store_ != nullptr) {
    response = ListMembers(*store_);
    response.set_downgrade_target(storage::DowngradeTarget(store_->members()));
  }
  response.set_cluster_id(identity_.cluster_id());
  response.set_release(kVersion);
  return response;
}

raftpb::PeerAck MemberService::Introduce(const raftpb::PeerHello& hello) const {
  const PeerIdentity::Verdict verdict = identity_.Judge(hello);
  if (verdict.refusal == raftpb::PeerAck::OTHER_HISTORY) refused_(hello, verdict);
  raftpb::PeerAck ack;
  ack.set_format(kPeerFormat);
  ack.set_refusal(verdict.refusal);
  ack.set_reason(verdict.reason);
  return ack;
}

void MemberService::Change(const peer::ChangeRequest& request, absl::Time deadline,
                           const PeerAnswer<peer::ChangeResponse>& answer) {
  const absl::Status status = identity_.CheckCall(request.cluster_id(), request.founding_id());
  if (!status.ok()) return answer(status);
  const absl::ReaderMutexLock lock(&mu_);
  if (target_ == nullptr) return answer(NotLeaderError());
  target_->ChangeAsLeader(request, deadline, answer);
}

absl::StatusOr<peer::ChangeResponse> MemberClient::Change(RpcChannel* channel, const peer::ChangeRequest& request,
                                                          absl::Time deadline) {
  if (stopped_.load()) return NotLeaderError();
  return calls_.AskAndWait<peer::ChangeResponse>(channel, "/keel.peer.Members/Change", request, deadline);
}

void MemberClient::Stop() {
  stopped_.store(true);
  calls_.Stop();
}

absl::StatusOr<peer::ListResponse> FetchMembers(const Url& url, const std::shared_ptr<TlsSource>& tls,
                                                absl::Duration timeout) {
  return AskOnce<peer::ListResponse>(url, tls, "/keel.peer.Members/List", peer::ListRequest(), timeout);
}

}  // namespace keel::server
