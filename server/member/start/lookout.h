#pragma once

// The lobby's counterpart in a running member. It answers surveys, and makes its own whenever the member has no leader,
// or may have a rival. If Decide() then says anything but to run, the member ends or returns to the lobby.

#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <tuple>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/cluster/healing/entry_loan.h"
#include "server/cluster/healing/state_copy.h"
#include "server/member/joining/member_joining.h"
#include "server/member/repair/repairer.h"
#include "server/member/start/inquiry.h"
#include "server/member/start/refused_member.h"
#include "server/member/start/rollback_keeper.h"
#include "server/member/start/seed_watch.h"

namespace keel::server {

// Thread-safe. It must live until the peer network and the member changer have stopped.
class Lookout {
 public:
  struct Parts {
    const Member* member = nullptr;
    PeerNetwork* network = nullptr;
    MemberJoining* joining = nullptr;
    Repairer* repairer = nullptr;
    RollbackKeeper* rollback = nullptr;
    std::function<void()> retire;  // Ends the member as a removed one.
  };

  // `config` and `data` outlive it. `end` ends the member, as the `on_fatal` of Server::Start() does.
  Lookout(const Config* config, const PeerTls& tls, const Bootstrapped* data, std::function<void(absl::Status)> end);

  void AddTo(RpcMethods* methods, const PeerCallObserver& on_grant);
  void Start(Parts parts);
  void Stop();

  // Restarts the member, which joins anew once it finds a leader.
  void Rejoin(const std::string& reason) const;

  // Fails if a peer's encoded ancestry has forked from this member's, which then makes a survey.
  absl::Status CheckSide(const std::string& ancestry) const;
  // Stops this member if `theirs` has entries that this process has sent as a leader, and no longer has. The process
  // was then resumed from a snapshot of its memory. `theirs` comes from a member with a later membership, so the
  // earlier voters may have formed a second majority, and committed entries that no digest shows.
  absl::Status CheckLaterSide(const joining::Ancestry& theirs) const;

  Metrics::Labels advice() const { return inquiry_.advice(); }

 private:
  void Serve(const joining::Request& request, absl::Time deadline, const PeerAnswer<joining::Standing>& answer) const;
  joining::Standing DescribeData() const;
  joining::Standing StandingFor(const joining::Request& request) const;
  absl::Duration Step();
  // Returns the time between the surveys of a member that has a leader.
  absl::Duration SurveyInterval() const;
  // Returns true if the member needs a survey to name its leader in archive files, as an observer does.
  bool SeeksLeaderProcess() const;
  bool IsConnected(uint64_t member_id) const;
  bool MissesMember() const;
  SeedWatch::Facts FactsOfSeeds();
  uint64_t RefusedId() const;
  // Returns true if this member's flags would let it found a second cluster alone, should it lose its directory.
  bool CouldFoundAlone() const;
  void NoteMembers();
  // Keeps Record.served_without up to date. The member has a leader.
  void NoteAbsentMembers(absl::Time now);
  void TestLeader(absl::Time now);
  void LookForSecondLeader();
  void NoteLeader(bool is_there);
  // Returns true if the leader is an older copy. The member then restarts.
  bool RefusesLeader(const Fellows& fellows) const;
  void LearnAddresses(const Fellows& fellows) const;
  void CarryOut(const Decision& decision) const;
  // Returns true if it is this member's turn to leave for a repair. It then restarts.
  bool TakesTurn(joining::Standing own, const Survey& survey);

  const Config& config_;
  const Bootstrapped& data_;
  const std::function<void(absl::Status)> end_;
  Inquiry inquiry_;
  StateDonor donor_;
  EntryLender lender_;
  SeedWatch seed_watch_;
  Parts parts_;  // It is set before `is_running_`.
  std::atomic<bool> is_running_{false};
  // Standing.serves_since is the time of the job's last step before the member served, because a pause may delay the
  // next.
  std::atomic<int64_t> looked_at_{0};
  std::atomic<int64_t> serves_since_{0};
  std::atomic<uint64_t> serves_after_{raft::kIndexMax};  // That time holds for the rollback with this index.
  mutable std::atomic<bool> has_refused_{false};         // This member has refused a caller since its last survey.
  mutable std::atomic<bool> has_forgotten_{false};       // CheckLaterSide() has failed.
  mutable RefusedMember refused_;
  std::atomic<bool> asks_to_leave_{false};  // Only the job sets it.
  absl::Mutex mu_;
  std::string second_leader_ ABSL_GUARDED_BY(mu_);  // Its peer URL, or empty.

  // Only the job uses these.
  absl::Time led_at_;                                   // When the member last had a leader, or started.
  std::tuple<bool, uint64_t, size_t> noted_milestone_;  // Catching up, a rollback and a new member are noted at once.
  absl::Time noted_at_;
  std::map<uint64_t, absl::Time> connected_at_;  // When each member was last connected.
  bool is_in_outage_ = true;                     // The current recovery token may have been advised.
  bool stands_back_ = false;                     // As in TurnStep.
  bool has_warned_of_flags_ = false;
  absl::Time next_look_at_former_urls_ = absl::InfinitePast();
  absl::Time next_test_of_leader_ = absl::InfinitePast();
  absl::Time surveyed_at_ = absl::InfinitePast();
  absl::Time rivalled_since_ = absl::InfiniteFuture();
  Job job_{"lookout", [this] { return Step(); }};
};

}  // namespace keel::server
