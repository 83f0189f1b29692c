#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/time/time.h"
#include "client/src/channel_socket.h"

namespace keel::client {

// Lets requests that are started in a row share TCP segments. gRPC writes each request by itself, and every segment
// costs both sides a pass through the network stack and the server a wake-up. So the sockets are corked (TCP_CORK)
// until the batch is flushed. The bytes and their order stay the same. If the batch's thread blocks, the kernel sends
// the bytes after about 200 ms. Owned by one thread.
class SendBatch {
 public:
  static constexpr absl::Duration kAgeMax = absl::Milliseconds(4);

  // How many requests a batch may hold while so many calls are in flight; 0: too few for batching to pay.
  // `is_spread`: the requests of a batch take turns over all connections, instead of sharing one.
  static int64_t Capacity(int64_t calls_in_flight, int64_t connections, bool is_spread);

  SendBatch() = default;
  ~SendBatch() { Flush(); }
  SendBatch(const SendBatch&) = delete;
  SendBatch& operator=(const SendBatch&) = delete;

  // To be called before a request is written to `socket`. A full or overdue batch is flushed first.
  void Add(const std::shared_ptr<ChannelSocket>& socket, int64_t capacity, absl::Time now);
  void Flush();

  bool empty() const { return requests_ == 0; }
  bool IsOverdue(absl::Time now) const { return now - began_ >= kAgeMax; }
  // The batch has begun, and Add() would not flush it.
  bool IsOpen(int64_t capacity, absl::Time now) const { return !empty() && requests_ < capacity && !IsOverdue(now); }

 private:
  struct CorkedSocket {
    std::shared_ptr<ChannelSocket> socket;
    int fd;
  };

  std::vector<CorkedSocket> corked_;
  int64_t requests_ = 0;
  absl::Time began_;
};

}  // namespace keel::client
