#include "server/member/member_versions.h"

#include <algorithm>
#include <future>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/scheduler.h"
#include "server/cluster/peer/member_forward.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/frontend/ops/cluster_sampler.h"

namespace keel::server {
namespace {

// Calls `ask` for all questions in parallel, and waits for all answers.
template <typename Question, typename Ask>
auto AskAll(const std::vector<Question>& questions, Ask ask) {
  using Answer = decltype(ask(questions[0]));
  std::vector<std::future<Answer>> asked;
  asked.reserve(questions.size());
  for (const Question& question : questions) {
    std::packaged_task<Answer()> task([&ask, &question] { return ask(question); });
    asked.push_back(task.get_future());
    Scheduler::Real().Run("survey", std::move(task));
  }
  std::vector<Answer> answers;
  answers.reserve(asked.size());
  for (auto& answer : asked) answers.push_back(answer.get());
  return answers;
}

}  // namespace

VersionKeeper::Answers AskVersions(const std::vector<storage::MemberRecord>& members, uint64_t cluster_id,
                                   const std::shared_ptr<TlsSource>& tls, absl::Duration election_timeout) {
  const absl::Duration timeout = std::max(absl::Seconds(2), election_timeout);
  return AskAll(members, [&](const storage::MemberRecord& member) -> std::optional<MemberVersion::Answer> {
    for (const Url& url : UsableUrls(member.peer_urls)) {
      const absl::StatusOr<peer::ListResponse> list = FetchMembers(url, tls, timeout);
      if (!list.ok() || list->cluster_id() != cluster_id) continue;
      return MemberVersion::Answer{.release = list->release(), .downgrade_target = list->downgrade_target()};
    }
    return std::nullopt;
  });
}

std::vector<std::string> AskDowngradeObstacles(const Member* member, const std::shared_ptr<TlsSource>& tls,
                                               uint32_t version) {
  constexpr uint32_t kEncryptionSince = 3;
  std::vector<std::string> obstacles;
  if (version >= kEncryptionSince) return obstacles;
  for (const MemberFacts& each : ClusterSampler(member, tls).Gather(member->state->members()).members) {
    if (!each.metrics.ok() ||
        each.metrics->Sum("keel_encryption_enabled") + each.metrics->Sum("keel_encryption_rewriting") == 0)
      continue;
    obstacles.push_back(
        absl::StrCat("version ", FormatVersion(version), " cannot open the encrypted files of member ", each.name,
                     "; switch its encryption off, and wait until `keelctl doctor` reports none (docs/encryption.md)"));
  }
  return obstacles;
}

}  // namespace keel::server
