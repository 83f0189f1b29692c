#include "server/cluster/integrity/integrity_checker.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "base/log.h"
#include "server/cluster/integrity/compare.h"

namespace keel::server {
namespace {

// How long a comparison without a majority is repeated, in pauses of the checker's thread.
constexpr int kTieBreakPauses = 10;

std::string Hex(uint64_t id) { return absl::StrCat(absl::Hex(id)); }

class IntegrityCheckerImpl final : public IntegrityChecker {
 public:
  IntegrityCheckerImpl(const Options& options, const Clock* clock, const storage::StateStore* store, raft::Node* node,
                       Proposer* proposer, std::unique_ptr<IntegrityPeers> peers)
      : options_(options),
        clock_(*clock),
        store_(*store),
        node_(*node),
        proposer_(*proposer),
        peers_(std::move(peers)),
        pause_(Pause(options)),
        next_check_(clock->Now() + options.interval),
        next_history_check_(clock->Now() + options.history_interval) {
    job_.Start();
  }
  ~IntegrityCheckerImpl() override { Stop(); }

  Counts counts() const override {
    return {.checks = checks_, .comparisons = comparisons_, .mismatches = mismatches_, .differs = differs_};
  }

  void Stop() override {
    job_.Stop(absl::ZeroDuration());  // A comparison that the next line breaks off must not count.
    peers_->Stop();
    job_.Stop();
  }

 private:
  // How soon a member notices that it leads.
  static absl::Duration Pause(const Options& options) {
    absl::Duration pause = absl::Milliseconds(200);
    for (const absl::Duration interval : {options.interval, options.history_interval}) {
      if (interval > absl::ZeroDuration()) pause = std::min(pause, interval);
    }
    return pause;
  }

  absl::Duration Step() {
    Turn();
    return pause_;
  }

  void Turn() {
    observes_ = store_.membership().IsObserver(options_.member_id);
    if (node_.status().core.role != raft::Role::kLeader && !observes_) return differs_.store(false);
    const absl::Time now = clock_.Now();
    if (options_.interval > absl::ZeroDuration() && now >= next_check_) {
      next_check_ = now + options_.interval;
      Judge("running hash", BreakTie([this] { return CompareStates(); }));
    }
    if (options_.history_interval > absl::ZeroDuration() && now >= next_history_check_) {
      next_history_check_ = now + options_.history_interval;
      Judge("hash of the history", BreakTie([this] { return CompareHistories(); }));
    }
  }

  // Observers are left out: each compares itself with these, so that none delays the check or stops the cluster.
  std::vector<storage::MemberRecord> Replicas() const {
    std::vector<storage::MemberRecord> members = store_.members();
    std::erase_if(members, [](const storage::MemberRecord& member) { return member.observer; });
    return members;
  }

  // A difference may lack a majority only because a member was at another index when it was asked. The alarm for
  // member 0 would outlast the corrupt member's removal, so the comparison is repeated first.
  Verdict BreakTie(absl::FunctionRef<Verdict()> compare) {
    was_alarmed_ = IsAnyRaised();
    Verdict first = compare();
    if (observes_ || !first.differ || !first.suspects.empty() || first.compared >= Replicas().size()) return first;
    if (IsRaised(0)) return first;
    const absl::Time deadline = clock_.Now() + kTieBreakPauses * pause_;
    while (job_.Sleep(pause_)) {
      was_alarmed_ |= IsAnyRaised();
      if (Verdict again = compare(); !again.suspects.empty()) return again;
      if (clock_.Now() >= deadline) break;
    }
    return first;
  }

  Verdict CompareStates() {
    const std::vector<storage::MemberRecord> members = Replicas();
    std::vector<MemberHashes> said = {{.member_id = options_.member_id}};
    for (const storage::MemberRecord& member : members) {
      if (member.id == options_.member_id) continue;
      auto samples = peers_->StateHashes(member);
      if (!samples.ok()) {
        KEEL_LOG_DEBUG("a member did not tell its hashes", {{"peer", Hex(member.id)}, {"error", samples.status()}});
        continue;
      }
      said.push_back({.member_id = member.id, .samples = *std::move(samples)});
    }
    // Last, so that what the others have applied is applied here, too.
    said.front().samples = store_.hash_samples();
    return CompareHashes(said, members.size());
  }

