#pragma once

// One simulated member: a SimNode over the production log and a state machine. The member stands between the node and
// its log, state machine and network, and reports to its host what passes. A crash hits the log writer between any two
// operations of its disk.
//
// Owned by one thread (the world's).

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/random.h"
#include "raft/core.h"
#include "storage/log/raft_log.h"
#include "tests/proof/sim/disk.h"
#include "tests/proof/sim/ledger.h"
#include "tests/proof/sim/log_mirror.h"
#include "tests/proof/sim/machine.h"
#include "tests/proof/sim/options.h"
#include "tests/proof/sim/sim_node.h"
#include "tests/proof/sim/slots.h"
#include "tests/proof/sim/world.h"

namespace keel::sim {

class Member;

// The world around a member. The On... calls report what has just happened or is about to, for whoever checks.
class MemberHost {
 public:
  virtual ~MemberHost() = default;

  // False: lost at once, and the member's connection shows it.
  virtual bool Send(const Member& from, const raft::Message& message) = 0;
  // `report` is told how it ended, once.
  virtual void SendSnapshot(const Member& from, const raft::SnapshotWork& work, const raft::SnapshotMeta& meta,
                            std::string bytes, std::function<void(absl::Status)> report) = 0;

  // The log has recovered, and the mirrors still hold what was true before the crash.
  virtual void OnRecovered(const Member& member, storage::RaftLog& log) = 0;
  virtual void OnStarted(const Member& member) = 0;
  // Before the core is gone.
  virtual void OnStopping(const Member& member) = 0;
  virtual void OnDamageFound(const Member& member, const absl::Status& what) = 0;
  // It is given up for good: its data is damaged.
  virtual void OnLost(const Member& member, const absl::Status& why) = 0;
  // It handed out a write, before the mirror knows.
  virtual void OnWrite(const Member& member, const raft::StableBatch& work) = 0;
  virtual void OnHandedToApply(const Member& member, const raft::ApplyWork& work) = 0;
  virtual void OnApplied(const Member& member, std::span<const raft::Entry> entries) = 0;
  virtual void OnInstalled(const Member& member) = 0;
  // Its core was given a message.
  virtual void OnStepped(const Member& member, const char* message, raft::MemberId from,
                         const absl::Status& status) = 0;
  // After every input and all that followed from it.
  virtual void OnEvent(const Member& member) = 0;
};

class Member final : SimNode::Process, raft::StableStore, raft::StateMachine, raft::Transport {
 public:
  // OK: everything that was committed when the read began is applied on this member. Called once, unless the member
  // ends before.
  using ReadDone = std::function<void(const absl::Status&)>;

  Member(World* world, Ledger* ledger, const SimOptions* options, raft::MemberId id, std::unique_ptr<Machine> machine,
         MemberHost* host);
  ~Member() override;

  // --- Its life.

  // From what its disk holds. Does nothing when it is up or lost.
  void Start();
  // The process ends, or its machine does.
  void Kill();
  void PowerCut(SimDisk::Loss loss);
  // Stands still until then, and then goes on as if nothing had been.
  void PauseUntil(SimTime time) { paused_until_ = std::max(paused_until_, time); }
  void StallDiskUntil(SimTime time) { stalled_until_ = std::max(stalled_until_, time); }
  // What its disk has left. It knows that at every start, too.
  void SetRoom(raft::Room room);
  // As --replicate-from does.
  void PreferFeeder(raft::MemberId feeder) { preferred_ = feeder; }
  // All it has on its disk, and back to that. Restore and Wipe: REQUIRES: !is_up().
  struct Directory {
    std::shared_ptr<const SimDisk::Image> log;
    std::string state;
    uint64_t starts = 0;
  };
  std::optional<Directory> Save();
  void Restore(const Directory& directory);
  void RestoreState(const Directory& directory);
  void Wipe();
  // From now on it is not slow, and its clock is right.
  void EndFaults();

  bool is_up() const { return node_ != nullptr; }
  // Grows with every start and end.
  uint64_t life() const { return life_; }
  raft::Room room() const { return room_; }
  bool is_paused() const { return paused_until_ > world_.now(); }
  // Damaged data; it does not come back.
  bool is_lost() const { return lost_; }

  // --- Inputs. REQUIRES: is_up().

  void Deliver(raft::Message&& message);
  absl::Status Propose(std::vector<raft::Payload> payloads);
  void Read(ReadDone done);
  // A complete snapshot has arrived. `decided` is told how it ended, as SendSnapshot's `report`.
  void OfferSnapshot(raft::MemberId from, raft::Term term, const raft::SnapshotMeta& meta, std::string bytes,
                     std::function<void(absl::Status)> decided);
  // Anything else.
  raft::Node& raft() { return *node_; }
  void Input(absl::FunctionRef<void(raft::Core&)> input) { node_->Inject(input); }

  // --- Facts.

