#include "server/member/server.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/processors.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/timed_wait.h"
#include "base/version.h"
#include "server/cluster/integrity/initial_check.h"
#include "server/cluster/integrity/integrity_checker.h"
#include "server/cluster/integrity/integrity_service.h"
#include "server/cluster/membership/address_keeper.h"
#include "server/cluster/membership/attribute_publisher.h"
#include "server/cluster/membership/member_changer.h"
#include "server/cluster/membership/reachability.h"
#include "server/cluster/peer/peer_network.h"
#include "server/cluster/proposer.h"
#include "server/frontend/console/console.h"
#include "server/frontend/etcd/etcd_errors.h"
#include "server/frontend/etcd/etcd_frontend.h"
#include "server/frontend/etcd/gateway/gateway.h"
#include "server/frontend/ops/cluster_sampler.h"
#include "server/frontend/ops/http_router.h"
#include "server/frontend/ops/metrics/metrics.h"
#include "server/frontend/ops/sample_service.h"
#include "server/frontend/ops/starting_handler.h"
#include "server/member/bootstrap.h"
#include "server/member/first_start.h"
#include "server/member/joining/first_state.h"
#include "server/member/joining/member_joining.h"
#include "server/member/joining/opening.h"
#include "server/member/joining/shorthands.h"
#include "server/member/joining/srv_discovery.h"
#include "server/member/layer_list.h"
#include "server/member/member_archive.h"
#include "server/member/member_auth.h"
#include "server/member/member_encryption.h"
#include "server/member/member_layers.h"
#include "server/member/member_metrics.h"
#include "server/member/member_ports.h"
#include "server/member/member_tls.h"
#include "server/member/member_versions.h"
#include "server/member/object_model.h"
#include "server/member/plain_text.h"
#include "server/member/repair/repairer.h"
#include "server/member/returning_member.h"
#include "server/member/start/ancestry_keeper.h"
#include "server/member/start/force_claim.h"
#include "server/member/start/lobby.h"
#include "server/member/start/archive_audit.h"
#include "server/member/start/earlier_starts.h"
#include "server/member/start/lookout.h"
#include "server/member/start/volume_note.h"
#include "server/member/start/waiting_page.h"
#include "server/member/start_check.h"
#include "server/store/apply/applier.h"
#include "server/store/auth/audit_log.h"
#include "server/store/auth/root_reset.h"
#include "server/store/guard/client_shares.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/lifecycle.h"
#include "server/store/member.h"
#include "server/store/metrics.h"
#include "server/store/rights/authorize.h"
#include "server/store/space_alarm.h"
#include "server/store/store.h"
#include "server/store/watch/watch_hub.h"
#include "server/transport/http/client_listener.h"
#include "server/transport/http/http_handler.h"
#include "server/transport/net/listen_socket.h"
#include "server/transport/rpc/rpc_server.h"
#include "server/upkeep/disk_watch.h"
#include "server/upkeep/maintenance.h"
#include "server/upkeep/reencryptor.h"
#include "server/upkeep/scrubber.h"
#include "storage/data_dir.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

// How long calls in progress may take to end by themselves when the member stops; with a quorum they need milliseconds.
constexpr absl::Duration kDrain = absl::Milliseconds(300);
// How long a leader that stops waits for its successor at least; a healthy one nearby needs milliseconds.
constexpr absl::Duration kFarewell = absl::Milliseconds(400);
// What a client may receive beyond the largest request (docs/protocol.md, "Limits"); larger watch responses are split.
constexpr size_t kGrpcOverheadBytes = 512u << 10;
// Undelivered events of one watch stream; those who need more catch up from the ring, which all share.
constexpr size_t kWatchBufferBytes = 1u << 20;
constexpr size_t kHttpOverheadBytes = 64u << 10;
constexpr int64_t kQuotaWarnBytes = int64_t{8} << 30;
constexpr size_t kRequestWarnBytes = 10u << 20;

std::vector<std::string> Texts(const std::vector<Url>& urls) {
  std::vector<std::string> texts;
  for (const Url& url : urls) texts.push_back(url.ToString());
  return texts;
}

void LogStart(const Config& config) {
  KEEL_LOG_INFO("starting a member", {{"name", config.name},
                                      {"data-dir", config.data_dir},
                                      {"keel-version", kVersion},
                                      {"protocol-version", kProtocolVersion},
                                      {"listen-client-urls", absl::StrJoin(Texts(config.listen_client_urls), ",")},
                                      {"listen-peer-urls", absl::StrJoin(Texts(config.listen_peer_urls), ",")},
                                      {"initial-cluster", FormatInitialCluster(config.initial_cluster)}});
  if (config.name == "default") {
    KEEL_LOG_WARN("the member has the name 'default'; give each member of a cluster a name of its own (--name)");
  }
  WarnOfUnusableRestore(config);
  WarnOfUnusedCertificates(config.client_tls, "listen-client-urls", config.DataUrls());
  WarnOfUnusedCertificates(config.peer_tls, "listen-peer-urls", config.listen_peer_urls);
  WarnOfPlainText(config.DataUrls(), config.listen_peer_urls);
  if (config.quota_backend_bytes > kQuotaWarnBytes) {
    KEEL_LOG_WARN("quota is above the recommended maximum",
                  {{"quota-bytes", config.quota_backend_bytes}, {"recommended-maximum-bytes", kQuotaWarnBytes}});
  }
  if (config.max_request_bytes > kRequestWarnBytes) {
    KEEL_LOG_WARN("exceeded recommended request limit",
                  {{"max-request-bytes", config.max_request_bytes}, {"recommended-request-bytes", kRequestWarnBytes}});
  }
}

// The peer port is bound for good only once the data is open; whether it can be is better known before anything is
// written.
absl::Status ProbeListen(const std::vector<Url>& urls) {
  for (const Url& url : urls) {
    KEEL_ASSIGN_OR_RETURN(const ListenSocket socket, OpenListenSocket(url));
    close(socket.fd);
    if (url.is_unix()) unlink(url.path.c_str());
  }
  return absl::OkStatus();
}

// The largest request that there is, as JSON: bytes become a third longer, and the names take their place.
size_t HttpBodyBytesMax(const Config& config) {
  return (config.max_request_bytes + kGrpcOverheadBytes) / 3 * 4 + kHttpOverheadBytes;
}