  Verdict CompareHistories() {
    const std::vector<storage::MemberRecord> members = Replicas();
    const auto own = store_.HashKv(storage::Revision(0));
    if (!own.ok()) {
      KEEL_LOG_WARN("cannot hash the own history", {{"error", own.status()}});
      return {};
    }
    const int64_t revision = own->hash_revision.value();
    const auto sample = [&](uint32_t hash) {
      return std::vector<storage::HashSample>{{.index = static_cast<uint64_t>(revision), .hash = hash}};
    };
    std::vector<MemberHashes> said = {{.member_id = options_.member_id, .samples = sample(own->hash)}};
    for (const storage::MemberRecord& member : members) {
      if (member.id == options_.member_id) continue;
      const auto theirs = peers_->HistoryHash(member, revision);
      // Who has compacted differently hashes something else; the next round finds them at the same place.
      if (!theirs.ok()) {
        KEEL_LOG_WARN("the history was not compared with a member's",
                      {{"peer", Hex(member.id)}, {"error", theirs.status()}});
        continue;
      }
      if (theirs->compact_revision != own->compact_revision.value()) continue;
      said.push_back({.member_id = member.id, .samples = sample(theirs->hash)});
      // Each answer costs a member a pass over its history, and one that agrees is enough for an observer.
      if (observes_ && theirs->hash == own->hash) break;
    }
    return CompareHashes(said, members.size());
  }

  void Judge(const char* what, const Verdict& verdict) {
    if (verdict.compared < 2) return;
    checks_.fetch_add(1);
    comparisons_.fetch_add(verdict.compared - 1);
    differs_ = verdict.differ;
    if (!verdict.differ) return;
    mismatches_.fetch_add(1);
    if (observes_) {
      if (std::ranges::find(verdict.suspects, options_.member_id) == verdict.suspects.end()) return;
      return options_.observer_differs(absl::DataLossError(
          absl::StrCat("the state of observer ", Hex(options_.member_id), " differs from that of a majority (", what,
                       " at ", verdict.index, ")")));
    }
    std::vector<uint64_t> suspects = verdict.suspects;
    // A member that awaits its repair may cause the tie, and an alarm for member 0 would outlast that repair. Its own
    // alarm stops the writes meanwhile, and the next check after it finds a difference that remains.
    if (suspects.empty() && was_alarmed_) return;
    if (suspects.empty()) suspects.push_back(0);  // Nobody knows who is right.
    for (const uint64_t suspect : suspects) {
      if (IsRaised(suspect)) continue;
      KEEL_LOG_ERROR("members differ in their state; raising an alarm", {{"compared", what},
                                                                         {"at", verdict.index},
                                                                         {"members-compared", verdict.compared},
                                                                         {"corrupt-member", Hex(suspect)}});
      Raise(suspect);
    }
  }

  bool IsAnyRaised() const {
    return std::ranges::count(store_.alarms(), etcdserverpb::CORRUPT, &etcdserverpb::AlarmMember::alarm) > 0;
  }

  bool IsRaised(uint64_t member_id) const {
    for (const etcdserverpb::AlarmMember& alarm : store_.alarms()) {
      if (alarm.memberid() == member_id && alarm.alarm() == etcdserverpb::CORRUPT) return true;
    }
    return false;
  }

  // If it fails, the next check finds the same again.
  void Raise(uint64_t member_id) {
    command::Command command;
    command.set_internal(true);
    etcdserverpb::AlarmRequest* alarm = command.mutable_alarm();
    alarm->set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    alarm->set_memberid(member_id);
    alarm->set_alarm(etcdserverpb::CORRUPT);
    proposer_.Submit(std::move(command), clock_.Now() + options_.request_timeout,
                     [](const absl::StatusOr<ApplyResult>& result) {
                       const absl::Status status = result.ok() ? result->status : result.status();
                       if (!status.ok()) KEEL_LOG_WARN("the alarm was not raised", {{"error", status}});
                     });
  }

  const Options options_;
  const Clock& clock_;
  const storage::StateStore& store_;
  raft::Node& node_;
  Proposer& proposer_;
  const std::unique_ptr<IntegrityPeers> peers_;
  const absl::Duration pause_;
  std::atomic<uint64_t> checks_{0};
  std::atomic<uint64_t> comparisons_{0};
  std::atomic<uint64_t> mismatches_{0};
  std::atomic<bool> differs_{false};

  // The job's.
  absl::Time next_check_;
  absl::Time next_history_check_;
  bool observes_ = false;
  bool was_alarmed_ = false;  // A CORRUPT alarm stood during the latest comparison.

  Job job_{"integrity", [this] { return Step(); }};
};

}  // namespace

std::unique_ptr<IntegrityChecker> IntegrityChecker::Start(const Options& options, const Clock* clock,
                                                          const storage::StateStore* store, raft::Node* node,
                                                          Proposer* proposer, std::unique_ptr<IntegrityPeers> peers) {
  return std::make_unique<IntegrityCheckerImpl>(options, clock, store, node, proposer, std::move(peers));
}

}  // namespace keel::server
