#include "client/src/io_thread.h"

#include "base/clock.h"

namespace keel::client {

IoThread::IoThread() {
  thread_ = std::thread([this] {
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) static_cast<QueueTag*>(tag)->Done(ok);
  });
}

void IoThread::Stop() {
  if (!thread_.joinable()) return;
  queue_.Shutdown();
  thread_.join();
}

}  // namespace keel::client
