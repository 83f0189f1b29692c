#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"

namespace keel::tools {

// Forwards a loopback port to another one or to a Unix socket, and can hold back or drop the connections. Each
// connection has a thread and a fixed buffer for each direction. Thread-safe.
class SocketRelay {
 public:
  // The result of one read from a connection.
  struct Chunk {
    // Returns false if the receiver has gone.
    bool Send() const;

    size_t connection = 0;  // Connections are numbered from 0 in the order of their arrival.
    bool is_request = false;
    bool is_first = true;
    std::string_view bytes;  // It is empty when the sender has closed.
    int from = -1;
    int to = -1;
  };
  // A forwarder sends, delays or discards a chunk, on the thread of its direction. Returning false ends the connection.
  // Drop() and the destructor wait for it.
  using Forwarder = std::function<bool(const Chunk&)>;

  // `target` is "127.0.0.1:PORT" or the path of a Unix socket. The relay listens on `port`, or on a free one if that is
  // 0.
  static absl::StatusOr<std::unique_ptr<SocketRelay>> Start(const std::string& target, Forwarder forward = &Chunk::Send,
                                                            uint16_t port = 0);
  ~SocketRelay();

  const std::string& address() const { return address_; }
  bool TargetListens() const;
  void SetPaused(bool paused);
  // Returns how many connections have arrived, including the closed ones.
  size_t CountConnections();
  // Closes the connections that `selects` accepts, or all if it is null, and returns once they are closed.
  void Drop(const std::function<bool(size_t connection)>& selects = nullptr);

 private:
  struct Link {
    ~Link();

    size_t number = 0;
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

  std::string target_;
  Forwarder forward_;
  std::string address_;
  int listener_ = -1;
  std::thread acceptor_;
  std::atomic<bool> stopping_ = false;

  absl::Mutex mu_;
  bool paused_ ABSL_GUARDED_BY(mu_) = false;
  size_t accepted_ ABSL_GUARDED_BY(mu_) = 0;
  std::list<Link> links_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::tools