  raft::MemberId id() const { return id_; }
  int node() const { return static_cast<int>(id_.value()); }
  const raft::Core& core() const { return node_->core(); }
  const raft::CoreStatus& status() const { return node_->core_status(); }
  Machine& machine() { return *machine_; }
  const Machine& machine() const { return *machine_; }
  SimDisk& disk() { return disk_; }
  const SimDisk& disk() const { return disk_; }
  // Everything handed out to be written; what is durable of it; and what the log writer was about to make durable
  // when the member ended.
  const LogMirror& written() const { return written_; }
  const LogMirror& durable() const { return durable_; }
  const raft::HardState& durable_hard_state() const { return durable_hard_state_; }
  const std::optional<raft::StableBatch>& interrupted() const { return interrupted_; }
  const std::optional<raft::EntryId>& interrupted_reset() const { return interrupted_reset_; }
  size_t waiting_reads() const { return waiting_reads_; }
  // It has applied all it knows to be committed, and has nothing left to do for it.
  bool is_idle() const { return node_->is_idle(); }

 private:
  // SimNode::Process
  void After(SimTime delay, std::function<void()> action) override;
  void AfterDisk(SimTime delay, std::function<void()> action) override;
  bool has_faults() const override { return faults_; }
  double clock_rate() const override { return 1 / clock_rate_; }
  void OnFatal(const absl::Status& why) override;
  void OnRefused(const absl::Status& why) override { refusal_ = why; }
  void OnTurn() override { host_.OnEvent(*this); }
  void OnTick() override;
  void OnLogJob(const raft::LogJob& job) override;
  void OnApplyJob(const raft::ApplyJob& job) override;
  void OnFetch() override { ++ledger_.totals["fetches"]; }

  // raft::StableStore
  absl::Status Append(const raft::StableBatch& batch) override;
  absl::StatusOr<std::vector<raft::Entry>> Read(raft::Index first, raft::Index last, size_t bytes_max) const override {
    return log_->Read(first, last, bytes_max);
  }
  uint64_t BytesAfter(raft::Index index) const override { return log_->BytesAfter(index); }
  absl::Status TruncatePrefix(raft::Index through) override;
  absl::Status ResetTo(raft::EntryId last) override;

  // raft::StateMachine
  absl::Status Apply(std::span<const raft::Entry> entries) override;
  bool IsQuick(const raft::Entry& entry) const override { return entry.type == raft::EntryType::kCommand; }
  absl::Status Install(const raft::SnapshotMeta& meta) override;
  raft::Index DurableApplied() const override { return machine_->durable_applied().index; }
  void OnLeadership(raft::Role, raft::Term, raft::MemberId) override {}

  // raft::Transport
  void Send(std::vector<raft::Message> messages) override;
  std::vector<raft::FeederHint> FeederHints() override;
  void SendSnapshot(raft::MemberId follower, raft::Term term) override;

  struct Offer {
    std::string bytes;
    std::function<void(absl::Status)> done;
  };

  // Until then, or until all faults end: of a pause, or of a disk that stands still.
  void Postpone(std::function<void()> action, SimTime until);
  static void RunOnce(const std::shared_ptr<std::function<void()>>& held);
  absl::Time Deadline() const { return clock_.Now() + absl::Microseconds(options_.patience); }

  absl::Status Open();
  void Stop(Machine::CrashKind kind, const std::function<void()>& crash_disk);
  // The process ends because of this.
  void Fail(const absl::Status& status);

  World& world_;
  Ledger& ledger_;
  const SimOptions& options_;
  const raft::MemberId id_;
  MemberHost& host_;
  Random random_;
  std::unique_ptr<Machine> machine_;
  SimDisk disk_;
  SimClock clock_{&world_};
  double clock_rate_ = 1;
  bool faults_ = true;
  bool lost_ = false;
  uint64_t starts_ = 0;
  uint64_t life_ = 0;  // Events of earlier ones are void.
  struct Scheduled {
    uint64_t life;
    std::function<void()> action;
  };
  Slots<Scheduled> scheduled_;
  struct Postponed {
    uint64_t life;
    std::shared_ptr<std::function<void()>> held;  // Of nothing, once it has run.
  };
  std::vector<Postponed> postponed_;
  SimTime paused_until_ = 0;
  SimTime stalled_until_ = 0;
  raft::Room room_ = raft::Room::kEnough;
  raft::MemberId preferred_ = raft::kNobody;

  LogMirror written_;
  LogMirror durable_;
  raft::HardState durable_hard_state_;
  std::optional<raft::StableBatch> interrupted_;
  std::optional<raft::EntryId> interrupted_reset_;

  // Of this life.
  std::unique_ptr<storage::RaftLog> log_;
  std::unique_ptr<SimNode> node_;
  absl::Status refusal_;  // Of the message being delivered.
  size_t waiting_reads_ = 0;
  std::optional<Offer> offer_;  // The snapshot being installed.
};

}  // namespace keel::sim