// Clients that all reconnect at once leave half of the processors to those that are connected.
int HandshakeThreads() { return std::clamp(UsableProcessors() / 2, 1, 8); }

class SyncTimes final : public storage::RaftLogObserver {
 public:
  explicit SyncTimes(Metrics* metrics) : metrics_(*metrics) {}
  void OnSync(absl::Duration wrote, absl::Duration synced, size_t bytes) override {
    metrics_.LogSynced(wrote, synced, bytes);
  }

 private:
  Metrics& metrics_;
};

class ApplyTimes final : public ApplyObserver {
 public:
  explicit ApplyTimes(Metrics* metrics) : metrics_(*metrics) {}
  void OnExecuted(std::string_view op, bool ok, absl::Duration took) override { metrics_.Executed(op, ok, took); }
  void OnCommitted(const OperationCounts& operations, absl::Duration took) override {
    metrics_.Committed(operations, took);
  }
  void OnBatchApplied(absl::Duration took) override { metrics_.BatchApplied(took); }
  void OnLeaseGranted(int64_t ttl) override { metrics_.LeaseGranted(ttl); }
  void OnInstalling(bool now) override { metrics_.SnapshotInstalling(now); }

 private:
  Metrics& metrics_;
};

// Tells the owner once that the member cannot go on, whichever part notices first.
class FatalOnce {
 public:
  explicit FatalOnce(std::function<void(absl::Status)> on_fatal) : on_fatal_(std::move(on_fatal)) {}
  void operator()(absl::Status status) {
    if (!told_.exchange(true)) on_fatal_(std::move(status));
  }

 private:
  const std::function<void(absl::Status)> on_fatal_;
  std::atomic<bool> told_{false};
};

class ServerImpl final : public Server {
 public:
  ServerImpl(Config config, std::function<void(absl::Status)> on_fatal)
      : config_(std::move(config)), fatal_(std::move(on_fatal)) {}
  ~ServerImpl() override { Stop(); }

  absl::Status Start() {
    absl::Status valid = ExpandShorthands(&config_);
    if (valid.ok()) valid = config_.Validate();
    if (!valid.ok()) {
      SpendForce(config_);
      return valid;
    }
    LogStart(config_);
    const bool holds_force = ClaimForce(config_);
    KEEL_RETURN_IF_ERROR(CheckFreeDescriptors());
    KEEL_RETURN_IF_ERROR(OpenClientPorts());
    KEEL_ASSIGN_OR_RETURN(auth_, ReadAuthOptions(config_));
    KEEL_ASSIGN_OR_RETURN(root_hash_, HashRootPassword(config_, auth_.bcrypt_cost));
    auth_.check_members = [this] { return versions_->Require(kUsersAndRoles); };
    KEEL_RETURN_IF_ERROR(ProbeListen(config_.listen_peer_urls));
    for (const LayerPort& port : PortsOfLayers(config_.layers)) KEEL_RETURN_IF_ERROR(ProbeListen(port.urls));
    storage::DataDir::RemoveLeftovers(config_.data_dir);
    KEEL_ASSIGN_OR_RETURN(data_, OpenData(holds_force));
    AtStop([this] { CloseState(); });
    KEEL_RETURN_IF_ERROR(CheckFreeDescriptors());  // The state keeps all its tables open.
    if (config_.initial_corrupt_check && !config_.drill && data_.store->bootstrapped()) {
      const std::unique_ptr<IntegrityPeers> peers = NewIntegrityPeers();
      KEEL_RETURN_IF_ERROR(CheckAgainstPeers(data_.identity.member_id, *data_.store, peers.get()));
    }
    CheckOwnAddress();
    KEEL_RETURN_IF_ERROR(tls_.MakeCertificates());
    ReportPeerTls();
    if (!config_.audit_log.empty()) {
      KEEL_ASSIGN_OR_RETURN(
          audit_, AuditLog::Open({.path = config_.audit_log, .reads = config_.audit_reads, .word_error = InEtcdWords}));
      AtStop([this] { audit_->Close(); });
    }
    repairer_.emplace(Repairer::Options{ElectionTimeout(), std::ref(fatal_), Joins()}, &data_);
    lookout_.emplace(&config_, tls_.peers(), &data_, std::ref(fatal_));
    CreateParts();
    KEEL_RETURN_IF_ERROR(StartPeers());
    if (IsArchiving(config_)) CreateArchiver();  // Only now: the peer network has emptied the scratch directory.
    // The front ends come before the node, so that they can still answer the calls that its stop ends.
    CreateStore();
    CreateFrontends();
    KEEL_RETURN_IF_ERROR(StartRaft());
    KEEL_RETURN_IF_ERROR(StartServing());
    return absl::OkStatus();
  }

  void OnReady(std::function<void()> ready) override {
    {
      absl::MutexLock lock(&ready_mu_);
      if (steps_until_ready_ > 0) {
        on_ready_ = std::move(ready);
        return;
      }
    }
    ready();
  }

  void OnRemoved(std::function<void()> removed) override {
    {
      absl::MutexLock lock(&ready_mu_);
      if (!removed_ || Joins()) {
        on_removed_ = std::move(removed);
        return;
      }
    }
    removed();
  }

  std::vector<Url> client_addresses() const override { return listener_->addresses(); }

  void Stop() override {
    absl::MutexLock lock(&stop_mu_);
    if (stopped_) return;
    stopped_ = true;
    if (repairer_.has_value()) repairer_->SaveLastCopy();
    if (data_.data_dir != nullptr) data_.data_dir->disk().StopWaiting();
    for (; !stops_.empty(); stops_.pop_back()) stops_.back()();
    KEEL_LOG_INFO("stopped", {{"name", config_.name}});
  }

 private:
  // Each step of the start says how it is undone, and Stop() undoes the steps in reverse order.
  void AtStop(std::function<void()> undo) { stops_.push_back(std::move(undo)); }
  template <typename Pointer>
  void StopLater(Pointer& part) {
    AtStop([&part] { part->Stop(); });
  }

