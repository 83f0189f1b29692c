#pragma once

#include <atomic>
#include <cstdint>

namespace keel::server {

// How much of a stream waits to be sent, and whether its sender wants to be told when there is room again. Thread-safe.
class SendRoom {
 public:
  // `bytes` more wait. False: enough for now; one Give() will say when there is room.
  bool Take(int64_t bytes) {
    if (waiting_.fetch_add(bytes) + bytes < kHigh) return true;
    wanted_.store(true);
    return waiting_.load() < kLow && wanted_.exchange(false);
  }
  // `bytes` have left. True: the sender is to be told that there is room.
  bool Give(int64_t bytes) { return waiting_.fetch_sub(bytes) - bytes < kLow && wanted_.exchange(false); }

 private:
  static constexpr int64_t kHigh = 64 << 10;
  static constexpr int64_t kLow = 16 << 10;

  std::atomic<int64_t> waiting_{0};
  std::atomic<bool> wanted_{false};
};

}  // namespace keel::server
