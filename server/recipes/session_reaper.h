#pragma once

#include <map>
#include <string>
#include "base/job.h"
#include "server/recipes/leader_watch.h"
#include "server/recipes/own_requests.h"

namespace keel::server {

// Ends the sessions whose leases have expired, which frees their locks. It runs on every member, and acts on the
// leader.
class SessionReaper {
 public:
  enum class Protocol { kConsul, kZooKeeper };

  SessionReaper(Store* store, Protocol protocol);
  void Stop();

 private:
  absl::Duration Step();

  const Protocol protocol_;
  const Clock& clock_;
  LeaderWatch watch_;
  OwnRequests requests_;
  std::map<std::string, absl::Time> suspects_;  // The keys of the sessions to look at, and when.
  Job job_;
};

}  // namespace keel::server
