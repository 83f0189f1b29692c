#pragma once

// Asking the members of a cluster before one takes part in it.

#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/scheduler.h"
#include "proto/peer.pb.h"
#include "server/member/config.h"

namespace keel::server {

// How long a member gets to answer, the setup of the connection included.
absl::Duration AskTimeout(const Config& config);

// Asks all at once and returns when all have been answered.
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

// What the other members of --initial-cluster say of their cluster, the one that knows most first; those that know
// nothing are left out. `errors`, unless null, gets the reason for each failed call.
std::vector<peer::ListResponse> AskMembers(const Config& config, std::vector<std::string>* errors = nullptr);

// How their URLs are called that ask for TLS; null when the flags say nothing of it, or name files that cannot be read,
// which the start of a member finds out before.
std::shared_ptr<TlsSource> CallerTls(const Config& config);

}  // namespace keel::server
