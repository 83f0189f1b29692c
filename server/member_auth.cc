#include "server/member_auth.h"

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster_survey.h"
#include "server/peer/member_forward.h"
#include "server/peer/peer_identity.h"

namespace keel::server {

absl::StatusOr<AuthOptions> ReadAuthOptions(const Config& config) {
  AuthOptions options;
  KEEL_ASSIGN_OR_RETURN(options.tokens, ReadTokenOptions(config.auth_token, absl::Seconds(config.auth_token_ttl)));
  if (config.bcrypt_cost >= kBcryptCostMin && config.bcrypt_cost <= kBcryptCostMax) {
    options.bcrypt_cost = config.bcrypt_cost;
  } else {
    KEEL_LOG_WARN("--bcrypt-cost is not within 4 to 31; using the default",
                  {{"given", config.bcrypt_cost}, {"default", options.bcrypt_cost}});
  }
  return options;
}

absl::Status CheckMembersSupportAuth(const storage::StateStore& store, uint64_t self,
                                     const std::shared_ptr<TlsSource>& tls) {
  constexpr absl::Duration kAnswerTimeout = absl::Seconds(3);
  const auto ask = [&](const storage::MemberRecord& member) {
    if (member.id == self) return absl::OkStatus();
    // One that was added and never started begins with a snapshot, which an older version refuses.
    const char* problem =
        member.name.empty() && (member.learner || member.awaits_vote) ? nullptr : "does not answer; start or remove it";
    for (const Url& url : UsableUrls(member.peer_urls)) {
      const absl::StatusOr<peer::ListResponse> answer = FetchMembers(url, tls, kAnswerTimeout);
      if (!answer.ok() || answer->cluster_id() != store.cluster_id()) continue;
      if (answer->supports_auth()) return absl::OkStatus();
      problem = "runs an older version; upgrade it";
    }
    if (problem == nullptr) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("the first user or role needs every member's support, and member ",
                     member.name.empty() ? HexId(member.id) : member.name, " ", problem));
  };
  for (const absl::Status& answer : AskAll(store.members(), ask)) KEEL_RETURN_IF_ERROR(answer);
  return absl::OkStatus();
}

}  // namespace keel::server
