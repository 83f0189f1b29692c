#pragma once

// Stands between a client and a server of this machine, and does to their connections what networks do.

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/synchronization/mutex.h"
#include "tools/local_cluster/socket_relay.h"

namespace keel::testing {

// Thread-safe. The destructor ends every connection.
class FaultyProxy {
 public:
  enum class Mode {
    kPass,
    kLoseReplies,  // Requests arrive, answers vanish. Ends, for what is connected by then, with a broken connection.
    kCut,          // Nothing arrives, in either direction, and nobody is told; connections stay as they are.
  };

  explicit FaultyProxy(const std::string& target);  // "127.0.0.1:port"
  ~FaultyProxy();
  FaultyProxy(const FaultyProxy&) = delete;
  FaultyProxy& operator=(const FaultyProxy&) = delete;

  const std::string& address() const { return relay_->address(); }
  void Set(Mode mode);
  // kCut as soon as the next request has been answered. REQUIRES: connections are idle now.
  void CutAfterNextAnswer();
  // Ends every connection; what was sent while the mode was kCut then never arrives. Returns when that is done.
  void Break();

  // Whatever the mode, the next request on a connection that is idle now does not arrive, and the connection breaks for
  // the client.
  void KeepBackNextRequest();
  // It arrives after all; returns when the server has answered it. REQUIRES: one has been kept back.
  void DeliverLate();

 private:
  using Chunk = tools::SocketRelay::Chunk;
  struct Link {
    bool is_broken = false;
    bool has_lost = false;  // An answer, so that the rest makes no sense.
    bool is_late = false;   // Its request was kept back, and its client has gone.
    std::string late;       // What was kept back,
    std::string answer;     // and what the server has sent since, or since CutAfterNextAnswer().
  };

  // What has become of the request that was kept back.
  enum class Late { kNone, kKept, kDelivering, kAnswered };

  void BreakIf(const std::function<bool(const Link&)>& selects);
  bool Forward(const Chunk& chunk);
  // Waits while the network is cut. Returns whether the chunk is to be sent.
  bool Admit(const Chunk& chunk);
  // Collects a whole request, and then blocks until it has been delivered and answered.
  void KeepBack(Link& link, Chunk chunk) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Await(const std::function<bool()>& holds) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  absl::Mutex mu_;  // It guards all but the relay.
  Mode mode_ = Mode::kPass;
  bool cut_after_answer_ = false;
  bool keep_back_ = false;
  bool stop_ = false;
  Late late_ = Late::kNone;
  std::map<size_t, Link> links_;
  const std::unique_ptr<tools::SocketRelay> relay_;
};

}  // namespace keel::testing
