#pragma once

// Finds out whether calls go unanswered because the cluster has no leader, and explains that.

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "client/src/core.h"
#include "keel/maintenance.h"

namespace keel::client {

struct LeaderAnswer {
  std::string endpoint;
  absl::StatusOr<StatusResponse> status;
};

// Returns "the cluster has no leader: ..." with each endpoint's answer and advice. Returns an empty string if an
// endpoint knows a leader or if none answered.
std::string ExplainNoLeader(const std::vector<LeaderAnswer>& answers);

// Asks every endpoint who leads, and passes the result of ExplainNoLeader() to the Core, which must outlive this
// object. Pending requests keep the object alive. Thread-safe.
class LeaderInquiry final : public std::enable_shared_from_this<LeaderInquiry> {
 public:
  explicit LeaderInquiry(Core& core) : core_(core) {}

  // Starts asking all endpoints, unless that is already in progress. Does not block.
  void Begin();

 private:
  void Answered(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status);

  Core& core_;
  absl::Mutex mu_;
  size_t pending_ ABSL_GUARDED_BY(mu_) = 0;  // The number of endpoints that have yet to answer.
  std::vector<LeaderAnswer> answers_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::client
