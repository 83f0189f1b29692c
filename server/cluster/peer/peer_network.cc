#include "server/cluster/peer/peer_network.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "proto/health.pb.h"
#include "server/cluster/peer/delivery.h"
#include "server/cluster/peer/heartbeat_pace.h"
#include "server/cluster/peer/lease_forward.h"
#include "server/cluster/peer/member_forward.h"
#include "server/cluster/peer/peer_addresses.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_link.h"
#include "server/cluster/peer/peer_method.h"
#include "server/cluster/peer/peer_ping.h"
#include "server/cluster/peer/peer_port.h"
#include "server/cluster/peer/peer_probe.h"
#include "server/cluster/peer/peer_service.h"
#include "server/cluster/peer/snapshot_sender.h"
#include "server/transport/net/client_io.h"
#include "server/transport/net/detached_tasks.h"
#include "server/transport/rpc/rpc_channel.h"

namespace keel::server {
namespace {

constexpr absl::Duration kPingInterval = absl::Seconds(3);
constexpr absl::Duration kPingTimeoutMin = absl::Seconds(1);
// While a process ends, its listening socket may outlive a connection for a moment.
constexpr absl::Duration kProbePatience = absl::Milliseconds(300);

PeerSelf SelfOf(const PeerNetworkOptions& options) {
  return {.cluster_id = options.cluster_id,
          .id = options.self,
          .directory = options.directory,
          .process = options.process,
          .recovered = options.recovered,
          .peer_urls = options.peer_urls,
          .beginning = options.beginning,
          .former_beginning = options.former_beginning,
          .is_admitted = options.is_admitted,
          .abstains = options.abstains,
          .ancestry = options.ancestry,
          .check_later_side = options.check_later_side,
          .earlier_processes = options.earlier_processes};
}

absl::Status Check(const PeerNetworkOptions& options) {
  for (const PeerAddress& peer : options.peers) {
    if (peer.urls.empty()) {
      return absl::InvalidArgumentError(absl::StrCat("member ", HexId(peer.id), " has no peer URLs"));
    }
  }
  return absl::OkStatus();
}

// Whether this member's process answers at all, which is all that peers want to know (PeerPing).
void AddHealthMethod(RpcMethods* methods) {
  using grpc::health::v1::HealthCheckRequest;
  using grpc::health::v1::HealthCheckResponse;
  AddPeerMethod<HealthCheckRequest, HealthCheckResponse>(
      methods, "grpc.health.v1.Health", "Check",
      [](const HealthCheckRequest&, absl::Time, const PeerAnswer<HealthCheckResponse>& answer) {
        HealthCheckResponse response;
        response.set_status(HealthCheckResponse::SERVING);
        answer(std::move(response));
      });
}

// Removes what a process that died has left: parts of snapshots, on their way out or in, and backups.
absl::Status PrepareScratchDir(const std::string& dir) {
  if (dir.empty()) return absl::OkStatus();
  std::error_code error;
  std::filesystem::create_directories(dir, error);
  if (error) return absl::UnavailableError(absl::StrCat("create ", dir, ": ", error.message()));
  for (const auto& entry : std::filesystem::directory_iterator(dir, error)) {
    std::error_code ignored;
    std::filesystem::remove_all(entry.path(), ignored);
  }
  return absl::OkStatus();
}

class PeerNetworkImpl final : public PeerNetwork {
 public:
  PeerNetworkImpl(const PeerNetworkOptions& options, storage::StateStore* store)
      : options_(options),
        identity_(SelfOf(options)),
        raft_service_(
            &identity_, &delivery_, options.snapshots,
            {.newcomer = [this](const PeerAddress& peer, uint64_t index) { Expect(peer, index); },
             .caller = [this](raft::MemberId peer, const std::vector<Url>& moved_to) { Meet(peer, moved_to); },
             .acknowledge = [this](raftpb::PeerAck* ack) { ReportAddresses(ack); }}),
        port_(&io_,
              {.message_bytes_max = options.message_bytes_max,
               .tls = options.tls.server,
               .checks_addresses = options.tls.checks_addresses,
               .election_timeout = options.election_timeout},
              &methods_),
        lease_client_(&identity_),
        member_service_(&identity_, store,
                        [this](const auto& hello, const auto& verdict) { raft_service_.NoteRefusal(hello, verdict); }),
        snapshots_({.scratch_dir = options.scratch_dir,
                    .chunk_bytes = options.snapshot_chunk_bytes,
                    .observer = options.snapshots},
                   &identity_, store, &delivery_),
        heartbeats_(options.heartbeat_late) {
    raft_service_.AddTo(&methods_);
    AddLeaseForwardMethods(&methods_, &identity_, &delivery_);
    member_service_.AddTo(&methods_, options.on_member_change);
    AddHealthMethod(&methods_);
    if (options.add_methods) options.add_methods(&methods_);
    if (options.joining) identity_.SetJoining();
    identity_.SetMoved(options.moved_to);
    identity_.RecallStarts(options.seen);
  }

