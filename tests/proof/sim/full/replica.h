#pragma once

// One whole member in one thread: everything of the server between its request handlers and its disks, built anew at
// every start from what the disks hold. Production code but for raft's threads (SimNode), the network, the disks and
// the clock.
//
// Owned by one thread.

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "proto/etcdserver_kv.pb.h"
#include "proto/founding.pb.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/proposer.h"
#include "server/layers/zookeeper/port/service.h"
#include "server/recipes/lock/election_api.h"
#include "server/recipes/lock/lock_api.h"
#include "server/store/apply/applier.h"
#include "server/store/guard/admission.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/member.h"
#include "server/store/store.h"
#include "server/store/store_parts.h"
#include "server/store/watch/watch_hub.h"
#include "storage/state/memory_medium.h"
#include "tests/proof/sim/disk.h"
#include "tests/proof/sim/full/foundings.h"
#include "tests/proof/sim/full/options.h"
#include "tests/proof/sim/full/oracle.h"
#include "tests/proof/sim/ledger.h"
#include "tests/proof/sim/network.h"
#include "tests/proof/sim/options.h"
#include "tests/proof/sim/sim_node.h"
#include "tests/proof/sim/world.h"

namespace keel::sim {

// Told once how a transfer ended; whoever drops it unsaid says that the connection broke.
class TransferReport {
 public:
  explicit TransferReport(std::function<void(absl::Status)> tell) : tell_(std::move(tell)) {}
  ~TransferReport() { Tell(absl::UnavailableError("the connection broke")); }
  TransferReport(const TransferReport&) = delete;
  TransferReport& operator=(const TransferReport&) = delete;

  void Tell(absl::Status status) {
    if (auto tell = std::exchange(tell_, nullptr)) tell(std::move(status));
  }

 private:
  std::function<void(absl::Status)> tell_;
};

// A stream from one member to another. Its frames name it by its position in the world's list.
struct PeerStream {
  raftpb::PeerHello hello;
  // Only the checks read these two facts about the caller.
  uint64_t founding_id = 0;
  raft::Term forgotten_term;
};

inline std::vector<std::string> PeerUrlsOf(int node) { return {absl::StrCat("http://m", node, ":2380")}; }

// A snapshot on its way.
struct SnapshotInFlight {
  uint64_t stream = 0;
  raft::Term term;
  raft::SnapshotMeta meta;
  std::shared_ptr<storage::MemoryMedium> medium;  // Holds it.
  std::string path;
};

class Replica final : public SimNode::Process {
 public:
  struct Host {
    // False: lost, and the sender's connection shows it.
    std::function<bool(int to, std::string bytes)> send;
    std::function<void(int to, SnapshotInFlight snapshot, std::shared_ptr<TransferReport> report)> send_snapshot;
    // Its connections break: whoever holds streams or calls of it lets go of them now.
    std::function<void()> on_stopping;
    // The process has ended by itself, and its service manager starts it again.
    std::function<void()> restart;
    // Returns the members that its --initial-cluster names.
    std::function<std::set<uint64_t>()> listed_peers;
  };

  Replica(World* world, Ledger* ledger, Foundings* foundings, std::deque<PeerStream>* streams, const FullOptions* options,
          int node, Host host);
  ~Replica() override;

  // --- Its life.
  void Start();
  // The process ends, or the machine with it.
  void Kill();
  void PowerCut(SimDisk::Loss loss);
  // As on SIGTERM: a leader hands over, the parts stop, the state is closed. `stopped` is not called after a crash.
  void Terminate(const std::function<void()>& stopped);
  void PauseUntil(SimTime time) { paused_until_ = std::max(paused_until_, time); }
  void StallDiskUntil(SimTime time) { stalled_until_ = std::max(stalled_until_, time); }
  // Also restarts a member that has not read its damaged files yet, as its scrubber would.
  void EndFaults();
  // The process ends and is never started again.
  void Retire(const std::string& why);

  // --- Its data directory.
  // Keeps the copy that a rollback goes back to.
  void CopyDirectory();
  // Returns false if there is nothing to damage. The member may be down afterwards.
  bool Damage(FaultKind kind);
  // Zero while the directory is not admitted.
  uint64_t founding_id() const { return founding_id_; }
  // The member belongs to the first founding and has all that it has acknowledged.
  bool is_sound() const;
  // The member cannot know that it has lost promises (tests/proof/sim/damage_checker.h).
  bool is_forgetful() const { return forgotten_term_.value() != 0; }

  bool is_up() const { return parts_ != nullptr; }
  bool is_retired() const { return is_retired_; }
  // Clients stay away from a member that belongs to a second founding, or may come to.
  bool serves_clients() const {
    return is_up() && (founding_id_ == 0 ? !options_.sim.damages_majority : founding_id_ == foundings_.first());
  }
  bool is_paused() const { return paused_until_ > world_.now(); }
  uint64_t life() const { return life_; }
  int node() const { return node_; }
  raft::MemberId id() const { return raft::MemberId(static_cast<uint64_t>(node_)); }

  // --- Inputs. REQUIRES: is_up().
  void Deliver(int from, const std::string& bytes);
  void DeliverSnapshot(int from, SnapshotInFlight snapshot, std::shared_ptr<TransferReport> report);
  // Void when the member has ended meanwhile, later when it stands still.
  void After(SimTime delay, std::function<void()> action) override;