  absl::Status OpenClientPorts() {
    KEEL_ASSIGN_OR_RETURN(listener_,
                          ClientListener::Bind({.listen = config_.listen_client_urls,
                                                .http_body_bytes_max = HttpBodyBytesMax(config_),
                                                .connections_max = SIZE_MAX,
                                                .share = &connections_,
                                                .handshakes = {.endpoint = "client", .threads = HandshakeThreads()}}));
    KEEL_ASSIGN_OR_RETURN(metrics_listener_, ClientListener::Bind({.listen = config_.listen_metrics_urls,
                                                                   .descriptors_kept_for_else = 100,
                                                                   .handshakes = {.endpoint = "metrics"}}));
    StopLater(listener_);
    StopLater(metrics_listener_);
    AddShareSeries(&connections_, metrics_.get());
    KEEL_RETURN_IF_ERROR(tls_.ReadFiles());
    client_front_.emplace(listener_.get(), /*takes_http2=*/true);
    metrics_front_.emplace(metrics_listener_.get(), /*takes_http2=*/false);
    ListenWherePossible();
    return absl::OkStatus();
  }

  // The certificate of --auto-tls is in the data directory, so its ports open later.
  void ListenWherePossible() {
    const auto can_listen = [this](const std::vector<Url>& urls) {
      return tls_.client_port() != nullptr || std::ranges::none_of(urls, &Url::is_tls);
    };
    if (can_listen(config_.listen_client_urls)) client_front_->Listen(tls_.client_port());
    if (can_listen(config_.listen_metrics_urls)) metrics_front_->Listen(tls_.client_port());
  }

  bool Joins() const { return !config_.join.empty(); }

  absl::StatusOr<Bootstrapped> OpenData(bool holds_force) {
    if (!config_.discovery_srv.empty() && !storage::DataDir::HasIdentity(config_.data_dir).value_or(true)) {
      DiscoverInitialCluster(&config_);
    }
    const auto on_wait = [this](const std::string& reason, const std::string& metrics) {
      for (auto* front : {&*client_front_, &*metrics_front_}) front->Refuse(reason, metrics);
      ListenWherePossible();
    };
    return Bootstrap(config_, &sync_times_, {.tls = &tls_, .on_wait = on_wait, .holds_force = holds_force});
  }

  // With --join, a member whose directory the cluster refuses joins anew instead of ending.
  void End(absl::Status why) {
    if (Joins() && why.message() == LostDirectoryText(data_.identity.member_id, data_.identity.cluster_id)) {
      return lookout_->Rejoin("the cluster has recorded another data directory for this member");
    }
    fatal_(std::move(why));
  }

  void ReportPeerTls() {
    if (const absl::Status usable = tls_.CheckPeerCertificates(); !usable.ok()) KEEL_LOG_WARN(ToStd(usable.message()));
    if (const std::string why = tls_.WhyPeerPortIsOpen(); !why.empty()) {
      KEEL_LOG_WARN("the peer port may take orders from callers that are no members", {{"reason", why}});
    }
    metrics_->AddSeries({.name = "keel_peer_port_open",
                         .help = "1 if the peer port has TLS, but may admit callers that are no members.",
                         .value = [this] { return tls_.WhyPeerPortIsOpen().empty() ? 0.0 : 1.0; }});
  }

  ReplicatedParts Parts() const { return {node_.get(), proposer_.get(), watch_.get(), leases_.get()}; }

  absl::Duration ElectionTimeout() const { return absl::Milliseconds(config_.election_ms); }

  std::unique_ptr<IntegrityPeers> NewIntegrityPeers() const {
    return DialIntegrityPeers(data_.store.get(), data_.ancestry, tls_.peers().client, ElectionTimeout());
  }

  raft::Room RoomOnDisk() {
    storage::MemberDisk& disk = data_.data_dir->disk();
    if (disk.IsLow()) return disk.IsSpent() ? raft::Room::kNone : raft::Room::kLow;
    disk.Keep();
    return raft::Room::kEnough;
  }

  void CreateParts() {
    const uint64_t member_id = data_.identity.member_id;
    const Clock* const clock = &Clock::Real();
    storage::StateStore* const store = data_.store.get();
    member_.families = &AllFamilies();
    if (!config_.open_layer_records) member_.hidden = &AllFamilies().private_prefixes();
    proposer_ = Proposer::Create(
        {.request_bytes_max = config_.max_request_bytes,
         .election_timeout = ElectionTimeout(),
         .refusal = [this](const command::Command& command) { return space_alarm_->Refusal(command); }},
        member_id, clock);
    space_alarm_ = std::make_unique<SpaceAlarm>(
        SpaceAlarm::Options{.member_id = member_id,
                            .quota_bytes = config_.quota_backend_bytes,
                            .request_timeout = RequestTimeout(),
                            .disk = [this] { return disk_watch_->Poll(); },
                            .spared = [this, member_id] { return SparedMembers(*node_, member_id); },
                            .has_caught_up = [this] { return start_gate_.is_open(); }},
        clock, store, proposer_.get());
    watch_ = WatchHub::Create({.stream_buffer_bytes_max = kWatchBufferBytes,
                               .fragment_bytes = config_.max_request_bytes + kGrpcOverheadBytes,
                               .progress_interval = config_.watch_progress_notify_interval,
                               .word_error = InEtcdWords,
                               .hidden = member_.hidden},
                              store, clock);
    leases_ = LeaseKeeper::Create({.election_timeout = ElectionTimeout()}, raft::MemberId{member_id}, clock, store);
    ancestry_.emplace(config_, &data_);
    StopLater(ancestry_);
    applier_ = Applier::Create({.incoming_dir = data_.data_dir->incoming_dir(),
                                .quota_bytes = config_.quota_backend_bytes,
                                .answer_bytes_max = config_.max_reply_bytes,
                                .on_full = [this](auto answer) { space_alarm_->Raise(std::move(answer)); },
                                .on_committed = std::bind_front(&AncestryKeeper::NoteCommitted, &*ancestry_),
                                .keeps_writes = [this] { return repairer_->KeepsWrites(); },
                                .observer = &apply_times_,
                                .families = member_.families,
                                .hidden = member_.hidden},
                               store, proposer_.get(), watch_.get(), leases_.get());
    applier_->SetMemberEvents(
        {.appended = [this](raft::Index index,
                            const std::vector<storage::MemberRecord>& members) { MembersAppended(index, members); },
         .applied = [this] { MembersApplied(); }});
    applier_->SetLeadershipListener([this](raft::Role role, raft::Term term, raft::MemberId leader) {
      if (role == raft::Role::kLeader) data_.ancestry->NoteElection(term, data_.process);
      LeadershipChanged(role, leader);
    });
  }

