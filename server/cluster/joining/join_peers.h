#pragma once

// Carries the requests of joining.proto between processes.

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>
#include "absl/synchronization/mutex.h"
#include "base/url.h"
#include "proto/raft.pb.h"
#include "server/cluster/joining/applicant.h"
#include "server/cluster/peer/peer_calls.h"
#include "server/cluster/peer/peer_method.h"

namespace keel::server {

// Only one thread at a time may call Ask(), Copy(), Lend() or Rest(). The other methods are thread-safe.
class JoinPeers {
 public:
  struct Options {
    std::vector<Url> addresses;  // The value of --join, which may be empty.
    std::shared_ptr<TlsSource> tls;
    absl::Duration timeout;  // The time that a peer gets to answer a survey.
    std::string tls_advice;  // What to do about a failed handshake.
  };
  using Serve = std::function<void(const joining::Request&, absl::Time deadline, const PeerAnswer<joining::Standing>&)>;

  explicit JoinPeers(Options options);

  // Registers the methods. `serve` must not block. `on_grant` hears of each JOIN request that is granted.
  void AddTo(RpcMethods* methods, const Serve& serve, const PeerCallObserver& on_grant = nullptr);

  // For a process that runs no Raft: refuses Raft's streams, and has the surveys ask their callers.
  void NoteRaftCallers(RpcMethods* methods);

  // Blocks until each recipient has answered or failed. A survey goes to the peer URLs in `known`, to every address
  // that the names of --join have now, and to the other processes that have called or been mentioned. With
  // Haste::kQuick they get half the time. `seeker` may be null. Otherwise the survey also looks at its FormerUrls(),
  // without saying who calls, and takes in the stragglers that it finds.
  enum class Haste : uint8_t { kPatient, kQuick };
  Survey Ask(const Applicant::Round& round, const std::set<std::string>& known, Haste haste = Haste::kPatient,
             const joining::Standing* seeker = nullptr);
  // Returns the processes that have answered the last survey at the addresses of --join. This one may be among them.
  // It must not run beside Ask().
  struct Seed {
    uint64_t cluster_id = 0;
    uint64_t member_id = 0;
    bool has_leader = false;
  };
  const std::vector<Seed>& seeds() const { return seeds_; }
  using Results = std::map<std::string, absl::StatusOr<joining::Standing>>;  // By URL.
  // Asks at each URL without saying who calls, and calls nobody whom the answers mention.
  Results LookAt(const std::set<std::string>& urls);
  // These ask a process of the last survey for a piece of its state, and for entries of its log.
  absl::StatusOr<joining::CopyResponse> Copy(uint64_t process, const joining::CopyRequest& request);
  absl::StatusOr<joining::LendResponse> Lend(uint64_t process, const joining::LendRequest& request);
  // Ends the connections and their thread, until the next Ask(). It must not run beside Ask().
  void Rest();
  // Makes all calls fail from now on.
  void Stop() { calls_.Stop(); }

 private:
  std::vector<std::string> NoteCaller(const joining::Request& request);
  template <typename Response, typename Request>
  absl::StatusOr<Response> Fetch(uint64_t process, const char* method, const Request& request);
  // Those of `urls` that are also in `strangers` get an empty request.
  Results Call(const std::set<std::string>& urls, const joining::Request& request,
               const std::set<std::string>& strangers = {});
  void AskOlderVersions(const joining::Request& request, Results* results);
  Survey AskEverybody(const joining::Request& request, std::set<std::string> urls, const joining::Standing* seeker);
  // Calls `urls`, and at the same time looks for stragglers, which then count as callers.
  Results CallAndSeek(std::set<std::string> urls, const joining::Request& request, const joining::Standing& seeker);
  std::set<std::string> Mentioned(const Results& results);
  void NoteSilence(const Url& address, const std::vector<Url>& resolved, const Results& results, Survey* survey) const;

  const Options options_;
  const uint64_t process_;
  absl::Duration timeout_;  // For the current Ask().
  std::unique_ptr<ClientIo> io_;
  std::map<std::string, std::unique_ptr<RpcChannel>> channels_;  // By URL.
  std::map<uint64_t, std::string> found_at_;  // The URL at which each process answered the last survey.
  std::vector<Seed> seeds_;
  PeerCalls calls_;
  absl::Mutex mu_;
  std::map<std::string, absl::Time> callers_ ABSL_GUARDED_BY(mu_);  // When each URL's process last called.
  std::set<std::string> raft_callers_ ABSL_GUARDED_BY(mu_);  // Those of `callers_` that took this process for a member.
};

// Adds a member's verdict on the caller's hello to its standing.
void DescribeRefusal(const raftpb::PeerAck& ack, joining::Standing* standing);

// Returns OK if the empty process that has sent `request` answers at one of its peer URLs, when it is dialled as a
// member would be. It blocks.
absl::Status CallBack(const joining::Request& request, const JoinPeers::Options& options);

}  // namespace keel::server
