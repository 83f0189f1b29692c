#include "server/net/io_loop.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "base/thread_name.h"

namespace keel::server {

void IoLoop::Start(const char* name, std::optional<std::chrono::nanoseconds> blocking_max) {
  work_.emplace(context_.get_executor());
  if (blocking_max.has_value()) standby_ = Standby::Create(*blocking_max);
  thread_ = std::thread([this, name] {
    NameThread(name);
    RunAsActiveThread();
  });
  if (standby_ == nullptr) return;
  second_thread_ = std::thread([this, name] {
    NameThread(name);
    if (standby_->AwaitTakeover()) RunAsActiveThread();
  });
}

void IoLoop::RunAsActiveThread() {
  do {
    SetOfThisThread(this);
    context_.run();
    SetOfThisThread(nullptr);
    const std::function<void()> work = std::exchange(blocking_work_, nullptr);
    if (work == nullptr) {
      if (standby_ != nullptr) standby_->Close();
      return;
    }
    context_.restart();
    standby_->Leave();
    work();
  } while (standby_->Return() || standby_->AwaitTakeover());
}

bool IoLoop::RunBlocking(std::function<void()> work) {
  if (standby_ == nullptr || blocking_work_ != nullptr || !standby_->IsAvailable()) return false;
  blocking_work_ = std::move(work);
  context_.stop();  // run() returns after the calling handler, and keeps the others.
  return true;
}

void IoLoop::Post(std::function<void()> work) {
  absl::MutexLock lock(&mu_);
  if (!ended_) boost::asio::post(context_, std::exchange(work, nullptr));
}

void IoLoop::Join() {
  work_.reset();
  if (thread_.joinable()) thread_.join();
  if (second_thread_.joinable()) second_thread_.join();
  {
    absl::MutexLock lock(&mu_);
    ended_ = true;
  }
  context_.restart();
  context_.poll();
}

}  // namespace keel::server
