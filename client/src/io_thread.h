#pragma once

#include <grpcpp/completion_queue.h>

#include <thread>

namespace keel::client {

// A tag in a gRPC completion queue. Done() runs on that queue's I/O thread.
class QueueTag {
 public:
  virtual ~QueueTag() = default;
  virtual void Done(bool ok) = 0;
};

// A completion queue and the thread that runs its completions.
class IoThread {
 public:
  IoThread();
  ~IoThread() { Stop(); }

  grpc::CompletionQueue* queue() { return &queue_; }

  // Runs the remaining completions and joins the thread. Idempotent. REQUIRES: no further use of the queue.
  void Stop();

 private:
  grpc::CompletionQueue queue_;
  std::thread thread_;
};

}  // namespace keel::client