  void CreateArchiver() {
    archive::ArchiverOptions options = ArchiverOptionsOf(config_, data_);
    options.read_index = [this](std::function<void(bool)> done) {
      store_->Barrier([done = std::move(done)](const absl::Status& status) { done(status.ok()); });
    };
    if (!config_.archive_dir.empty()) {
      archive_audit_.emplace(&config_, &data_);
      options.guard_retention = [this] { return archive_audit_->GuardRetention(); };
    }
    archiver_ = archive::Archiver::Create(std::move(options), data_.store.get(), data_.log.get(), applier_.get());
    StopLater(archiver_);
    AddArchiveSeries(archiver_.get(), metrics_.get());
  }

  void LeadershipChanged(raft::Role role, raft::MemberId leader) {
    if (leader == leader_) return;  // A new term or role under the same leader.
    leader_ = leader;
    peers_->SetHasLeader(leader != raft::kNobody);
    metrics_->LeaderChanged(leader != raft::kNobody, role == raft::Role::kLeader);
    if (role != raft::Role::kLeader) peers_->EndSnapshots();
  }

  void MembersAppended(raft::Index index, const std::vector<storage::MemberRecord>& members) {
    for (const storage::MemberRecord& member : members) {
      peers_->Expect({.id = raft::MemberId(member.id), .urls = UsableUrls(member.peer_urls)}, index.value());
    }
  }

  void MembersApplied() {
    const PeerBook book = BookOf(*data_.store);
    peers_->SetBook(book);
    NoteOwnUrls();
    if (std::binary_search(book.removed.begin(), book.removed.end(), data_.identity.member_id)) Removed();
  }

  void Admitted(uint64_t founding_id) {
    if (data_.store->bootstrapped()) peers_->SetBook(BookOf(*data_.store));  // It now has the founders' directories.
    NoteAdmission(config_, data_.identity);
    peers_->Admit(founding_id);
  }

  // Says before anybody has tried it that no other member comes to where this one tells them to. An address of which
  // that is known is not published either.
  void CheckOwnAddress() {
    PeerPortFacts port{.listen = config_.listen_peer_urls,
                       .advertised = config_.initial_advertise_peer_urls,
                       .others = {},
                       .own_addresses = InterfaceAddresses()};
    for (const PeerAddress& peer : data_.peers)
      port.others.insert(port.others.end(), peer.urls.begin(), peer.urls.end());
    for (const storage::MemberRecord& member : data_.store->members()) {
      const std::vector<Url> urls = UsableUrls(member.peer_urls);
      if (member.id != data_.identity.member_id) {
        port.others.insert(port.others.end(), urls.begin(), urls.end());
      } else if (!data_.has_moved) {
        port.advertised = urls;
      }
    }
    const std::string why = WhyUnreachable(port);
    if (why.empty()) return;
    KEEL_LOG_WARN("no other member can reach this one", {{"reason", why}});
    data_.has_moved = false;
  }

  // For the next start: from now on it is a change of the flags that says where this member is.
  void AddressSettled() {
    const absl::Status noted = WriteSettledUrls(data_.data_dir->path(), UrlTexts(config_.initial_advertise_peer_urls));
    if (!noted.ok()) {
      KEEL_LOG_WARN("cannot note the peer URLs that this member was started with", {{"error", noted}});
    }
  }

  // Whoever has changed them changes the flags, too, and starts this member with those.
  void NoteOwnUrls() {
    if (!config_.initial_cluster_given) return;
    for (const storage::MemberRecord& member : data_.store->members()) {
      if (member.id != data_.identity.member_id) continue;
      if (ComputeMemberId(UsableUrls(member.peer_urls), config_.initial_cluster_token) == member.id) return;
      if (const absl::Status noted = data_.data_dir->OutgrowFlags(); !noted.ok()) {
        KEEL_LOG_WARN("cannot note that the own URLs have changed; start with --initial-cluster-state=existing",
                      {{"error", noted}});
      }
    }
  }

  // By the log, or because the others say so.
  void Removed() {
    std::function<void()> removed;
    {
      absl::MutexLock lock(&ready_mu_);
      if (removed_) return;
      removed_ = true;
      removed = std::move(on_removed_);
    }
    if (Joins()) return lookout_->Rejoin("the member has been removed");
    KEEL_LOG_WARN("the member has been permanently removed from the cluster",
                  {{"local-member-id", absl::StrCat(absl::Hex(data_.identity.member_id))},
                   {"cluster-id", absl::StrCat(absl::Hex(data_.identity.cluster_id))},
                   {"data-dir", data_.data_dir->path()},
                   {"error", std::string(RemovedError(data_.identity.member_id).message())}});
    if (removed) removed();
  }

  void RefusedByPeer(raftpb::PeerAck::Refusal refusal, const std::string& reason) {
    // An older copy must end before it votes. The lookout weighs all other refusals against the members that run.
    if (refusal != raftpb::PeerAck::FORGETFUL || start_gate_.is_open()) return;
    repairer_->OnForgotten(absl::FailedPreconditionError(reason));
  }

