#include <utility>

#include "server/cluster/membership/member_changer.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"

namespace keel::server {

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MemberListRequest& request,
            etcdserverpb::MemberListResponse* response, Done done) {
  auto list = [member = parts.member, response, done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok()) return done(std::move(readable));
    for (storage::MemberRecord& record : member->state->members()) {
      etcdserverpb::Member* listed = response->add_members();
      listed->set_id(record.id);
      listed->set_name(std::move(record.name));
      for (std::string& url : record.peer_urls) listed->add_peerurls(std::move(url));
      for (std::string& url : record.client_urls) listed->add_clienturls(std::move(url));
      listed->set_islearner(record.learner);
      listed->set_isobserver(record.observer);
    }
    member->FillHeader(/*revision=*/0, response->mutable_header());
    done(absl::OkStatus());
  };
  if (!request.linearizable()) return AwaitCaughtUp(*parts.member, caller, std::move(list));
  AwaitReadable(*parts.member, caller, std::move(list));
}

template <typename Response>
static void Change(const StoreParts& parts, const Caller& caller, peer::ChangeRequest change, Response* response,
                   Done done) {
  *change.mutable_caller() = caller.who();
  parts.member->changer->Change(
      std::move(change), {caller.client_deadline, caller.deadline, [caller] { return caller.is_cancelled(); }},
      [member = parts.member, response, done = std::move(done)](absl::StatusOr<peer::ChangeResponse> changed) mutable {
        if (!changed.ok()) return done(std::move(changed).status());
        *response->mutable_members() = std::move(*changed->mutable_members());
        if constexpr (requires { response->mutable_member(); }) {
          *response->mutable_member() = std::move(*changed->mutable_member());
        }
        member->FillHeader(/*revision=*/0, response->mutable_header());
        done(absl::OkStatus());
      });
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MemberAddRequest& request,
            etcdserverpb::MemberAddResponse* response, Done done) {
  peer::ChangeRequest change;
  *change.mutable_add() = request;
  Change(parts, caller, std::move(change), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MemberAddRequest& request,
            ObserverAddReply* reply, Done done) {
  peer::ChangeRequest change;
  *change.mutable_add_observer() = request;
  Change(parts, caller, std::move(change), &reply->response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MemberRemoveRequest& request,
            etcdserverpb::MemberRemoveResponse* response, Done done) {
  peer::ChangeRequest change;
  *change.mutable_remove() = request;
  Change(parts, caller, std::move(change), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MemberUpdateRequest& request,
            etcdserverpb::MemberUpdateResponse* response, Done done) {
  peer::ChangeRequest change;
  *change.mutable_update() = request;
  Change(parts, caller, std::move(change), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MemberPromoteRequest& request,
            etcdserverpb::MemberPromoteResponse* response, Done done) {
  peer::ChangeRequest change;
  *change.mutable_promote() = request;
  Change(parts, caller, std::move(change), response, std::move(done));
}

void Handle(const StoreParts& parts, const Caller& caller, const api::MemberReplaceRequest& request,
            api::MemberReplaceResponse* response, Done done) {
  peer::ChangeRequest change;
  *change.mutable_replace() = request;
  Change(parts, caller, std::move(change), response, std::move(done));
}

}  // namespace keel::server
