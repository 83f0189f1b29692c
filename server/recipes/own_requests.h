#pragma once

#include <atomic>
#include <memory>
#include "server/store/store.h"

namespace keel::server {

// Sends the requests of a leader's job, and limits how many are under way. The job learns of their effect from its
// watch, and repeats those that had none.
class OwnRequests {
 public:
  static constexpr absl::Duration kRepeatAfter = absl::Seconds(1);

  explicit OwnRequests(Store* store) : store_(*store) {}

  // Returns how many requests may be sent now.
  size_t available() const { return *available_; }
  void Send(FamilyRequest request) {
    --*available_;
    store_.Execute(Caller::Internal(), std::move(request), [available = available_](const auto&) { ++*available; });
  }

 private:
  Store& store_;
  const std::shared_ptr<std::atomic<size_t>> available_ = std::make_shared<std::atomic<size_t>>(500);
};

}  // namespace keel::server
