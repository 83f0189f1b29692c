#pragma once

#include <map>
#include <string>
#include "base/job.h"
#include "server/recipes/consul/own_requests.h"
#include "server/recipes/leader_watch.h"

namespace keel::server::consul {

// Ends the sessions whose leases have expired, which frees their locks. It runs on every member, and acts on the
// leader.
class SessionReaper {
 public:
  explicit SessionReaper(Store* store);
  void Stop();

 private:
  absl::Duration Step();

  const Clock& clock_;
  LeaderWatch watch_;
  OwnRequests requests_;
  std::map<std::string, absl::Time> suspects_;  // The keys of the sessions to look at, and when.
  Job job_;
};

}  // namespace keel::server::consul
