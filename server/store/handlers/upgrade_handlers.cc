#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "base/version.h"
#include "server/cluster/versions/version_keeper.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/migration_state.h"
#include "server/store/apply/namespace_commands.h"
#include "server/store/guard/request_guard.h"
#include "server/store/handlers.h"
#include "server/store/rights/auth_errors.h"
#include "server/store/rights/static_tokens.h"
#include "server/store/store_parts.h"
#include "storage/state/auth_book.h"

namespace keel::server {
namespace {

using etcdserverpb::DowngradeRequest;

struct DowngradePlan {
  uint32_t version = 0;            // The version to put into the response.
  std::optional<uint32_t> target;  // The downgrade target to propose, if any.
};

bool KnowsOfDowngrade(const MemberVersion& member) {
  return member.record.version.downgrade_target != 0 ||
         (member.answer.has_value() && member.answer->downgrade_target != 0);
}

// The error names all that the older version could not open or would mishandle.
absl::Status CheckObstacles(const Member& member, std::span<const MemberVersion> members, uint32_t target) {
  absl::Status of_members = CheckDowngrade(members, target);
  if (of_members == errors::kDowngradeInProgress() || of_members == errors::kBadDowngradeTarget()) return of_members;
  const storage::StateStore& store = *member.state;
  std::vector<std::string> obstacles;
  const auto add = [&obstacles](const absl::Status& status) {
    if (!status.ok()) obstacles.emplace_back(status.message());
  };
  add(of_members);
  if (IsMigrating(MigrationOf(store))) add(MigrationPreventsDowngradeError());
  if (target < kUsersAndRoles.since && !store.auth()->empty()) add(UsersPreventDowngradeError());
  add(CheckTokensAllowDowngrade(store.auth()->settings(), target));
  if (target < kNamespaces.since) add(CheckNamespacesAllowDowngrade(*store.namespaces(), store.compact_revisions()));
  if (member.downgrade_obstacles != nullptr)
    std::ranges::move(member.downgrade_obstacles(target), std::back_inserter(obstacles));
  const storage::ReadView view = store.View();
  Overlay keys(&view);
  for (const CommandFamily* const family : member.families->all())
    std::ranges::move(family->downgrade_obstacles(keys, target), std::back_inserter(obstacles));
  return obstacles.empty() ? keys.status() : absl::FailedPreconditionError(absl::StrJoin(obstacles, ". Also, "));
}

absl::StatusOr<DowngradePlan> PlanDowngrade(const DowngradeRequest& request, std::span<const MemberVersion> members,
                                            const Member& member) {
  const uint32_t protocol = ParseVersion(kProtocolClusterVersion).value_or(0);
  if (request.action() == DowngradeRequest::CANCEL) {
    if (std::ranges::none_of(members, KnowsOfDowngrade)) return DowngradePlan{.version = protocol};
    KEEL_RETURN_IF_ERROR(CheckCancel(members));
    return DowngradePlan{.version = OwnVersion(), .target = 0};
  }
  const std::optional<uint32_t> target = ParseVersion(request.version());
  if (!target.has_value()) return errors::kMalformedVersion();
  const bool enable = request.action() == DowngradeRequest::ENABLE;
  if (*target + 1 == protocol) {
    if (enable) return errors::kProtocolDowngrade();
    return DowngradePlan{.version = protocol};
  }
  KEEL_RETURN_IF_ERROR(CheckObstacles(member, members, *target));
  return DowngradePlan{.version = ClusterVersion(members), .target = enable ? target : std::nullopt};
}

void CarryOutDowngrade(const Member& member, absl::Time deadline, const DowngradePlan& plan,
                       etcdserverpb::DowngradeResponse* response, Done done) {
  response->set_version(FormatVersion(plan.version));
  member.FillHeader(member.state->current_revision().value(), response->mutable_header());
  if (!plan.target.has_value()) return done(absl::OkStatus());
  command::VersionChange change;
  change.set_downgrade_target(*plan.target);
  member.proposer->Submit(VersionCommand(change), deadline,
                          [done = std::move(done)](const absl::StatusOr<ApplyResult>& result) mutable {
                            done(result.ok() ? result->status : result.status());
                          });
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const DowngradeRequest& request,
            etcdserverpb::DowngradeResponse* response, Done done) {
  const Member& member = *parts.member;
  if (!DowngradeRequest::DowngradeAction_IsValid(request.action())) {
    return done(AsUnknown(errors::kUnknownCommand()));
  }
  VersionKeeper::SurveyDone decide = [&member, &request, response, deadline = caller.deadline, done = std::move(done)](
                                         const absl::StatusOr<std::vector<MemberVersion>>& members) mutable {
    if (!members.ok()) return done(members.status());
    const absl::StatusOr<DowngradePlan> plan = PlanDowngrade(request, *members, member);
    if (!plan.ok()) return done(plan.status());
    CarryOutDowngrade(member, deadline, *plan, response, std::move(done));
  };
  AwaitReadable(member, caller, [&member, decide = std::move(decide)](const absl::Status& readable) mutable {
    if (!readable.ok()) return decide(readable);
    member.versions->Survey(std::move(decide));
  });
}

void Handle(const StoreParts& parts, const Caller&, const api::UpgradeStatusRequest&,
            api::UpgradeStatusResponse* response, Done done) {
  const Member& member = *parts.member;
  member.versions->Survey(
      [&member, response, done = std::move(done)](const absl::StatusOr<std::vector<MemberVersion>>& members) mutable {
        if (!members.ok()) return done(members.status());
        DescribeUpgrade(*members, response);
        member.FillHeader(member.state->current_revision().value(), response->mutable_header());
        done(absl::OkStatus());
      });
}

}  // namespace keel::server