  ~PeerNetworkImpl() override { Stop(); }

  absl::Status Listen(const std::vector<Url>& urls) {
    KEEL_RETURN_IF_ERROR(port_.Bind(urls));
    port_.Start();
    return absl::OkStatus();
  }

  // Who calls as soon as this member listens must be known by then.
  void MeetPeers() {
    for (const PeerAddress& peer : options_.peers) identity_.Expect(peer.id, 0);
    if (options_.book.has_value()) identity_.SetBook(*options_.book);
  }

  void Dial() {
    for (const PeerAddress& peer : options_.peers) Expect(peer, 0);
    if (options_.book.has_value()) SetBook(*options_.book);
    if (!options_.answered) return;
    ping_.emplace(
        kPingInterval, std::max(kPingTimeoutMin, options_.election_timeout), [this] { return PingTargets(); },
        [this](raft::MemberId peer, absl::Duration took) { NoteRoundTrip(peer, took); });
  }

  // --- raft::Transport

  void Send(std::vector<raft::Message> messages) override {
    if (messages.empty()) return;
    heartbeats_.Sent(messages);
    const raft::MemberId to = messages.front().to;
    const bool one_peer = std::all_of(messages.begin(), messages.end(), [to](const auto& m) { return m.to == to; });
    if (one_peer) {
      SendTo(to, std::move(messages));
      return;
    }
    std::map<raft::MemberId, std::vector<raft::Message>> by_peer;
    for (raft::Message& message : messages) by_peer[message.to].push_back(std::move(message));
    for (auto& [id, batch] : by_peer) SendTo(id, std::move(batch));
  }

  bool Reaches(raft::MemberId peer) const override {
    const std::shared_ptr<PeerLink> link = LinkTo(peer);
    return link != nullptr && link->connected();
  }

  std::vector<raft::FeederHint> FeederHints() override {
    std::vector<raft::FeederHint> hints;
    bool lacks_round_trip = false;
    {
      absl::ReaderMutexLock lock(&mu_);
      for (const auto& [id, peer] : peers_) {
        hints.push_back({.id = id,
                         .round_trip_us = peer.round_trip_us,
                         .preference = PreferenceOf(options_.replicate_from, id, peer.name, peer.addresses.listed)});
        if (hints.back().preference == 0 && std::ranges::count(nearby_, id) > 0) {
          hints.back().preference = static_cast<int>(options_.replicate_from.size()) + 1;
        }
        lacks_round_trip = lacks_round_trip || (!peer.round_trip_us.has_value() && peer.link->connected());
      }
    }
    if (lacks_round_trip && ping_) ping_->Hurry();
    return hints;
  }

  void SendSnapshot(raft::MemberId follower, raft::Term term) override {
    const std::shared_ptr<RpcChannel> channel = ChannelTo(follower);
    if (channel == nullptr) {
      delivery_.WithNode([&](raft::Node& node) {
        node.ReportSnapshotSent(follower, absl::NotFoundError("no such peer"), raft::EntryId());
      });
      return;
    }
    snapshots_.Send(follower, term, channel);
  }

  // --- LeaseForwarder

