#include <utility>

#include "server/cluster/joining/layout.h"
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

void Handle(const StoreParts& parts, const Caller& caller, const api::ResizeRequest& request,
            api::ResizeResponse* response, Done done) {
  if (absl::Status valid = CheckClusterSize(request.size()); !valid.ok()) return done(std::move(valid));
  joining::LayoutChange change;
  change.set_size(request.size());
  command::Command command = LayoutCommand(change);
  command.set_internal(false);
  *command.mutable_caller() = caller.who();
  const Member& member = *parts.member;
  auto propose = [&member, command = std::move(command), deadline = caller.deadline, response,
                  done = std::move(done)](const absl::Status& readable) mutable {
    if (!readable.ok()) return done(readable);
    const joining::Layout layout = LayoutOf(*member.state);
    if (layout.size() == 0 || ProfileOf(layout, member.node->leader().value()).declared_size() == 0) {
      return done(absl::FailedPreconditionError(
          "the members do not run with --join; use `keelctl member add` and `keelctl member remove`"));
    }
    member.FillHeader(/*revision=*/0, response->mutable_header());
    response->set_voters(static_cast<uint32_t>(member.state->membership().voters.size()));
    member.proposer->Submit(std::move(command), deadline,
                            [done = std::move(done)](const absl::StatusOr<ApplyResult>& result) mutable {
                              done(result.ok() ? result->status : result.status());
                            });
  };
  AwaitReadable(member, caller, std::move(propose));
}

}  // namespace keel::server
