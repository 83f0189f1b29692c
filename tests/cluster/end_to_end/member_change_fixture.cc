#include "tests/cluster/end_to_end/member_change_fixture.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/check.h"

namespace keel::test {
namespace {

constexpr absl::Duration kChangePatience = absl::Seconds(60);

bool IsNotYet(const absl::Status& status) {
  // Treat every UNKNOWN status as temporary: it comes from a broken connection, for which gRPC has many messages.
  if (absl::IsUnknown(status)) return true;
  constexpr const char* kTexts[] = {"unhealthy cluster", "not enough started", "in sync with leader",
                                    "request timed out"};
  return std::any_of(std::begin(kTexts), std::end(kTexts),
                     [&](const char* text) { return absl::StrContains(status.message(), text); });
}

}  // namespace

absl::StatusOr<MembersResponse> MemberChangeTest::Insist(const std::function<absl::StatusOr<MembersResponse>()>& call) {
  const absl::Time deadline = absl::Now() + kChangePatience;
  while (true) {
    absl::StatusOr<MembersResponse> response = call();
    if (response.ok() || !IsNotYet(response.status()) || absl::Now() > deadline) return response;
    absl::SleepFor(absl::Milliseconds(50));
  }
}

int MemberChangeTest::Grow(Client& client, const Newcomer& newcomer) {
  auto number = cluster_->Reserve();
  KEEL_CHECK_OK(number);
  if (!newcomer.keeld.empty()) cluster_->SetProgram(*number, newcomer.keeld);
  auto added = Insist([&] { return client.cluster().Add({cluster_->peer_url(*number)}, {}, newcomer.call); });
  EXPECT_TRUE(added.ok()) << added.status();
  if (!added.ok()) return *number;
  EXPECT_TRUE(added->member.has_value());
  EXPECT_FALSE(added->member->is_learner);
  EXPECT_TRUE(cluster_->Join(*number, InitialCluster(*added, *number)).ok());
  AwaitStarted(client, *number);
  return *number;
}

std::string MemberChangeTest::InitialCluster(const MembersResponse& response, int newcomer) const {
  std::vector<std::string> members;
  for (const Member& member : response.members) {
    const bool is_new = response.member && response.member->id == member.id;
    for (const std::string& url : member.peer_urls) {
      members.push_back(absl::StrCat(is_new ? cluster_->name(newcomer) : NameAt(url), "=", url));
    }
  }
  return absl::StrJoin(members, ",");
}

std::string MemberChangeTest::NameAt(const std::string& peer_url) const {
  for (int i = 0; i < cluster_->size(); ++i) {
    if (cluster_->peer_url(i) == peer_url) return cluster_->name(i);
  }
  return "";
}

uint64_t MemberChangeTest::IdOf(Client& client, int number) const {
  auto list = client.cluster().List();
  EXPECT_TRUE(list.ok()) << list.status();
  if (!list.ok()) return 0;
  for (const Member& member : list->members) {
    if (member.peer_urls == std::vector<std::string>{cluster_->peer_url(number)}) return member.id;
  }
  return 0;
}

void MemberChangeTest::AwaitStarted(Client& client, int number) const {
  std::string last;
  const bool is_started = Eventually([&] {
    auto list = client.cluster().List();
    last = list.ok() ? "not started" : list.status().ToString();
    return list.ok() && std::any_of(list->members.begin(), list->members.end(),
                                    [&](const Member& member) { return member.name == cluster_->name(number); });
  });
  EXPECT_TRUE(is_started) << cluster_->name(number) << ": " << last;
}

std::optional<int> MemberChangeTest::ExitOf(int number) { return cluster_->process(number).Wait(kChangePatience); }

}  // namespace keel::test
