#include "server/layers/discovery/checks/prober.h"

#include <utility>
#include "base/clock.h"

namespace keel::server {
namespace {

constexpr size_t kPlacesByHistory[] = {768, 1024, 1280};
// A group starts this many at a time, so that a burst does not overflow the listen queue of a host with many instances.
constexpr int kStartsAtOnce = 16;

}  // namespace

Prober::Prober() {
  // No probe may share another's connection, not even after a redirect.
  curl_multi_setopt(multi_.get(), CURLMOPT_PIPELINING, CURLPIPE_NOTHING);
}

Prober::~Prober() {
  for (const auto& [handle, running] : running_) curl_multi_remove_handle(multi_.get(), handle);
}

void Prober::Add(const std::string& group, History history, Task task) {
  Group& found = groups_[{group, history}];
  found.places = kPlacesByHistory[static_cast<size_t>(history)];
  if (found.waiting.empty()) turns_.push_back(&found);
  found.waiting.push_back(std::move(task));
}

bool Prober::StartSome() {
  for (int round = 0; round < kStartsAtOnce; ++round) {
    std::list<Group*> served;
    for (auto turn = turns_.begin(); turn != turns_.end();) {
      const auto own = turn++;
      if ((*own)->running + running_.size() >= (*own)->places) continue;
      StartNext(*own);
      served.splice(served.end(), turns_, own);
    }
    if (served.empty()) return round > 0;
    served.remove_if([](const Group* group) { return group->waiting.empty(); });
    turns_.splice(turns_.end(), served);
  }
  return true;
}

void Prober::StartNext(Group* group) {
  Task task = std::move(group->waiting.front());
  group->waiting.pop_front();
  std::optional<Probe::Options> options = task.start();
  if (!options.has_value()) return;
  auto probe = std::make_unique<Probe>(*std::move(options));
  CURL* const handle = probe->handle();
  probe->PreferAuthorityFile();
  ++group->running;
  running_.emplace(handle, Running{std::move(probe), group, std::move(task)});
  if (curl_multi_add_handle(multi_.get(), handle) != CURLM_OK) Finish(handle, CURLE_FAILED_INIT);
}

void Prober::Finish(CURL* handle, CURLcode code) {
  const Running running = std::move(running_.extract(handle).mapped());
  --running.group->running;
  running.task.done(running.probe->Finish(code));
  curl_multi_remove_handle(multi_.get(), handle);
}

void Prober::Run(absl::Duration time) {
  const absl::Time end = Clock::Real().Now() + time;
  for (; !groups_.empty() && time > absl::ZeroDuration(); time = end - Clock::Real().Now()) {
    if (!StartSome())
      curl_multi_poll(multi_.get(), nullptr, 0, static_cast<int>(absl::ToInt64Milliseconds(time)) + 1, nullptr);
    int unused = 0;
    curl_multi_perform(multi_.get(), &unused);
    while (const CURLMsg* message = curl_multi_info_read(multi_.get(), &unused))
      Finish(message->easy_handle, message->data.result);
    std::erase_if(groups_, [](const auto& group) { return group.second.waiting.empty() && group.second.running == 0; });
  }
}

}  // namespace keel::server