  absl::Status StartPeers() {
    const raft::MemberId self{data_.identity.member_id};
    PeerNetworkOptions peer_options;
    peer_options.cluster_id = data_.identity.cluster_id;
    peer_options.self = self;
    peer_options.directory = {.id = data_.identity.directory_id, .starts = data_.identity.starts};
    peer_options.process = data_.process;
    peer_options.recovered = {data_.initial.hard_state.term, data_.initial.last};
    peer_options.abstains = data_.KnowsOfLoss();
    peer_options.seen = data_.seen;
    peer_options.earlier_processes = EarlierProcesses(data_.join_file->record());
    peer_options.ancestry = data_.ancestry;
    peer_options.check_later_side = std::bind_front(&Lookout::CheckLaterSide, &*lookout_);
    peer_options.peer_urls = Texts(config_.initial_advertise_peer_urls);
    peer_options.joining = !data_.store->bootstrapped();
    peer_options.beginning = data_.founding->id();
    peer_options.former_beginning = data_.founding->record().origin();
    // A member that is not admitted neither calls nor accepts anybody.
    peer_options.is_admitted = data_.founding->record().admitted() && !config_.drill;
    peer_options.peers = data_.peers;
    peer_options.hints = data_.hints;
    if (data_.has_moved) peer_options.moved_to = UrlTexts(config_.initial_advertise_peer_urls);
    if (data_.store->bootstrapped()) peer_options.book = BookOf(*data_.store);
    peer_options.listen = config_.listen_peer_urls;
    // The largest entry must get through, and another one wait behind it.
    peer_options.message_bytes_max = std::max(peer_options.message_bytes_max, config_.max_request_bytes + (1u << 20));
    peer_options.queue_bytes_max = std::max(peer_options.queue_bytes_max, 2 * peer_options.message_bytes_max);
    integrity_service_.emplace(data_.identity.cluster_id, data_.store.get(),
                               std::bind_front(&Lookout::CheckSide, &*lookout_));
    founding_ = FoundingService::Create(FoundingOptionsOf(config_, data_, tls_.peers().client), data_.founding.get(),
                                        data_.store.get(), proposer_.get());
    peer_options.on_member_change = [this](const RpcHeaders& headers, const absl::Status& outcome) {
      if (audit_ != nullptr) AuditPeerChange(headers, outcome, audit_.get());
    };
    peer_options.add_methods = [this, audit = peer_options.on_member_change](RpcMethods* methods) {
      lookout_->AddTo(methods, audit);
      founding_->AddTo(methods);
      integrity_service_->AddTo(methods);
      sample_service_.AddTo(methods);
    };
    peer_options.tls = tls_.peers();
    peer_options.scratch_dir = data_.data_dir->incoming_dir();
    peer_options.answered = [this](raft::MemberId peer, absl::Duration took) {
      metrics_->PeerAnswered(peer.value(), took);
    };
    peer_options.snapshots = metrics_->snapshots();
    peer_options.election_timeout = ElectionTimeout();
    peer_options.heartbeat_late = 2 * absl::Milliseconds(config_.heartbeat_ms);
    peer_options.replicate_from = NamedFeedersOf(config_);
    KEEL_ASSIGN_OR_RETURN(peers_, PeerNetwork::Start(peer_options, data_.store.get()));
    for (const auto& [peer, index] : data_.expected) peers_->Expect(peer, index.value());
    StopLater(peers_);
    return absl::OkStatus();
  }

  absl::Status StartRaft() {
    raft::NodeOptions node_options;
    node_options.core.id = raft::MemberId(data_.identity.member_id);
    node_options.core.heartbeat_ticks = 1;
    node_options.core.election_ticks = static_cast<int>(config_.election_ms / config_.heartbeat_ms);
    node_options.core.seed = Random::EntropySeed();
    node_options.core.known_commit = data_.known_commit;
    node_options.core.awaits_all_voters = data_.identity.starts > 1;
    node_options.tick = absl::Milliseconds(config_.heartbeat_ms);
    node_options.log_entries_kept = config_.snapshot_catchup_entries;
    raft::StateMachine* state_machine = applier_.get();
    if (archiver_ != nullptr) state_machine = archiver_.get();
    KEEL_ASSIGN_OR_RETURN(
        node_, raft::Node::Start(node_options, data_.initial, data_.log.get(), peers_.get(), state_machine,
                                 &Clock::Real(), [this](const absl::Status& why) { repairer_->OnFailure(why); }));
    member_.node = node_.get();
    // Before it stands for election.
    (void)disk_watch_.emplace([this] { return RoomOnDisk(); }, node_.get()).Poll();
    peers_->SetRefusalListener(
        [this](raftpb::PeerAck::Refusal refusal, const std::string& reason) { RefusedByPeer(refusal, reason); });
    changer_ =
        MemberChanger::Start({.cluster_id = data_.identity.cluster_id,
                              .member_id = data_.identity.member_id,
                              .rules = {.strict = config_.strict_reconfig_check, .learners_max = config_.max_learners},
                              .token = config_.initial_cluster_token,
                              .request_timeout = RequestTimeout(),
                              .catch_up_max = std::max(absl::Seconds(1), ElectionTimeout()),
                              .promoted = [this](const absl::Status& result) { metrics_->LearnerPromoted(result); },
                              .allows_observers = [this] { return versions_->Require(kObservers); },
                              .authorize =
                                  [&state = *data_.store](const auth::Identity& who) {
                                    return Authorize(*state.auth(), state, who, {.who = Needs::Who::kRoot});
                                  },
                              .word_error = InEtcdWords,
                              .gives_votes = !Joins(),
                              .check_plan =
                                  [this](const MemberPlan& plan) {
                                    return Joins() ? CheckFitsSize(*data_.store, plan) : absl::OkStatus();
                                  }},
                             &Clock::Real(), node_.get(), data_.store.get(), proposer_.get(), peers_.get());
    member_.changer = changer_.get();
    StopLater(changer_);
    StartParts(Parts(), peers_.get(), &start_gate_);
    AtStop([this] { StopParts(Parts()); });
    peers_->SetChangeTarget(changer_.get());
    AtStop([this] { peers_->SetChangeTarget(nullptr); });
    AddressKeeper::Options address{.member_id = data_.identity.member_id,
                                   .has_moved = data_.has_moved,
                                   .patience = 5 * ElectionTimeout(),
                                   .request_timeout = RequestTimeout()};
    if (config_.advertise_peer_urls_given) address.urls = UrlTexts(config_.initial_advertise_peer_urls);
    if (data_.has_moved) NoteMoveBegins(data_.data_dir->path(), address.urls);
    address_keeper_ = AddressKeeper::Start(address, &Clock::Real(), node_.get(), data_.store.get(), peers_.get(),
                                           changer_.get(), [this] { AddressSettled(); });
    StopLater(address_keeper_);
    peers_->Attach(node_.get(), leases_.get(),
                   [this](const raft::SnapshotMeta& meta) { return applier_->IncomingSnapshotDir(meta); });
    founding_->Start(node_.get(), {.admitted = [this](uint64_t founding_id) { Admitted(founding_id); },
                                   .removed = [this] { Removed(); },
                                   .failed = [this](absl::Status status) { End(std::move(status)); }});
    StopLater(founding_);
    metrics_->AddInfo("keel_founding_waiting_info",
                      "1 while this member awaits a founding or its admission, for the cause in the label reason.",
                      [this] {
                        const std::string reason = founding_->waits_for();
                        return reason.empty() ? Metrics::Labels() : Metrics::Labels{{"reason", reason}};
                      });
    return absl::OkStatus();
  }

