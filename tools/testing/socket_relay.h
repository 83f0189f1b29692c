#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"

namespace keel::testing {

// Forwards a loopback port to a Unix socket, and can hold back or drop the connections. Each connection has a thread
// and a fixed buffer for each direction. Thread-safe.
class SocketRelay {
 public:
  static absl::StatusOr<std::unique_ptr<SocketRelay>> Start(const std::string& socket_path);
  ~SocketRelay();

  const std::string& address() const { return address_; }
  bool TargetListens() const;
  void SetPaused(bool paused);
  // Returns once every connection that existed before the call is closed.
  void Drop();

 private:
  struct Link {
    ~Link();

    int client = -1;
    int server = -1;
    bool dropped = false;  // The relay's mutex guards it.
    std::atomic<int> open_directions = 2;
    std::thread requests;
    std::thread responses;
  };

  SocketRelay() = default;
  // Returns a connected socket, or -1.
  int DialTarget() const;
  void Listen();
  void AcceptPending() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Copy(Link& link, int from, int to);
  // Blocks during a pause. Returns false if the link has been dropped.
  bool AwaitPassage(const Link& link);

  std::string socket_path_;
  std::string address_;
  int listener_ = -1;
  std::thread acceptor_;
  std::atomic<bool> stopping_ = false;

  absl::Mutex mu_;
  bool paused_ ABSL_GUARDED_BY(mu_) = false;
  std::list<Link> links_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::testing
