#include "client/src/io_thread.h"

#include "base/clock.h"

namespace keel::client {
namespace {

// A poll that reads a socket still reports a timeout, and leaves the completions to the next poll. What was read may
// also complete nothing.
constexpr int kPollsBeforeFlush = 3;

}  // namespace

thread_local IoThread* IoThread::current_ = nullptr;

IoThread::IoThread() {
  thread_ = std::thread([this] {
    current_ = this;
    void* tag = nullptr;
    bool ok = false;
    while (Next(&tag, &ok)) static_cast<QueueTag*>(tag)->Done(ok);
  });
}

SendBatch* IoThread::BatchFor(const grpc::CompletionQueue* queue) {
  return current_ != nullptr && &current_->queue_ == queue ? &current_->batch_ : nullptr;
}

void IoThread::Stop() {
  if (!thread_.joinable()) return;
  queue_.Shutdown();
  thread_.join();
}

bool IoThread::Next(void** tag, bool* ok) {
  for (int polls = 0; polls < kPollsBeforeFlush && !batch_.empty() && !batch_.IsOverdue(Clock::Real().Now()); ++polls) {
    if (queue_.AsyncNext(tag, ok, gpr_inf_past(GPR_CLOCK_MONOTONIC)) == grpc::CompletionQueue::GOT_EVENT) return true;
  }
  batch_.Flush();
  return queue_.Next(tag, ok);
}

}  // namespace keel::client