  void CreateStore() {
    member_.cluster_id = data_.identity.cluster_id;
    member_.member_id = data_.identity.member_id;
    member_.name = config_.name;
    member_.zone = config_.zone;
    member_.scratch_dir = data_.data_dir->incoming_dir();
    member_.limits.request_bytes_max = config_.max_request_bytes;
    member_.limits.txn_ops_max = config_.max_txn_ops;
    member_.limits.quota_bytes = config_.quota_backend_bytes;
    member_.disk_room = [this] { return data_.data_dir->disk().BytesUntilLow(); };
    member_.limits.request_timeout = RequestTimeout();
    member_.limits.election_timeout = ElectionTimeout();
    member_.data_health = [this] { return repairer_->Health(); };
    member_.downgrade_obstacles = std::bind_front(AskDowngradeObstacles, &member_, tls_.peers().client);
    member_.scrub = [this](ScrubDone done) { scrubber_->Request(std::move(done)); };
    member_.clock = &Clock::Real();
    member_.rollback = rollback_.emplace(config_.lock_grace, data_.join_file.get()).gate();
    member_.start_gate = &start_gate_;
    member_.state = data_.store.get();
    member_.proposer = proposer_.get();
    member_.watch = watch_.get();
    member_.leases = leases_.get();
    member_.space_alarm = space_alarm_.get();
    member_.metrics = metrics_.get();
    member_.audit = audit_.get();
    member_.certificate_users = config_.client_tls.files.client_cert_auth;
    store_.emplace(&member_, Store::Options{.election_timeout = ElectionTimeout(),
                                            .read_threads = std::clamp(UsableProcessors() / 2, 2, 8),
                                            .replies = {.total_bytes = config_.reply_memory_bytes,
                                                        .request_bytes = config_.max_reply_bytes},
                                            .auth = auth_,
                                            .limits = config_.client_limits});
    AtStop([this] { store_->Join(); });
    locks_.emplace(&*store_, LocksOfLayers());
    layers_.emplace(&config_, &member_, &*store_, &connections_, tls_.client_port(), [this](uint64_t id) {
      return std::ranges::any_of(peers_->counters(),
                                 [id](const PeerCounters& each) { return each.peer.value() == id && !each.connected; });
    });
    metrics_->AddSource([this](Metrics::Scrape& scrape) {
      ScrapeReplies(store_->reply_stats(), scrape);
      for (const api::NamespaceStatus& status : store_->namespaces()) ScrapeNamespace(status, scrape);
    });
  }

  void CreateFrontends() {
    etcd_.emplace(&*store_, &*locks_, metrics_.get(), config_.trace, config_.name, ObjectModel());
    StopLater(etcd_);
    const size_t message_bytes_max = config_.max_request_bytes + kGrpcOverheadBytes;
    rpc_ = RpcServer::Start(
        {.session = {.message_bytes_max = message_bytes_max,
                     .calls_max = config_.max_concurrent_streams,
                     .ping_min_time = config_.grpc_keepalive_min_time,
                     .http_body_bytes_max = HttpBodyBytesMax(config_),
                     .word_error = InEtcdWords},
         .keepalive_interval = config_.grpc_keepalive_interval,
         .keepalive_timeout = config_.grpc_keepalive_timeout,
         // The raft, log and apply threads want processors, too.
         .threads = UsableProcessors() / 4,
         .serve_http = [this](HttpRequest request,
                              HttpDone done) { listener_->Serve(std::move(request), std::move(done)); }},
        &etcd_->methods);
    StopLater(rpc_);
    // The listeners run already, for /livez. From now on they must stop before the parts that they hand requests to.
    StopLater(listener_);
    StopLater(metrics_listener_);
    AtStop([this] { sample_service_.Stop(); });
    if (config_.gateway && config_.console) {
      console_ = Console::Start(&*store_, std::make_unique<ClusterSampler>(&member_, tls_.peers().client));
      StopLater(console_);
    }
    if (config_.gateway) {
      gateway_ = Gateway::Create({.methods = &etcd_->methods, .message_bytes_max = message_bytes_max});
      StopLater(gateway_);
    }
    AtStop([this] { layers_->Join(); });
    AtStop([this] { etcd_->object_service.Stop(); });
    http_ = CreateHttpRouter(&member_, HttpScope::kClient, config_.gateway ? layers_->AddRoutes(gateway_.get()) : nullptr,
                             HttpAccessOf(config_, config_.listen_client_urls), console_.get());
    metrics_http_ = CreateHttpRouter(&member_, HttpScope::kMetrics);
  }

  absl::Duration RequestTimeout() const { return absl::Seconds(5) + 2 * ElectionTimeout(); }

  // Starts the parts that look for damage and repair it.
  void StartChecks() {
    const auto observer_differs = [this](const absl::Status& why) { data_.store->NoteIfDamage(why).IgnoreError(); };
    integrity_ = IntegrityChecker::Start({.member_id = data_.identity.member_id,
                                          .interval = config_.compact_hash_check_time,
                                          .history_interval = config_.corrupt_check_time,
                                          .request_timeout = RequestTimeout(),
                                          .observer_differs = observer_differs},
                                         &Clock::Real(), data_.store.get(), node_.get(), proposer_.get(),
                                         NewIntegrityPeers());
    metrics_->AddSource([this](Metrics::Scrape& scrape) { ScrapeIntegrity(integrity_->counts(), scrape); });
    StopLater(integrity_);
    AtStop([this] { data_.store->EndLongReads(); });
    scrubber_.emplace(Scrubber::Options{config_.scrub_interval, config_.scrub_bytes_per_second},
                      Scrubber::Data{data_.data_dir.get(), data_.store.get(), data_.log.get()}, metrics_.get());
    StopLater(scrubber_);
    repairer_->Start(&member_, &*store_, peers_.get());
    StopLater(repairer_);
  }

