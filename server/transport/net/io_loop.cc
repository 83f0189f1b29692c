#include "server/transport/net/io_loop.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "base/thread_name.h"

namespace keel::server {

void IoLoop::Start(const char* name) {
  work_.emplace(context_.get_executor());
  thread_ = std::thread([this, name] {
    NameThread(name);
    of_this_thread_ = this;
    context_.run();
  });
}

void IoLoop::Post(std::function<void()> work) {
  absl::MutexLock lock(&mu_);
  if (!ended_) boost::asio::post(context_, std::exchange(work, nullptr));
}

void IoLoop::Join() {
  work_.reset();
  if (thread_.joinable()) thread_.join();
  {
    absl::MutexLock lock(&mu_);
    ended_ = true;
  }
  context_.restart();
  context_.poll();
}

}  // namespace keel::server
