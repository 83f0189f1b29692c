#pragma once

#include <functional>
#include <map>
#include <string>
#include "base/job.h"
#include "server/recipes/leader_watch.h"
#include "server/recipes/own_requests.h"
#include "server/store/apply/overlay.h"

namespace keel::server {

// Finishes the work that a layer's records call for, such as the end of a session whose lease has expired. It runs on
// every member, and acts on the leader.
class Reaper {
 public:
  struct Rules {
    // The records lie below this prefix. A record is examined when its key changes, or its key with '#' and a suffix.
    // All are examined after a restore or a recovery.
    const char* prefix;
    const char* readable;  // `due` may read below this prefix.
    // Returns the request that the record calls for, if any.
    std::function<std::optional<FamilyRequest>(Overlay& keys, const std::string& key)> due;
  };

  Reaper(Store* store, Rules rules);
  void Stop();

 private:
  absl::Duration Step();

  const Rules rules_;
  const Store& store_;
  LeaderWatch watch_;
  OwnRequests requests_;
  std::map<std::string, absl::Time> suspects_;  // The keys of the records to look at, and when.
  int64_t rollback_revision_ = 0;
  Job job_;
};

}  // namespace keel::server