  void AdmitClients() {
    client_front_->Listen(tls_.client_port());
    metrics_front_->Listen(tls_.client_port());
    metrics_->AddSource([this](Metrics::Scrape& scrape) {
      const uint64_t of_clients = listener_->refused_handshakes() + metrics_listener_->refused_handshakes();
      tls_.Report({.client = of_clients, .peer = peers_->refused_handshakes()}, scrape);
    });
    AtStop([this] { listener_->StopAccepting(); });
    // A member that has just joined may be the only one to see an outage, and its own metrics are not served yet.
    const auto show_advice = [this, shown = Metrics::Labels()](const std::string& obstacle) mutable {
      const Metrics::Labels advice = lookout_->advice();
      if (std::exchange(shown, advice) == advice) return;
      const std::string page = WaitingPage({}, obstacle, advice, SetAsideBytes(config_.data_dir));
      for (auto* front : {&*client_front_, &*metrics_front_}) front->Refuse(obstacle, page);
    };
    opening_.emplace(root_hash_, data_.join_file.get(), &member_, &*store_, [this] { OpenToClients(); }, show_advice);
    StopLater(opening_);
  }

  void OpenToClients() {
    layers_->AdmitClients();
    client_front_->Open(http_.get(), std::bind_front(&RpcServer::TakeOver, rpc_.get()));
    metrics_front_->Open(metrics_http_.get());
    for (const Url& url : listener_->addresses()) {
      KEEL_LOG_INFO(url.is_tls() ? "serving client traffic securely"
                                 : "serving client traffic insecurely; this is strongly discouraged!",
                    {{"address", url.ToString()}});
    }
    AdvanceToReady();
  }

  absl::Status StartServing() {
    AtStop([this] { Drain(); });
    StopLater(locks_);
    store_->Start();
    StopLater(store_);
    const auto ask_versions = [this](const std::vector<storage::MemberRecord>& members) {
      return AskVersions(members, data_.identity.cluster_id, tls_.peers().client, ElectionTimeout());
    };
    versions_ = std::make_unique<VersionKeeper>(
        VersionKeeper::Options{.member_id = member_.member_id,
                               .ask = ask_versions,
                               .interval = config_.downgrade_check_time,
                               .request_timeout = RequestTimeout(),
                               .has_caught_up = [this] { return start_gate_.is_open(); }},
        &Clock::Real(), data_.store.get(), proposer_.get());
    StopLater(versions_);
    member_.versions = versions_.get();
    metrics_->AddSource([this](Metrics::Scrape& scrape) {
      ScrapeSettings(config_, scrape);
      scrape.Counter("etcd_server_heartbeat_send_failures_total", "Heartbeats that this leader sent late.",
                     peers_->late_heartbeats());
      const char* const help = "Connections and messages that were refused at the peer port.";
      scrape.Counter("keel_peer_refused_total", help, peers_->refused_callers(), {{"what", "connection"}});
      scrape.Counter("keel_peer_refused_total", help, peers_->refused_messages() + node_->status().refused_messages,
                     {{"what", "message"}});
    });

    Maintenance::Options maintenance;
    maintenance.revisions_per_step = config_.compaction_batch_limit;
    maintenance.pause_between_steps = config_.compaction_sleep_interval;
    maintenance.auto_compaction_mode = config_.auto_compaction_mode;
    KEEL_ASSIGN_OR_RETURN(maintenance.auto_compaction,
                          ParseRetention(config_.auto_compaction_mode, config_.auto_compaction_retention));
    maintenance.saved = [this](absl::Duration took) { metrics_->StateSaved(took); };
    maintenance.compacted = [this](absl::Duration took, std::optional<absl::Duration> ended) {
      metrics_->HistoryRemoved(took, ended);
    };
    maintenance_ =
        Maintenance::Start(maintenance, &Clock::Real(), data_.store.get(), data_.log.get(), node_.get(), &*store_,
                           space_alarm_.get(), [this](const absl::Status& why) { repairer_->OnFailure(why); });
    StopLater(maintenance_);
    StartChecks();
    ReportEncryption(config_, data_.key_scope->keys(), metrics_.get());
    reencryptor_.emplace(&data_.key_scope->keys(), data_.data_dir.get(), data_.store.get(), metrics_.get());
    StopLater(reencryptor_);
    if (archiver_ != nullptr) archiver_->Start();
    if (archive_audit_.has_value()) {
      archive_audit_->Start(&member_);
      StopLater(archive_audit_);
    }
    joining_.emplace(&config_, &data_, &member_, peers_.get());
    StopLater(joining_);
    rollback_->Start(&member_, &*store_, LocksOfLayers(), data_.identity.starts);
    StopLater(rollback_);
    lookout_->Start({&member_, peers_.get(), &*joining_, &*repairer_, &*rollback_, [this] { Removed(); }});
    StopLater(lookout_);
    StopLater(layers_);
    KEEL_RETURN_IF_ERROR(layers_->Start());
    AdmitClients();
    sample_service_.Serve(&member_);

    AttributePublisher::Options publish;
    publish.attributes.set_member_id(data_.identity.member_id);
    publish.attributes.set_name(config_.name);
    for (const Url& url : config_.advertise_client_urls) publish.attributes.add_client_urls(url.ToString());
    publish.attributes.set_directory_id(data_.identity.directory_id);
    publish.attributes.set_starts(data_.identity.starts);
    publish.attributes.set_version(OwnVersion());
    publish.has_state = [this] { return data_.store->bootstrapped(); };
    publish.attempt_timeout = RequestTimeout();
    publisher_ = AttributePublisher::Start(
        publish, proposer_.get(), &Clock::Real(), [this] { Published(); },
        [this](const absl::Status& status) {
          if (absl::IsNotFound(status)) {
            Removed();
          } else {
            fatal_(status);
          }
        });
    StopLater(publisher_);
    AtStop([this] { TakeLeave(); });
    return absl::OkStatus();
  }

  // The member's own announcement has been applied, and with it all that came before.
  void Published() {
    start_gate_.Open();
    joining_->Wake();
    ProposeRootReset(data_.data_dir->path(), member_);
    KEEL_LOG_INFO(
        "published local member to cluster through raft",
        {{"local-member-id", absl::StrCat(absl::Hex(member_.member_id))},
         {"local-member-attributes", absl::StrCat("{Name:", config_.name, " ClientURLs:[",
                                                  absl::StrJoin(Texts(config_.advertise_client_urls), " "), "]}")},
         {"cluster-id", absl::StrCat(absl::Hex(member_.cluster_id))}});
    AdvanceToReady();
  }

