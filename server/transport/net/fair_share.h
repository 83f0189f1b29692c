#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"

namespace keel::server {

// Bounds how many things of one kind a member's clients hold. Nobody may hold more than remains free. So the first
// holder can take half of the limit, the next one half of the rest, and something is always left for a newcomer.
// Thread-safe.
class FairShare {
 public:
  // The units are returned when the last copy is destroyed, which may be after the FairShare.
  using Ticket = std::shared_ptr<void>;

  // `things` is the plural for messages, and the flag that sets the limit is --max-`things`. A limit of zero is none.
  FairShare(std::string things, int64_t limit) : things_(std::move(things)), limit_(limit) {}

  // `holder` is a phrase such as "user ann". kResourceExhausted says what it holds and what to do.
  absl::StatusOr<Ticket> Take(const std::string& holder, int64_t units = 1);
  // Sets how many units are in use in total, for things of which some have no ticket.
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

// Returns the holder for a client of which only "HOST:PORT" is known.
inline std::string HolderAt(const std::string& address) { return "address " + address.substr(0, address.rfind(':')); }

}  // namespace keel::server