  void Renew(raft::MemberId leader, std::vector<storage::LeaseId> ids, absl::Time deadline,
             absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) override {
    const std::shared_ptr<RpcChannel> channel = ChannelTo(leader);
    if (channel == nullptr) return done(errors::kNoLeader());
    lease_client_.Renew(channel.get(), ids, deadline, std::move(done));
  }

  void TimeToLive(raft::MemberId leader, storage::LeaseId id, absl::Time deadline,
                  absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) override {
    const std::shared_ptr<RpcChannel> channel = ChannelTo(leader);
    if (channel == nullptr) return done(errors::kNoLeader());
    lease_client_.TimeToLive(channel.get(), id, deadline, std::move(done));
  }

  void RecordRenewals(raft::MemberId to, const peer::RecordRenewalsRequest& request, absl::Time deadline,
                      Recorded done) override {
    // Without the check, every round would dial a member that is down.
    const std::shared_ptr<RpcChannel> channel = Reaches(to) ? ChannelTo(to) : nullptr;
    if (channel == nullptr) return done(absl::UnavailableError("the member is not connected"));
    lease_client_.RecordRenewals(channel.get(), request, deadline, std::move(done));
  }

  void RecallRenewals(raft::MemberId to, const peer::RecallRenewalsRequest& request, absl::Time deadline,
                      Recalled done) override {
    // Without the check, every round would dial a member that is down.
    const std::shared_ptr<RpcChannel> channel = Reaches(to) ? ChannelTo(to) : nullptr;
    if (channel == nullptr) return done(absl::UnavailableError("the member is not connected"));
    lease_client_.RecallRenewals(channel.get(), request, deadline, std::move(done));
  }

  void AskForClients(raft::MemberId to, const peer::LeaseClientsRequest& request, absl::Time deadline,
                     ClientsFound done) override {
    const std::shared_ptr<RpcChannel> channel = ChannelTo(to);
    if (channel == nullptr) return done(absl::UnavailableError("the member is not connected"));
    lease_client_.AskForClients(channel.get(), request, deadline, std::move(done));
  }

  // --- PeerNetwork

  void Attach(raft::Node* node, LeaseTarget* leases, Delivery::IncomingDir incoming_dir) override {
    delivery_.Attach(node, leases, std::move(incoming_dir));
  }

  void SetChangeTarget(MemberChangeTarget* target) override {
    member_service_.SetTarget(target);
    if (target == nullptr) member_client_.Stop();
  }

  void SetRefusalListener(
      std::function<void(raftpb::PeerAck::Refusal refusal, const std::string& reason)> refused) override {
    absl::MutexLock lock(&mu_);
    refused_ = std::move(refused);
  }

  void Admit(uint64_t founding_id) override {
    identity_.Admit(founding_id);
    absl::ReaderMutexLock lock(&mu_);
    for (const auto& [id, peer] : peers_) peer.link->DialNow();
  }

  uint64_t founding_id() const override { return identity_.founding_id(); }
  bool is_admitted() const override { return identity_.is_admitted(); }
  std::vector<PeerStart> SeenStarts() const override { return identity_.SeenStarts(); }
  raftpb::PeerHello Hello() const override { return identity_.HelloTo(raft::kNobody); }
  raftpb::PeerAck Introduce(raftpb::PeerHello hello) const override {
    hello.set_to(identity_.self().value());
    return member_service_.Introduce(hello);
  }
  void SetHasLeader(bool has_leader) override { identity_.SetHasLeader(has_leader); }