  void AdvanceToReady() {
    std::function<void()> ready;
    {
      absl::MutexLock lock(&ready_mu_);
      if (--steps_until_ready_ > 0) return;
      ready = std::move(on_ready_);
    }
    KEEL_LOG_INFO("ready to serve client requests");
    if (ready) ready();
  }

  // What others are better told before this member is gone.
  void TakeLeave() {
    bool removed;
    {
      absl::MutexLock lock(&ready_mu_);
      removed = removed_;
    }
    if (removed) {
      // The entry that removed this member, if it led, has yet to be known as committed everywhere.
      absl::SleepFor(std::min(kFarewell, 3 * absl::Milliseconds(config_.heartbeat_ms)));
      return;
    }
    const raft::MemberId successor = ChooseSuccessor(
        node_->status(), [this](raft::MemberId id) { return peers_->connected_since(id) != absl::InfiniteFuture(); });
    if (successor == raft::kNobody) return;
    KEEL_LOG_INFO("handing leadership over before stopping", {{"to", absl::StrCat(absl::Hex(successor.value()))}});
    struct Handover {
      Notification ended;
      absl::Status status;
    };
    auto handover = std::make_shared<Handover>();
    // A handover takes two round trips, and an election timeout has room for at least five.
    const absl::Duration timeout = std::max(kFarewell, ElectionTimeout() * 2 / 5);
    node_->TransferLeadership(successor, Clock::Real().Now() + timeout, [handover](const absl::Status& status) {
      handover->status = status;
      handover->ended.Notify();
    });
    if (!handover->ended.WaitFor(timeout)) {
      KEEL_LOG_WARN("leadership was not taken over in time; the others elect a leader by themselves");
    } else if (!handover->status.ok()) {
      KEEL_LOG_WARN("leadership was not taken over", {{"error", handover->status}});
    }
  }

  // Calls in progress get a moment to end by themselves. The parts that they wait for stop next, which ends the rest.
  void Drain() const {
    const absl::Time drained = Clock::Real().Now() + kDrain;
    while (metrics_->CallsInProgress() > 0 && Clock::Real().Now() < drained) absl::SleepFor(absl::Milliseconds(1));
  }

  void CloseState() const {
    if (const absl::Status status = data_.store->Close(); !status.ok()) {
      KEEL_LOG_ERROR("the state was not closed cleanly; the log makes up for it", {{"error", status}});
    }
  }

  // In the order of their making; each may use those above it.
  Config config_;
  FatalOnce fatal_;
  const std::unique_ptr<Metrics> metrics_ =
      CreateMetrics(config_.metrics, config_.warning_apply_duration, [this] { return peers_->counters(); });
  SyncTimes sync_times_{metrics_.get()};
  ApplyTimes apply_times_{metrics_.get()};
  raft::MemberId leader_ = raft::kNobody;  // The raft thread's.
  AuthOptions auth_;
  std::unique_ptr<AuditLog> audit_;
  std::string root_hash_;
  Bootstrapped data_;
  std::optional<MemberJoining> joining_;
  std::optional<RollbackKeeper> rollback_;
  std::optional<Lookout> lookout_;
  std::optional<ArchiveAudit> archive_audit_;  // The member has one with --archive-dir.
  std::optional<AncestryKeeper> ancestry_;
  std::optional<Repairer> repairer_;
  std::optional<Scrubber> scrubber_;
  std::optional<Reencryptor> reencryptor_;
  std::unique_ptr<Proposer> proposer_;
  std::unique_ptr<SpaceAlarm> space_alarm_;
  std::unique_ptr<WatchHub> watch_;
  std::unique_ptr<LeaseKeeper> leases_;
  std::unique_ptr<Applier> applier_;
  std::optional<IntegrityService> integrity_service_;
  SampleService sample_service_;
  std::unique_ptr<FoundingService> founding_;
  std::unique_ptr<PeerNetwork> peers_;
  std::unique_ptr<archive::Archiver> archiver_;  // Null: this member does not archive.
  std::unique_ptr<raft::Node> node_;
  std::optional<DiskWatch> disk_watch_;  // The maintenance job's, once that runs.
  std::unique_ptr<MemberChanger> changer_;
  StartGate start_gate_;
  std::unique_ptr<AddressKeeper> address_keeper_;
  Member member_;
  std::unique_ptr<VersionKeeper> versions_;
  std::optional<Store> store_;
  std::optional<Locks> locks_;
  std::optional<EtcdFrontend> etcd_;
  std::unique_ptr<RpcServer> rpc_;
  std::unique_ptr<Gateway> gateway_;
  std::unique_ptr<Console> console_;  // Null: switched off.
  std::unique_ptr<HttpHandler> http_;
  std::unique_ptr<HttpHandler> metrics_http_;
  MemberTls tls_{&config_};
  FairShare connections_{"connections", config_.client_limits.connections};
  std::unique_ptr<ClientListener> listener_;
  std::unique_ptr<ClientListener> metrics_listener_;
  std::optional<StartingHandler> client_front_;
  std::optional<StartingHandler> metrics_front_;
  std::optional<MemberLayers> layers_;
  std::unique_ptr<Maintenance> maintenance_;
  std::unique_ptr<IntegrityChecker> integrity_;
  std::optional<Opening> opening_;
  std::unique_ptr<AttributePublisher> publisher_;

  std::vector<std::function<void()>> stops_;

  absl::Mutex ready_mu_;
  int steps_until_ready_ ABSL_GUARDED_BY(ready_mu_) = 2;  // Published() and OpenToClients().
  std::function<void()> on_ready_ ABSL_GUARDED_BY(ready_mu_);
  bool removed_ ABSL_GUARDED_BY(ready_mu_) = false;
  std::function<void()> on_removed_ ABSL_GUARDED_BY(ready_mu_);
  absl::Mutex stop_mu_;  // Not taken by any thread that Stop waits for.
  bool stopped_ ABSL_GUARDED_BY(stop_mu_) = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Server>> Server::Start(Config config, std::function<void(absl::Status)> on_fatal) {
  auto server = std::make_unique<ServerImpl>(std::move(config), std::move(on_fatal));
  KEEL_RETURN_IF_ERROR(server->Start());
  return server;
}

}  // namespace keel::server
