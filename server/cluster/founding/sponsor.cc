#include "server/cluster/founding/sponsor.h"

#include <algorithm>
#include <utility>

#include "server/cluster/founding/founder.h"

namespace keel::server {
namespace {

founding::Response StandingOf(const Sponsor& sponsor, uint64_t caller) {
  founding::Response response;
  response.set_standing(founding::Response::ADMITTED);
  response.set_member_id(sponsor.member_id);
  response.set_has_leader(sponsor.has_leader);
  response.set_caller_is_removed(std::ranges::binary_search(sponsor.store->removed_members(), caller));
  for (const storage::MemberRecord& member : sponsor.store->members()) {
    AddSeat(member.id, member.directory.id, response.mutable_charter());
  }
  // Falls back to the cluster's id in the state store. A member that joined through peers of an older release learns
  // that id only from its first snapshot.
  response.mutable_charter()->set_id(sponsor.founding_id != 0 ? sponsor.founding_id : sponsor.store->beginning());
  return response;
}

}  // namespace

void AnswerAsSponsor(const Sponsor& sponsor, const founding::Request& request, absl::Time deadline,
                     std::function<void(founding::Response)> done) {
  const uint64_t caller = request.member_id();
  founding::Response standing = StandingOf(sponsor, caller);
  const bool enrols = request.kind() == founding::Request::ENROL && sponsor.has_leader && request.directory_id() != 0 &&
                      request.charter().id() == standing.charter().id() && DirectoryOf(standing.charter(), caller) == 0;
  if (!enrols) return done(std::move(standing));
  // Records the caller's directory id with a command that every version can apply. The first id recorded wins. The
  // command leaves the member's start counter at zero, so a delayed duplicate is rejected after the member has started.
  command::Command command;
  command.mutable_member_attributes()->set_member_id(caller);
  command.mutable_member_attributes()->set_directory_id(request.directory_id());
  command.mutable_member_attributes()->set_version(request.version());
  sponsor.proposer->Submit(std::move(command), deadline,
                           [sponsor, caller, done = std::move(done)](const absl::StatusOr<ApplyResult>& /*result*/) {
                             done(StandingOf(sponsor, caller));
                           });
}

}  // namespace keel::server
