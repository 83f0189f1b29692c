#include "tests/support/members.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "tests/support/eventually.h"
#include "tests/support/paths.h"

namespace keel {

tools::LocalCluster NewCluster(tools::LocalCluster::Options options) {
  if (options.keeld.empty()) options.keeld = KEELD_PATH;
  absl::StatusOr<tools::LocalCluster> cluster = tools::LocalCluster::Create(options);
  KEEL_CHECK_OK(cluster);
  return *std::move(cluster);
}

absl::Status AwaitMember(tools::LocalCluster& cluster, int member, const MemberProbe& probe) {
  absl::Status answer;
  Eventually([&] {
    answer = probe(cluster.endpoint(member));
    return answer.ok() || !cluster.Running(member);
  });
  if (answer.ok()) return answer;
  const char* const problem = cluster.Running(member) ? " does not serve: " : " has exited: ";
  return absl::UnavailableError(
      absl::StrCat(cluster.name(member), problem, answer.ToString(), "\n", cluster.LogTails()));
}

absl::Status StartMembers(tools::LocalCluster& cluster, const MemberProbe& probe) {
  KEEL_RETURN_IF_ERROR(cluster.StartAll());
  for (int member = 0; member < cluster.size(); ++member) KEEL_RETURN_IF_ERROR(AwaitMember(cluster, member, probe));
  return absl::OkStatus();
}

}  // namespace keel
