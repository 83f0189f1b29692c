#pragma once

// Carries the requests of joining.proto between the processes behind --join.

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>
#include "absl/synchronization/mutex.h"
#include "base/url.h"
#include "server/cluster/joining/applicant.h"
#include "server/cluster/peer/peer_calls.h"
#include "server/cluster/peer/peer_method.h"

namespace keel::server {

// Only one thread at a time may call Ask(). The other methods are thread-safe.
class JoinPeers {
 public:
  struct Options {
    std::vector<Url> addresses;  // The value of --join.
    std::shared_ptr<TlsSource> tls;
    absl::Duration timeout;  // The time that a peer gets to answer a survey.
    std::string tls_advice;  // What to do about a failed handshake.
  };
  using Serve = std::function<void(const joining::Request&, absl::Time deadline, const PeerAnswer<joining::Standing>&)>;

  explicit JoinPeers(Options options);

  // Registers the methods. `serve` must not block. `on_grant` hears of each JOIN request that is granted.
  void AddTo(RpcMethods* methods, const Serve& serve, const PeerCallObserver& on_grant = nullptr);

  // Blocks until each recipient has answered or failed. A survey goes to every address that the names of --join have
  // now, and to the other processes that have called or been mentioned.
  JoinSurvey Ask(const Applicant::Round& round);
  // Ends the connections and their thread, until the next Ask(). It must not run beside Ask().
  void Rest();
  // Makes all calls fail from now on.
  void Stop() { calls_.Stop(); }

 private:
  using Results = std::map<std::string, absl::StatusOr<joining::Standing>>;  // By URL.

  std::vector<std::string> NoteCaller(const joining::Request& request);
  Results Call(const std::set<std::string>& urls, const joining::Request& request);
  JoinSurvey Survey(const joining::Request& request);
  std::set<std::string> Mentioned(const Results& results);
  void NoteSilence(const Url& address, const std::vector<Url>& resolved, const Results& results,
                   JoinSurvey* survey) const;

  const Options options_;
  const uint64_t process_;
  std::unique_ptr<ClientIo> io_;
  std::map<std::string, std::unique_ptr<RpcChannel>> channels_;  // By URL.
  std::map<uint64_t, std::string> found_at_;  // The URL at which each process answered the last survey.
  PeerCalls calls_;
  absl::Mutex mu_;
  std::map<std::string, absl::Time> callers_ ABSL_GUARDED_BY(mu_);  // When each URL's process last called.
};

}  // namespace keel::server
