#include <utility>
#include "server/cluster/joining/layout.h"
#include "server/cluster/versions/version_keeper.h"
#include "server/store/apply/command_family.h"
#include "server/store/guard/client_shares.h"
#include "server/store/guard/history_trimmer.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"

namespace keel::server {
namespace {

// Proposes a request once the cluster supports it, and again for as long as apply leaves it unfinished.
class FamilyProposal : public std::enable_shared_from_this<FamilyProposal> {
 public:
  FamilyProposal(const StoreParts& parts, Caller caller, const FamilyRequest& request, FamilyReply* reply, Done done)
      : parts_(parts),
        caller_(std::move(caller)),
        command_(request.command),
        audits_changes_(request.audits_changes),
        required_version_(request.feature.since),
        reply_(*reply),
        done_(std::move(done)) {}

  void Start(const FamilyRequest& request) {
    if (!request.refusal.ok()) return done_(request.refusal);
    if (request.grants_lease && !caller_.is_internal) {
      auto taken = parts_.shares->leases().Take(parts_.shares->HolderOf(caller_.identity.get(), caller_.origin));
      if (!taken.ok()) return done_(taken.status());
      ticket_ = *std::move(taken);
    }
    // A simulated member has no VersionKeeper.
    member_.versions == nullptr ? AwaitRoom()
                                : member_.versions->Require(request.feature, Then(&FamilyProposal::AwaitRoom));
  }

 private:
  Done Then(void (FamilyProposal::*step)()) {
    return [self = shared_from_this(), step](const absl::Status& status) {
      status.ok() ? std::invoke(step, self) : self->done_(status);
    };
  }

  void AwaitRoom() {
    command_.stored_bytes() > 0 ? parts_.trimmer->AwaitRoom(caller_, Then(&FamilyProposal::Send)) : Send();
  }

  void Send() {
    pb::LeaseGrantRequest grant;
    parts_.complete_grant(&grant);
    command_.set_first_lease(grant.id());
    // The members may have confirmed the required version before the log has recorded it.
    command_.set_cluster_version(std::max(RecordedClusterVersion(*member_.state), required_version_));
    command_.set_rollback_revision(LayoutOf(*member_.state).rollback().revision());
    command::Command command;
    *command.mutable_family() = command_;
    command.set_internal(caller_.is_internal);
    if (caller_.identity != nullptr) *command.mutable_caller() = *caller_.identity;
    member_.proposer->Submit(std::move(command), caller_.deadline,
                             std::bind_front(&FamilyProposal::OnApplied, shared_from_this()));
  }

  void OnApplied(absl::StatusOr<ApplyResult> result) {
    if (!result.ok()) return done_(result.status());
    reply_.revision = result->revision;
    auto* const outcome = std::get_if<FamilyOutcome>(&result->response);
    if (outcome == nullptr) return done_(result->status);
    if (const storage::LeaseId granted(command_.first_lease());
        caller_.origin != nullptr && member_.state->Lease(granted).has_value())
      member_.leases->NoteClient(granted, caller_.origin->address);
    if (ticket_ != nullptr) parts_.shares->KeepForLease(storage::LeaseId(command_.first_lease()), std::move(ticket_));
    parts_.trimmer->Count(command_, outcome->written_bytes);
    if (audits_changes_ && reply_.changed_keys.empty()) reply_.changed_keys = std::move(outcome->keys);
    reply_.bytes = std::move(outcome->reply);
    if (!outcome->is_unfinished || outcome->written_bytes == 0) return done_(result->status);
    caller_.deadline = member_.clock->Now() + member_.limits.request_timeout;
    Send();
  }

  const StoreParts& parts_;
  const Member& member_ = *parts_.member;
  Caller caller_;
  command::FamilyCommand command_;
  const bool audits_changes_;
  const uint32_t required_version_;
  FamilyReply& reply_;
  Done done_;
  FairShare::Ticket ticket_;
};

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const FamilyRequest& request, FamilyReply* reply,
            Done done) {
  std::make_shared<FamilyProposal>(parts, caller, request, reply, std::move(done))->Start(request);
}

void Handle(const StoreParts& parts, const Caller& caller, const api::ImportRequest& request,
            api::ImportResponse* response, Done done) {
  FamilyRequest wrapped;
  wrapped.command.set_family(request.family());
  wrapped.command.set_request(request.request());
  const Families& families = *parts.member->families;
  if (!families.Understand(wrapped.command)) return done(errors::kUnknownCommand());
  if (!families.Find(request.family())->only_deletes(request.request()))
    wrapped.command.set_stored_bytes(std::ssize(request.request()));
  const auto reply = std::make_shared<FamilyReply>();
  Handle(parts, caller, wrapped, reply.get(),
         [&parts, reply, response, done = std::move(done)](absl::Status status) mutable {
           response->set_reply(std::move(reply->bytes));
           parts.member->FillHeader(reply->revision, response->mutable_header());
           done(std::move(status));
         });
}

}  // namespace keel::server
