#include <algorithm>
#include <optional>
#include <utility>

#include "absl/time/clock.h"
#include "server/store/handlers.h"
#include "server/store/read/revision_times.h"
#include "server/store/store_parts.h"

namespace keel::server {

void Handle(const StoreParts& parts, const Caller& caller, const api::RevisionAtRequest& request,
            api::RevisionAtResponse* response, Done done) {
  const Member& member = *parts.member;
  const absl::Duration age = absl::Now() - absl::FromUnixMicros(request.unix_micros());
  if (age < absl::ZeroDuration()) return done(absl::InvalidArgumentError("the time is in the member's future"));
  auto answer = [&parts, &member, time = member.clock->Now() - age, response,
                 done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok()) return done(std::move(readable));
    const std::optional<RevisionTimes::Bounds> bounds = parts.revision_times->At(time);
    if (!bounds.has_value()) return done(absl::OutOfRangeError("the member has started since that time"));
    const int64_t current = member.state->current_revision().value();
    response->set_at_least(bounds->at_least);
    response->set_at_most(std::min(bounds->at_most, current));
    member.FillHeader(current, response->mutable_header());
    done(absl::OkStatus());
  };
  AwaitReadable(member, caller, std::move(answer));
}

}  // namespace keel::server