  void SetBook(const PeerBook& book) override {
    identity_.SetBook(book);
    raft_service_.JudgeAgain();
    absl::MutexLock lock(&mu_);
    if (stopped_) return;
    std::map<raft::MemberId, std::vector<Url>> wanted;
    for (const storage::MemberRecord& member : book.members) {
      const raft::MemberId id(member.id);
      if (id == identity_.self()) continue;
      std::vector<Url> urls = UsableUrls(member.peer_urls);
      if (urls.empty()) {
        KEEL_LOG_ERROR("a member has no peer URL that can be dialled; update it", {{"peer", HexId(id)}});
        continue;
      }
      wanted[id] = std::move(urls);
    }
    for (auto it = peers_.begin(); it != peers_.end();) {
      const auto still = wanted.find(it->first);
      // Expected by a later entry than the book knows, perhaps at another address.
      const bool ahead = it->second.expected > book.applied;
      if (ahead || still != wanted.end()) {
        if (!ahead) List(&it->second, still->second);
        ++it;
        continue;
      }
      Retire(it->second);
      it = peers_.erase(it);
    }
    for (auto& [id, urls] : wanted) Add({.id = id, .urls = std::move(urls)}, 0);
    for (const storage::MemberRecord& member : book.members) {
      if (const auto found = peers_.find(raft::MemberId(member.id)); found != peers_.end()) {
        found->second.name = member.name;
      }
    }
    WarnOfUnknownFeeders(book);
    DropQuiet();
  }

  void Expect(const PeerAddress& peer, uint64_t index) override {
    identity_.Expect(peer.id, index);
    absl::MutexLock lock(&mu_);
    if (stopped_ || peer.id == identity_.self() || identity_.IsRemoved(peer.id)) return;
    const auto found = peers_.find(peer.id);
    if (found == peers_.end()) return Add(peer, index);
    found->second.expected = std::max(found->second.expected, index);
    // The entry may need this very link to be committed, and the member may not be at its new address yet, or never be.
    std::vector<Url> urls = peer.urls;
    for (const Url& url : found->second.addresses.listed) {
      if (std::find(urls.begin(), urls.end(), url) == urls.end()) urls.push_back(url);
    }
    List(&found->second, std::move(urls));
  }

  void SetMoved(std::vector<std::string> urls) override {
    if (identity_.moved_to() == urls) return;
    identity_.SetMoved(urls);
    if (urls.empty()) return;
    // It is said when a connection begins.
    absl::MutexLock lock(&mu_);
    if (stopped_) return;
    for (auto& [id, peer] : peers_) {
      Retire(peer);
      peer.link = NewLink(id, peer.addresses.All());
      peer.link->Start();
    }
  }

  std::vector<std::string> moved_to(raft::MemberId member) const override {
    if (member == identity_.self()) return identity_.moved_to();
    absl::ReaderMutexLock lock(&mu_);
    const auto found = peers_.find(member);
    std::vector<std::string> texts;
    if (found == peers_.end()) return texts;
    for (const Url& url : found->second.addresses.moved_to) texts.push_back(url.ToString());
    return texts;
  }

  void SetNearby(std::vector<raft::MemberId> members) override {
    absl::MutexLock lock(&mu_);
    nearby_ = std::move(members);
  }

  void EndSnapshots() override { snapshots_.Cancel(); }

  absl::StatusOr<peer::ChangeResponse> ForwardChange(raft::MemberId leader, peer::ChangeRequest request,
                                                     absl::Time deadline) override {
    const std::shared_ptr<RpcChannel> channel = ChannelTo(leader);
    if (channel == nullptr) return NotLeaderError();
    request.set_founding_id(identity_.founding_id());
    return member_client_.Change(channel.get(), request, deadline);
  }

  std::vector<PeerCounters> counters() const override {
    absl::ReaderMutexLock lock(&mu_);
    std::vector<PeerCounters> all;
    for (const auto& [id, peer] : peers_) {
      const PeerService::Received received = raft_service_.received(id);
      all.push_back({.peer = id,
                     .sent_bytes = peer.link->sent_bytes(),
                     .received_bytes = received.bytes,
                     .sent_failures = peer.link->sent_failures(),
                     .received_failures = received.refused,
                     .disconnections = peer.link->disconnections(),
                     .connected = peer.link->connected()});
    }
    return all;
  }

  int connected() const override {
    absl::ReaderMutexLock lock(&mu_);
    return static_cast<int>(
        std::count_if(peers_.begin(), peers_.end(), [](const auto& p) { return p.second.link->connected(); }));
  }

