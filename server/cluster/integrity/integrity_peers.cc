#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/status_macros.h"
#include "proto/integrity.pb.h"
#include "server/cluster/integrity/integrity_checker.h"
#include "server/cluster/peer/peer_calls.h"
#include "server/transport/net/client_io.h"

namespace keel::server {
namespace {

constexpr size_t kMessageBytesMax = 1 << 20;
constexpr absl::Duration kHashesTimeout = absl::Seconds(2);
constexpr absl::Duration kHistoryTimeout = absl::Seconds(30);  // A peer reads its whole history.

class DialledPeers final : public IntegrityPeers {
 public:
  DialledPeers(const storage::StateStore* store, std::shared_ptr<const LiveAncestry> ancestry,
               std::shared_ptr<TlsSource> tls, absl::Duration election_timeout)
      : store_(*store), ancestry_(std::move(ancestry)), tls_(std::move(tls)), election_timeout_(election_timeout) {}

  absl::StatusOr<std::vector<storage::HashSample>> StateHashes(const storage::MemberRecord& peer) override {
    KEEL_ASSIGN_OR_RETURN(RpcChannel * channel, ChannelTo(peer));
    integrity::StateHashesRequest request;
    request.set_cluster_id(store_.cluster_id());
    request.set_founding_id(store_.beginning());
    request.set_ancestry(ancestry_->Get().SerializeAsString());
    KEEL_ASSIGN_OR_RETURN(const auto response,
                          calls_.AskAndWait<integrity::StateHashesResponse>(
                              channel, "/keel.integrity.Integrity/StateHashes", request,
                              In(std::max(kHashesTimeout, election_timeout_))));
    std::vector<storage::HashSample> samples;
    for (const auto& sample : response.samples()) samples.push_back({.index = sample.index(), .hash = sample.hash()});
    return samples;
  }

  absl::StatusOr<History> HistoryHash(const storage::MemberRecord& peer, int64_t revision) override {
    KEEL_ASSIGN_OR_RETURN(RpcChannel * channel, ChannelTo(peer));
    integrity::HistoryHashRequest request;
    request.set_cluster_id(store_.cluster_id());
    request.set_founding_id(store_.beginning());
    request.set_ancestry(ancestry_->Get().SerializeAsString());
    request.set_revision(revision);
    KEEL_ASSIGN_OR_RETURN(const auto response,
                          calls_.AskAndWait<integrity::HistoryHashResponse>(
                              channel, "/keel.integrity.Integrity/HistoryHash", request, In(kHistoryTimeout)));
    return History{.hash = response.hash(), .compact_revision = response.compact_revision()};
  }

  void Stop() override { calls_.Stop(); }

 private:
  struct Dialled {
    std::vector<std::string> urls;
    std::unique_ptr<RpcChannel> channel;
  };

  static absl::Time In(absl::Duration timeout) { return Clock::Real().Now() + timeout; }

  absl::StatusOr<RpcChannel*> ChannelTo(const storage::MemberRecord& peer) {
    Dialled& dialled = dialled_[peer.id];
    if (dialled.channel == nullptr || dialled.urls != peer.peer_urls) {
      std::vector<Url> urls;
      for (const std::string& text : peer.peer_urls) {
        KEEL_ASSIGN_OR_RETURN(Url url, ParseUrl(text));
        urls.push_back(std::move(url));
      }
      if (urls.empty()) return absl::NotFoundError("the member has no peer URL");
      const ClientConnection::Options options = {.message_bytes_max = kMessageBytesMax, .dial = {.tls = tls_}};
      dialled = {.urls = peer.peer_urls,
                 .channel = std::make_unique<RpcChannel>(&io_, std::move(urls),
                                                         options.WithTimeoutsOfAtLeast(election_timeout_))};
    }
    return dialled.channel.get();
  }

  const storage::StateStore& store_;
  const std::shared_ptr<const LiveAncestry> ancestry_;
  const std::shared_ptr<TlsSource> tls_;
  const absl::Duration election_timeout_;
  ClientIo io_{"hash-io"};
  std::map<uint64_t, Dialled> dialled_;  // The asking thread's. Bounded by the members there have ever been.
  PeerCalls calls_;
};

}  // namespace

std::unique_ptr<IntegrityPeers> DialIntegrityPeers(const storage::StateStore* store,
                                                   std::shared_ptr<const LiveAncestry> ancestry,
                                                   std::shared_ptr<TlsSource> tls, absl::Duration election_timeout) {
  return std::make_unique<DialledPeers>(store, std::move(ancestry), std::move(tls), election_timeout);
}

}  // namespace keel::server
