#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"

namespace keel::server {

// Limits how much of one resource a member's clients hold. No client may hold more than remains free. So the first can
// take half of the limit, the next half of the rest, and some is always left for a new client. Thread-safe.
class FairShare {
 public:
  // A ticket releases its units when its last copy is destroyed. It may outlive the FairShare.
  using Ticket = std::shared_ptr<void>;

  // `things` names the resource, such as "leases", in messages and in the flag --max-THINGS. A `limit` of 0 means
  // unlimited.
  FairShare(std::string things, int64_t limit) : things_(std::move(things)), limit_(limit) {}

  // Reserves `units` for `holder`, such as "user ann". A kResourceExhausted error gives the holder's usage and advice.
  absl::StatusOr<Ticket> Take(const std::string& holder, int64_t units = 1);
  // Sets the total number of units in use, including those without a ticket.
  void SetTotal(int64_t units);

  const std::string& things() const { return things_; }
  int64_t held() const;
  int64_t refused() const;

 private:
  struct Counts {
    absl::Mutex mu;
    std::map<std::string, int64_t> by_holder ABSL_GUARDED_BY(mu);  // No entry is zero.
    int64_t with_ticket ABSL_GUARDED_BY(mu) = 0;
    int64_t without_ticket ABSL_GUARDED_BY(mu) = 0;
    int64_t refused ABSL_GUARDED_BY(mu) = 0;
  };

  const std::string things_;
  const int64_t limit_;
  const std::shared_ptr<Counts> counts_ = std::make_shared<Counts>();
};

// Returns the name that an anonymous client's usage is charged to. For "HOST:PORT" that is "address HOST".
inline std::string HolderAt(const std::string& address) { return "address " + address.substr(0, address.rfind(':')); }

}  // namespace keel::server
