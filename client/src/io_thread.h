#pragma once

#include <grpcpp/completion_queue.h>

#include <thread>

#include "client/src/send_batch.h"

namespace keel::client {

// What a completion queue gives back. Done() runs on the I/O thread of that queue.
class QueueTag {
 public:
  virtual ~QueueTag() = default;
  virtual void Done(bool ok) = 0;
};

// A completion queue and the thread that runs its completions. The thread flushes its SendBatch before it waits.
class IoThread {
 public:
  IoThread();
  ~IoThread() { Stop(); }

  grpc::CompletionQueue* queue() { return &queue_; }

  // The batch of the calling thread, if that thread serves `queue`; otherwise null.
  static SendBatch* BatchFor(const grpc::CompletionQueue* queue);

  // Runs the remaining completions and joins the thread. Idempotent. REQUIRES: no further use of the queue.
  void Stop();

 private:
  // False when the queue has been shut down and drained.
  bool Next(void** tag, bool* ok);

  static thread_local IoThread* current_;
  grpc::CompletionQueue queue_;
  SendBatch batch_;
  std::thread thread_;
};

}  // namespace keel::client