  absl::Time connected_since(raft::MemberId peer) const override {
    absl::ReaderMutexLock lock(&mu_);
    const auto found = peers_.find(peer);
    return found == peers_.end() ? absl::InfiniteFuture() : found->second.link->connected_since();
  }

  uint64_t refused_messages() const override { return raft_service_.refused_messages(); }
  uint64_t refused_callers() const override { return raft_service_.refused_callers(); }
  uint64_t refused_handshakes() const override { return port_.refused_handshakes(); }
  uint64_t late_heartbeats() const override { return heartbeats_.late(); }

  void Stop() override {
    absl::MutexLock stop_lock(&stop_mu_);
    std::vector<std::shared_ptr<PeerLink>> links;
    {
      absl::MutexLock lock(&mu_);
      if (stopped_) return;
      stopped_ = true;
      links = std::move(retired_);
      for (auto& [id, peer] : peers_) links.push_back(peer.link);
    }
    for (const auto& link : links) link->BeginStop();
    if (ping_) ping_->Stop();
    probes_.Stop();
    port_.Stop();
    raft_service_.Stop();
    snapshots_.Stop();  // Still reports how its transfers ended.
    for (const auto& link : links) link->AwaitStopped();
    lease_client_.Stop();
    member_client_.Stop();
    member_service_.SetTarget(nullptr);
    delivery_.Detach();
    io_.Stop();
  }

 private:
  // Shared with those who are using them while they are retired.
  struct Peer {
    std::shared_ptr<PeerLink> link;
    std::shared_ptr<RpcChannel> channel;
    PeerAddresses addresses;
    uint64_t expected = 0;  // By this log entry, if that is not applied yet.
    std::string name = {};  // Empty until the book has it.
    std::optional<uint64_t> round_trip_us = {};
  };

  // One slow answer says little about the distance, so the figure falls at once and rises slowly.
  void NoteRoundTrip(raft::MemberId id, absl::Duration took) {
    options_.answered(id, took);
    const auto took_us = static_cast<uint64_t>(absl::ToInt64Microseconds(took));
    absl::MutexLock lock(&mu_);
    const auto found = peers_.find(id);
    if (found == peers_.end()) return;
    const uint64_t before_us = found->second.round_trip_us.value_or(took_us);
    found->second.round_trip_us = std::min(took_us, before_us + before_us / 2 + 1);
  }

  void WarnOfUnknownFeeders(const PeerBook& book) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const std::string unknown = UnknownFeeders(options_.replicate_from, identity_.self(), book.members);
    if (std::exchange(unknown_feeders_, unknown) == unknown || unknown.empty()) return;
    KEEL_LOG_WARN("--replicate-from names no other member; this observer takes the log from another one",
                  {{"replicate-from", unknown}});
  }

  std::vector<PeerPing::Peer> PingTargets() const {
    absl::ReaderMutexLock lock(&mu_);
    std::vector<PeerPing::Peer> targets;
    for (const auto& [id, peer] : peers_) {
      if (peer.link->connected()) targets.push_back({.id = id, .channel = peer.channel});
    }
    return targets;
  }

  void Add(const PeerAddress& peer, uint64_t expected) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (peers_.contains(peer.id) || peer.urls.empty()) return;
    Peer added{.addresses = {.moved_to = {}, .listed = peer.urls, .hints = {}}, .expected = expected};
    added.addresses.tries_tls = options_.tls.server != nullptr;
    for (const PeerAddress& hint : options_.hints) {
      if (hint.id == peer.id) added.addresses.hints = hint.urls;
    }
    const std::vector<Url> urls = added.addresses.All();
    added.link = NewLink(peer.id, urls);
    added.channel = NewChannel(urls);
    const std::shared_ptr<PeerLink> link = added.link;
    peers_[peer.id] = std::move(added);
    link->Start();
  }

  std::shared_ptr<RpcChannel> NewChannel(const std::vector<Url>& urls) {
    const ClientConnection::Options connection{.message_bytes_max = options_.message_bytes_max,
                                               .dial = {.tls = options_.tls.client}};
    return std::make_shared<RpcChannel>(&io_, urls, connection.WithTimeoutsOfAtLeast(options_.election_timeout));
  }

