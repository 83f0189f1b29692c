#include "client/src/leader_inquiry.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/src/status_round.h"

namespace keel::client {
namespace {

// Each endpoint has this long to answer Status. A healthy member answers at once.
constexpr absl::Duration kAnswerTimeout = absl::Milliseconds(500);

std::string OneOrMore(const std::vector<std::string>& endpoints, const char* one, const char* more) {
  return absl::StrCat(absl::StrJoin(endpoints, ", "), endpoints.size() == 1 ? one : more);
}

}  // namespace

std::string ExplainNoLeader(const std::vector<LeaderAnswer>& answers) {
  std::vector<std::string> leaderless;
  std::vector<std::string> silent;
  for (const LeaderAnswer& answer : answers) {
    if (answer.status.ok() && answer.status->leader != 0) return "";
    (answer.status.ok() ? leaderless : silent).push_back(answer.endpoint);
  }
  if (leaderless.empty()) return "";
  return absl::StrCat(
      "the cluster has no leader: ", OneOrMore(leaderless, " answers but knows none", " answer but know none"),
      silent.empty() ? "" : "; ", silent.empty() ? "" : OneOrMore(silent, " does not answer", " do not answer"),
      "; more than half of the members must run and reach each other");
}

void LeaderInquiry::Begin() {
  const std::vector<std::string> endpoints = core_.endpoints();
  {
    absl::MutexLock lock(&mu_);
    if (pending_ > 0) return;
    pending_ = endpoints.size();
    answers_.clear();
  }
  AskForStatus(core_, endpoints, kAnswerTimeout,
               [self = shared_from_this()](const std::string& endpoint, const absl::StatusOr<StatusResponse>& status) {
                 self->Answered(endpoint, status);
               });
}

void LeaderInquiry::Answered(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status) {
  std::string why;
  {
    absl::MutexLock lock(&mu_);
    answers_.push_back({.endpoint = endpoint, .status = status});
    if (--pending_ > 0) return;
    why = ExplainNoLeader(answers_);
  }
  core_.SetNoLeader(std::move(why));
}

}  // namespace keel::client
