#include <algorithm>
#include <utility>
#include <vector>

#include "server/cluster/versions/version_keeper.h"
#include "server/store/apply/migration_state.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"

namespace keel::server {
namespace {

// Returns a completion that fills in `response` before it passes a success on.
Done DescribeMigrationThen(const Member& member, api::MigrationResponse* response, Done done) {
  return [&member, response, done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return done(std::move(status));
    *response->mutable_state() = MigrationOf(*member.state);
    response->set_compact_revision(std::max<int64_t>(member.state->compact_revision().value(), 0));
    response->set_keys(member.state->sizes().live_keys);
    response->set_request_bytes_max(member.limits.request_bytes_max);
    member.FillHeader(member.state->current_revision().value(), response->mutable_header());
    done(absl::OkStatus());
  };
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const api::MigrationStepRequest& request,
            api::MigrationResponse* response, Done done) {
  if (request.step_case() == api::MigrationStepRequest::STEP_NOT_SET) return done(errors::kUnknownCommand());
  const Member& member = *parts.member;
  Done propose = [&member, caller, &request, response, done = std::move(done)](absl::Status available) mutable {
    if (!available.ok()) return done(std::move(available));
    command::Command command;
    *command.mutable_migration() = request;
    Propose(member, caller, std::move(command), response->mutable_header(),
            DescribeMigrationThen(member, response, std::move(done)));
  };
  AwaitReadable(member, caller, [&member, propose = std::move(propose)](absl::Status readable) mutable {
    // The first step has checked the versions, and no downgrade can begin during a migration.
    if (!readable.ok() || member.versions == nullptr || IsMigrating(MigrationOf(*member.state))) {
      return propose(std::move(readable));
    }
    member.versions->Survey(
        [propose = std::move(propose)](const absl::StatusOr<std::vector<MemberVersion>>& all) mutable {
          propose(all.ok() ? CheckFeature(*all, kMigrations) : all.status());
        });
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const api::MigrationStatusRequest&,
            api::MigrationResponse* response, Done done) {
  AwaitReadable(*parts.member, caller, DescribeMigrationThen(*parts.member, response, std::move(done)));
}

}  // namespace keel::server