  std::shared_ptr<PeerLink> NewLink(raft::MemberId id, const std::vector<Url>& dialled) {
    return std::make_shared<PeerLink>(
        PeerLinkOptions{.peer = id,
                        .urls = dialled,
                        .queue_bytes_max = options_.queue_bytes_max,
                        .queue_messages_max = options_.queue_messages_max,
                        .message_bytes_max = options_.message_bytes_max,
                        .tls = options_.tls.client,
                        .redial_min = options_.redial_min,
                        .redial_max = options_.redial_max,
                        .election_timeout = options_.election_timeout},
        &io_, &identity_,
        PeerLinkEvents{
            .reachable = [this, id] { delivery_.WithNode([id](raft::Node& node) { node.ReportReachable(id); }); },
            .unreachable = [this, id] { delivery_.WithNode([id](raft::Node& node) { node.ReportUnreachable(id); }); },
            .broken =
                [this, id](const std::vector<Url>& urls) {
                  ReplaceChannel(id);
                  Probe(id, urls);
                },
            .refused = [this](raftpb::PeerAck::Refusal refusal,
                              const std::string& reason) { Refused(refusal, reason); },
            .acknowledged = [this](const raftpb::PeerAck& ack) { LearnAddresses(ack); }});
  }

  // By the list of members it is there. That may be a replayed, earlier move, so what the peer has said when it called
  // stays until the list agrees or the peer calls again.
  void List(Peer* peer, std::vector<Url> urls) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (peer->addresses.listed == urls) return;
    peer->addresses.listed = std::move(urls);
    if (peer->addresses.moved_to == peer->addresses.listed) peer->addresses.moved_to.clear();
    peer->addresses.reported.clear();
    Readdress(peer);
  }

  // A peer has called, so it is there, and has said where.
  void Meet(raft::MemberId id, const std::vector<Url>& moved_to) {
    absl::MutexLock lock(&mu_);
    const auto found = peers_.find(id);
    if (found == peers_.end()) return;
    found->second.addresses.hints.clear();
    // A peer whose move is in the log names no address, and this member's list may still lack the move.
    if (!moved_to.empty()) found->second.addresses.reported.clear();
    found->second.addresses.moved_to = moved_to;
    Readdress(&found->second);
    found->second.link->DialNow();
  }

  // Two members that have both moved cannot call each other. A third one, which both have called, tells the later
  // caller where the earlier one is.
  void ReportAddresses(raftpb::PeerAck* ack) const {
    absl::ReaderMutexLock lock(&mu_);
    for (const auto& [id, peer] : peers_) {
      raftpb::PeerAck::Address* const address = ack->add_addresses();
      address->set_member_id(id.value());
      const PeerAddresses& known = peer.addresses;
      for (const Url& url : known.moved_to.empty() ? known.listed : known.moved_to) {
        address->add_peer_urls(url.ToString());
      }
    }
  }

  void LearnAddresses(const raftpb::PeerAck& ack) override {
    absl::MutexLock lock(&mu_);
    if (stopped_) return;
    for (const raftpb::PeerAck::Address& address : ack.addresses()) {
      const auto found = peers_.find(raft::MemberId(address.member_id()));
      if (found == peers_.end() || found->second.link->connected()) continue;
      found->second.addresses.Report(UsableUrls({address.peer_urls().begin(), address.peer_urls().end()}));
      Readdress(&found->second);
    }
  }

  // Where it is dialled from now on; a connection that is there stays.
  void Readdress(Peer* peer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const std::vector<Url> urls = peer->addresses.All();
    if (peer->link->urls() == urls) return;
    peer->link->SetUrls(urls);
    peer->channel = NewChannel(urls);
  }

  // What broke the stream of messages has probably stalled the connection for calls too. TCP retransmits on that
  // connection only seconds after the network has healed, so later calls get a new one.
  void ReplaceChannel(raft::MemberId id) {
    absl::MutexLock lock(&mu_);
    const auto found = peers_.find(id);
    if (found != peers_.end()) found->second.channel = NewChannel(found->second.link->urls());
  }

  void Retire(const Peer& peer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    peer.link->BeginStop();
    retired_.push_back(peer.link);
  }

  // Those that have come to rest since.
  void DropQuiet() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    std::erase_if(retired_, [](const auto& link) { return link->stopped(); });
  }

  // A broken connection is a dead process, a dead machine or a dead network; the first can be told at once.
  void Probe(raft::MemberId peer, const std::vector<Url>& urls) {
    auto liveness = std::make_shared<Liveness>();
    const absl::Duration timeout = std::max(kProbePatience, options_.election_timeout / 4);
    probes_.Run([urls, liveness, timeout] { *liveness = ProbePeer(urls, timeout); },
                [this, peer, liveness] {
                  if (*liveness != Liveness::kEnded) return;
                  KEEL_LOG_INFO("the process of a peer has ended",
                                {{"member", HexId(identity_.self())}, {"peer", HexId(peer)}});
                  delivery_.WithNode([peer](raft::Node& node) { node.ReportPeerDied(peer); });
                });
  }

  void Refused(raftpb::PeerAck::Refusal refusal, const std::string& reason) {
    // If both foundings have a leader, neither may end the members of the other.
    if (refusal == raftpb::PeerAck::OTHER_HISTORY && identity_.has_leader()) return;
    std::function<void(raftpb::PeerAck::Refusal, const std::string&)> refused;
    {
      absl::ReaderMutexLock lock(&mu_);
      refused = refused_;
    }
    if (refused) refused(refusal, reason);
  }

  std::shared_ptr<RpcChannel> ChannelTo(raft::MemberId id) const {
    absl::ReaderMutexLock lock(&mu_);
    const auto found = peers_.find(id);
    return found == peers_.end() ? nullptr : found->second.channel;
  }

  std::shared_ptr<PeerLink> LinkTo(raft::MemberId id) const {
    absl::ReaderMutexLock lock(&mu_);
    const auto found = peers_.find(id);
    return found == peers_.end() ? nullptr : found->second.link;
  }

  void SendTo(raft::MemberId to, std::vector<raft::Message> messages) {
    if (const std::shared_ptr<PeerLink> link = LinkTo(to)) link->Send(std::move(messages));
  }

  const PeerNetworkOptions options_;
  PeerIdentity identity_;
  Delivery delivery_;
  PeerService raft_service_;
  ClientIo io_{"peer-io"};
  RpcMethods methods_;
  PeerPort port_;
  LeaseForwardClient lease_client_;
  MemberService member_service_;
  MemberClient member_client_;
  SnapshotSender snapshots_;
  HeartbeatPace heartbeats_;
  DetachedTasks probes_;
  std::optional<PeerPing> ping_;

  // Not held while a link calls back; links may be called under it.
  mutable absl::Mutex mu_;
  std::map<raft::MemberId, Peer> peers_ ABSL_GUARDED_BY(mu_);
  std::vector<std::shared_ptr<PeerLink>> retired_ ABSL_GUARDED_BY(mu_);  // Until nothing of theirs runs any more.
  std::function<void(raftpb::PeerAck::Refusal, const std::string&)> refused_ ABSL_GUARDED_BY(mu_);
  std::string unknown_feeders_ ABSL_GUARDED_BY(mu_);  // As last logged.
  std::vector<raft::MemberId> nearby_ ABSL_GUARDED_BY(mu_);
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  absl::Mutex stop_mu_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<PeerNetwork>> PeerNetwork::Start(const PeerNetworkOptions& options,
                                                                storage::StateStore* store) {
  KEEL_RETURN_IF_ERROR(Check(options));
  KEEL_RETURN_IF_ERROR(PrepareScratchDir(options.scratch_dir));
  auto network = std::make_unique<PeerNetworkImpl>(options, store);
  network->MeetPeers();
  KEEL_RETURN_IF_ERROR(network->Listen(options.listen));
  network->Dial();
  return network;
}

}  // namespace keel::server