  // --- The parts. REQUIRES: is_up().
  SimNode& raft();
  storage::StateStore& store();
  server::WatchHub& hub();
  server::Store& front();
  void Txn(const server::Caller& caller, const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response,
           server::Done done);
  server::LockApi& lock();
  server::ElectionApi& election();
  server::zookeeper::Service& zookeeper();
  bool has_caught_up() const;
  const Clock& clock() const { return *clock_; }
  absl::Duration request_timeout() const;

  // Maintenance, as the world pleases.
  void FlushState();
  void CompactSome();
  // The state that a crash now would come back to, replayed to where the member stands, is the member's.
  void CheckRestartEquivalence();
  // A snapshot, restored elsewhere, is the member's state.
  void CheckSnapshotEquivalence();

 private:
  struct Parts;
  class Machine;
  class Hub;
  class Wire;
  struct DirectoryCopy {
    std::shared_ptr<const SimDisk::Image> files;
    std::shared_ptr<const storage::MemoryMedium> state;
    storage::DirectoryRecord directory;
    std::vector<server::PeerStart> seen_starts;
  };

  // SimNode::Process
  void AfterDisk(SimTime delay, std::function<void()> action) override {
    After(std::max<SimTime>(0, stalled_until_ - world_.now()) + delay, std::move(action));
  }
  bool has_faults() const override { return faults_; }
  double clock_rate() const override { return clock_rate_; }
  void OnFatal(const absl::Status& why) override;
  void OnRefused(const absl::Status& why) override;
  void OnTurn() override;
  void OnPropose(const raft::Payload& payload) override { oracle().OnPropose(payload.view()); }

  // The member runs the released version, which neither records nor shares renewals.
  bool is_released_version() const { return node_ <= options_.released_members; }
  bool breaks(BrokenRule rule) const { return options_.sim.broken_rule == rule; }
  absl::Status Open(Parts* parts);
  enum class Ending { kOrderly, kCrash, kCrashLosingState };
  void Stop(const std::function<void()>& crash_disk, Ending ending);
  // The scheduler has a task, which runs after a random delay.
  void PollSoon();
  void Poll();
  void PollNowAndThen();
  void Fail(const absl::Status& status);
  storage::StateOptions StateOptionsOn(std::shared_ptr<storage::MemoryMedium> medium) const;
  Oracle& oracle() { return foundings_.OracleOf(founding_id_); }

  // replica_founding.cc
  absl::Status OpenFounding(const raft::InitialState& log, Parts* parts);
  // Returns false if the member has lost power during the write.
  bool SaveFounding();
  void BeginFoundingRound();
  void EndFoundingRound(const std::vector<founding::Response>& responses);
  void AnswerFounding(const founding::Request& request, const std::function<void(founding::Response)>& answer);
  void Announce();

  // replica_peers.cc
  void OpenIdentity(const raft::InitialState& log, Parts* parts);
  void OnMembersApplied();
  void TendStreams();
  // Returns nullopt if this member would not dial `node`.
  std::optional<uint64_t> StreamTo(int node);
  bool Accepts(int from, uint64_t number);
  void OnStreamRefused(int by, uint64_t number, raftpb::PeerAck::Refusal refusal, const std::string& reason);

  // replica_damage.cc
  void Forget();
  // Ends the run if this member has accepted a message by which a forgetful one may break a promise.
  void CheckPromises(const PeerStream& stream, const raft::Message& message);
  [[noreturn]] void EndRunByRollback();
  void OnDamageFound(const std::string& what);
  void Exit();
  // The cluster has refused this member's directory.
  void GiveUp(const std::string& why);

  World& world_;
  Ledger& ledger_;
  Foundings& foundings_;
  std::deque<PeerStream>& streams_;
  const FullOptions& options_;
  const int node_;
  const Host host_;
  Random random_;
  double clock_rate_ = 1;
  bool faults_ = true;
  std::unique_ptr<SimClock> clock_;
  std::unique_ptr<SimClock> lease_clock_;  // The same, unless a rule is to be broken.
  std::shared_ptr<storage::MemoryMedium> medium_ = std::make_shared<storage::MemoryMedium>();
  SimDisk disk_;
  storage::DirectoryRecord directory_;          // Stands for the file MEMBER.
  std::vector<server::PeerStart> seen_starts_;  // Stands for the file PEERS.
  DirectoryCopy copy_;
  uint64_t founding_id_ = 0;
  raft::Term highest_term_;    // The highest term that the member has had with this directory.
  raft::Term forgotten_term_;  // The same at the time of a rollback, until the member has a later entry.
  bool was_damaged_ = false;
  bool has_unread_damage_ = false;
  bool may_be_refused_ = false;  // The directory was lost or rolled back.
  bool abstains_ = false;
  bool is_retired_ = false;
  uint64_t life_ = 0;
  SimTime paused_until_ = 0;
  SimTime stalled_until_ = 0;
  uint64_t snapshots_ = 0;
  bool poll_due_ = false;
  // Raft's own messages may come twice. Forwarded commands may not, their sender counts on it: a connection between
  // members loses, but never repeats.
  uint64_t next_once_ = 1;
  std::set<std::pair<int, uint64_t>> once_seen_;
  std::unique_ptr<Parts> parts_;
  // What outlives this looks here whether it may still be called.
  const std::shared_ptr<Replica*> self_ = std::make_shared<Replica*>(this);

  Invariant restart_equal_;
  Invariant snapshot_equal_;
  Invariant only_damaged_;
  Invariant only_forgetful_;
  Mark enrolled_;
  Mark snapshot_installed_;
};

}  // namespace keel::sim
