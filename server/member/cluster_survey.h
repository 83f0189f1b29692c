#pragma once

// Queries the other members before this member takes part in the cluster.

#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/scheduler.h"
#include "proto/peer.pb.h"
#include "server/member/config.h"

namespace keel::server {

// Returns how long a member gets to answer, the setup of the connection included.
absl::Duration AskTimeout(const Config& config);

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

// Returns the member lists of the other members in --initial-cluster, newest first. Members without a list are left
// out. `errors`, unless null, gets the reason for each failed call.
std::vector<peer::ListResponse> AskMembers(const Config& config, std::vector<std::string>* errors = nullptr);

// Returns the TLS settings for dialling peers, or null if TLS is not configured or its files are unreadable. Startup
// has already reported unreadable files by then.
std::shared_ptr<TlsSource> CallerTls(const Config& config);

}  // namespace keel::server
