#pragma once

// The inside of Core. What every role shares is in core.cc, what is checked of a message first in core_validate.cc;
// what a role does lies in core_follower.cc, core_candidate.cc and core_leader.cc (core_transfer.cc,
// core_membership.cc, core_room.cc: handing over, changing the membership, members without room), and its data in one
// alternative of `role_`, so that none outlives its role. An observer is a follower that takes committed entries from a
// feeder (core_observer.cc), which may be a member in any role (core_feeder.cc). When a follower commits
// first is decided in core_conditional_commit.cc.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "base/random.h"
#include "raft/core.h"
#include "raft/election.h"
#include "raft/feed_window.h"
#include "raft/invariants.h"
#include "raft/log.h"
#include "raft/membership.h"
#include "raft/read_index.h"
#include "raft/roles.h"

namespace keel::raft {

class Core::Impl {
 public:
  Impl(const CoreOptions& options, InitialState initial);

  std::unique_ptr<Impl> Clone() const;
  void AppendFingerprint(std::string* out) const;

  void Tick();
  absl::Status Step(Message&& message);
  absl::Status Propose(std::vector<Payload> payloads);
  absl::Status ProposeMembership(const MembershipChange& change, const Payload& context);
  absl::Status TransferLeadership(MemberId target);
  void ReadIndex(ReadId id);
  void Campaign();
  void SetRoom(Room room);
  void SetFeederHints(std::vector<FeederHint> hints);
  void OnAppended(const AppendTicket& ticket);
  void OnApplied(Index index);
  void OnFetched(MemberId follower, std::vector<Entry> entries);
  void OnSnapshotSent(MemberId follower, const absl::Status& status, EntryId last);
  void OnUnreachable(MemberId peer);
  void OnPeerDied(MemberId peer);
  bool OfferSnapshot(MemberId from, Term term, const SnapshotMeta& meta);
  void OnSnapshotInstalled(const SnapshotMeta& meta);
  void OnLogTruncated(Index through) { log_.TruncatePrefix(through); }

  bool HasReady() const;
  Ready TakeReady();

  void CopyStatus(CoreStatus* out) const;
  void CopyFollowers(std::vector<FollowerStatus>* out) const;
  std::vector<FollowerStatus> fed_observers() const;
  Index ReplicatedEverywhere() const;

 private:
  enum class SendWhen { kTermDurable, kAppendDurable };

  // --- core.cc: every role.

  Role role() const;
  // Who leads this term, this member included; kNobody: not known, or an election is on.
  MemberId leader() const;
  LeaderRole* leader_role() { return std::get_if<LeaderRole>(&role_); }
  const LeaderRole* leader_role() const { return std::get_if<LeaderRole>(&role_); }
  const Membership& membership() const { return memberships_.current(); }
  bool is_installing() const { return install_.has_value(); }
  uint64_t election_ticks() const { return static_cast<uint64_t>(options_.election_ticks); }
  bool HardStateChanged() const {
    return term_ != written_.term || vote_ != written_.vote || abstention_.has_value() != written_.abstains;
  }
  bool DiskIsBusy() const { return log_.has_unstable_written() || durable_term_ < written_.term; }
  bool DiskIsStalled() const { return DiskIsBusy() && ticks_ - disk_moved_at_ >= election_ticks(); }
  // On the way there: time to hand over to somebody whose disk works.
  bool DiskIsSlow() const { return DiskIsBusy() && 2 * (ticks_ - disk_moved_at_) >= election_ticks(); }

  // A leader was heard of within the minimum election timeout (Thesis §4.2.3).
  bool IsSticky() const;
  // Answers a message of an older term where its sender must learn ours.
  void RefuseOldTerm(const Message& message);
  absl::Status Dispatch(Message&& message);
  // In this member's term. Nothing leaves in a term that a crash could make us forget; kAppendDurable also waits for
  // what has been appended.
  void Send(MemberId to, MessageBody&& body, SendWhen when = SendWhen::kTermDurable);
  // About a pre-vote, in the term it asks for or our own; promises nothing, so it waits for nothing.
  void SendPreVote(MemberId to, Term term, MessageBody body);
  void ResetElectionTimer();
  // The same for an election that can begin, or begin again, before its time (see hurry_until_).
  void ResetElectionTimerInHurry();
  void BecomeFollower(Term term, MemberId leader);
  void AnswerRead(ReadId id, Index index);
  void FailRead(ReadId id, const char* why);
  void FailForwardedReads(const char* why);
  std::optional<AppendWork> TakeAppend();

  // A leader shows somebody who would stand for election that it is there.
  void ReassureCandidate(MemberId candidate);

  // --- core_validate.cc: before anything changes. Input from a peer reaches no KEEL_CHECK past these.

  absl::Status Validate(const Message& message) const;
  absl::Status ValidateSender(const Message& message) const;
  absl::Status ValidateFromLeader(const Message& message) const;
  absl::Status ValidateAppend(const Message& message, const AppendRequest& request) const;
  absl::Status ValidateFeed(const Message& message, const Feed& feed) const;
  absl::Status ValidateEntries(const Message& message, EntryId prev, const std::vector<Entry>& entries) const;
  bool ContradictsCommitted(EntryId id) const;
  absl::Status RefuseContradiction(const Message& message) const;
  bool IsOfOwnLeader(const Message& message) const { return message.from == leader() && message.term == term_; }
  // Returns the last entry that this log may be trusted to have by its id alone.
  Index LastTrusted() const {
    const Index compared = std::max(log_.commit(), compared_through_);
    return compared < led_through_ ? compared : Index(kIndexMax);
  }
  // Returns true if this log has another entry with that id in memory.
  bool HasNamesakeOf(const Entry& entry) const {
    return entry.id.index >= log_.cached_first() && log_.Has(entry.id) && log_.CachedAt(entry.id.index) != entry;
  }
  // A leader counts on entries that this log does not hold.
  bool ShowsDataLoss(const Message& message) const;

  // --- core_abstain.cc

  void NoteRepairTarget(const Heartbeat& heartbeat);
  void EndAbstentionIfRepaired();
  void NoteAbstention(LeaderRole& leader, MemberId from, Progress& progress, uint64_t repair_id);
  bool RepairsOtherThan(const LeaderRole& leader, MemberId id) const;

  // --- core_membership.cc

  // A non-voter leads or stands where only it may hold what a majority needs (Thesis §4.2.2).
  bool MayCampaign() const;
  void AppendMembership(LeaderRole& leader, const Membership& membership, std::string_view context);
  void MaybeLeaveJoint(LeaderRole& leader);
  // The configuration that leaves this leader out is committed.
  bool IsVotedOut(const LeaderRole& leader) const;
  void ResignVotedOut(LeaderRole& leader);

  // --- core_transfer.cc

  void SendTimeoutNow(LeaderRole& leader);
  void TickTransfer(LeaderRole& leader);
  // The voter to lead next: of those that are there and have the log up to `least` durably, one with room if there is
  // any, and of these the one that is furthest. kNobody: there is none.
  MemberId Successor(const LeaderRole& leader, Index least) const;
  // To whoever has made durable what this disk has not.
  void HandOverForSlowDisk(LeaderRole& leader);
  void HandleTimeoutNow(MemberId from);
  void HandleForwardProposal(MemberId from, ForwardProposal proposal);
  // Gives what is held to whoever leads now.
  void ReleaseHeld();
  uint64_t HoldUntil() const { return ticks_ + 2 * election_ticks(); }

  // --- core_room.cc

  // A majority has room, and is there or has not been away for long.
  bool MajorityHasRoom(const LeaderRole& leader) const;
  // Of a follower, as its leader sees it; of this member, as far as it knows.
  Need NeedOf(const LeaderRole& leader, MemberId id, const Progress& progress) const;
  Need OwnNeed() const;
  // For long: who starts again is not.
  bool IsAway(const Progress& progress) const;
  bool IsRecentlyActive(const Progress& progress) const { return ticks_ - progress.heard_at < election_ticks(); }
  // The group does without this follower, be it here or not.
  bool IsSpared(const LeaderRole& leader, const Progress& progress) const;
  bool GetsEntries(const LeaderRole& leader, MemberId id, const Progress& progress) const;
  // In ticks, after one that failed.
  int SnapshotPause(const Progress& progress) const;
  void NoteRoom(LeaderRole& leader, MemberId from, Progress& progress, Room room);
  // This member lacks room or committed entries, and leaves it to the others to stand for election, for a while.
  bool LeavesElectionToOthers() const;
  void HandOverForRoom(LeaderRole& leader);

  // --- core_follower.cc

  void HeardFromLeader(MemberId leader);
  void HandleVoteRequest(const Message& message, const VoteRequest& request);
  void HandleAppend(MemberId from, AppendRequest request);
  // Entries that follow one that matches: keeps those that the log has, and cuts it at the first that differs.
  void MergeEntries(std::vector<Entry> entries);
  void SendAppendResponse(MemberId to, const AppendResponse& response);
  void HandleHeartbeat(MemberId from, const Heartbeat& heartbeat);
  // Every response reports the disk's free space: a leader reads an unset field as "enough".
  void SendHeartbeatResponse(MemberId to, const Heartbeat& heartbeat = {});
  void HandleReadIndexResponse(MemberId from, const ReadIndexResponse& response);
  absl::Status ForwardToLeader(std::vector<Payload> payloads);

  // --- core_observer.cc

  // This member is no voter, and not a learner by any change that it knows to be committed.
  bool MayObserve() const;
  void StartObserving();
  void TickObserver();
  void ReconsiderFeeder();
  void ProbeFeeders();
  void HandleFeed(MemberId from, Term term, Feed feed);
  void TakeFedEntries(Feed feed);
  bool OfferFedSnapshot(const SnapshotMeta& meta);
  bool TakesFedEntries() const { return !is_installing() && room_ != Room::kNone && !DiskIsStalled(); }
  void RequestFeed(SendWhen when = SendWhen::kTermDurable);
  // Has the feeder go on after the commit index, whatever it has sent.
  void RestartFeed();

  // --- core_feeder.cc

  // The leader as observers are told: kNobody unless this member hears it and can pass its entries on.
  MemberId LeaderForObservers() const;
  void TickFeeder();
  void HandleFeedRequest(MemberId from, const FeedRequest& request);
  bool HasFeedWork() const {
    // Nothing leaves in a term that a crash could make this member forget.
    if (membership().observers.empty() || durable_term_ != term_ || data_loss_) return false;
    return feeding_.flush || feeding_.term != term_ || feeding_.leader != LeaderForObservers() ||
           (!feeding_.windows.empty() && feeding_.commit != log_.commit());
  }
  void FlushFeeds();
  void FeedEntries(MemberId to, FeedWindow& window);
  // Without a window: an offer.
  void SendFeed(MemberId to, FeedWindow* window, std::vector<Entry> entries = {});
  void StartFedSnapshot(MemberId to);
  void OnFetchedForObserver(MemberId to, Index first, std::vector<Entry> entries);
  void OnFedSnapshotSent(MemberId to, const absl::Status& status, EntryId last);

  // --- core_candidate.cc

  enum class Reason { kTimeout, kTransfer };
  void StartElection(Election::Kind kind, Reason reason);
  void HandleVoteResponse(const Message& message, const VoteResponse& response);
  void ConcludeElection();

  // --- core_conditional_commit.cc

  void MaybeCommitConditionally(LeaderRole& leader);
  // A follower may have answered a write beyond the leader's commit index.
  bool HasPendingConditionalCommit(const LeaderRole& leader) const;
  void NoteConditionUnmet(LeaderRole& leader, MemberId from, uint64_t round);
  void CommitIfConditionMet();

  // --- core_leader.cc

  void BecomeLeader();
  void TickLeader(LeaderRole& leader);
  void AppendOwn(LeaderRole& leader, EntryType type, Payload payload);
  absl::Status ProposeAsLeader(LeaderRole& leader, std::vector<Payload> payloads);
  absl::Status HandleAppendResponse(LeaderRole& leader, MemberId from, const AppendResponse& response);
  void HandleHeartbeatResponse(LeaderRole& leader, MemberId from, const HeartbeatResponse& response);
  absl::Status HandleSnapshotInstalled(LeaderRole& leader, MemberId from, const SnapshotInstalled& installed);
  void NoteEcho(LeaderRole& leader, Progress& progress, uint64_t round);
  void MaybeCommit(LeaderRole& leader);
  void ConfirmReads(LeaderRole& leader);
  bool KnowsCommitIndex(const LeaderRole& leader) const;
  void HandleReadIndexRequest(LeaderRole& leader, MemberId from, const ReadIndexRequest& request);
  void StartReads(LeaderRole& leader);
  void FailLeaderReads(LeaderRole& leader);
  // Everything there is to send now, once per Ready, so that whatever has queued travels together.
  void Flush(LeaderRole& leader);
  EntryId CommitOf(const Progress& progress) const;
  void SendHeartbeat(LeaderRole& leader, MemberId to, Progress& progress);
  void SendAppends(LeaderRole& leader, MemberId to, Progress& progress);
  void SendCommit(const LeaderRole& leader, MemberId to, Progress& progress);
  // Heard of lately, still a member, and given entries.
  bool IsActiveReplica(const LeaderRole& leader, MemberId id, const Progress& progress) const;
  void SendAppend(LeaderRole& leader, MemberId to, Progress& progress, std::vector<Entry> entries);
  void StartFetch(MemberId follower, const Progress& progress);
  void StartSnapshot(MemberId follower, Progress& progress);

  const CoreOptions options_;
  Random random_;
  MembershipHistory memberships_;
  Log log_;

  Term term_;
  MemberId vote_ = kNobody;
  std::variant<FollowerRole, CandidateRole, LeaderRole> role_;

  uint64_t ticks_ = 0;
  uint64_t election_at_ = 0;  // Tick of the next election, unless the leader is heard of.
  // Until this tick elections need not wait a whole timeout: this member has just started and heard of no leader yet,
  // or its leader's process has died. Only pre-votes are hurried, and they change nothing anywhere.
  uint64_t hurry_until_ = 0;
  std::optional<Term> resigned_term_;  // The last term in which this member stepped down for lack of a quorum.
  uint64_t corrected_at_ = 0;          // Tick at which it last told the followers of that term so.
  bool data_loss_ = false;
  std::optional<Abstention> abstention_;

  Room room_ = Room::kEnough;
  uint64_t lacks_room_since_ = 0;
  uint64_t led_at_ = 0;  // The last tick at which somebody led.

  HardState written_;           // The last one handed out to be written.
  Term durable_term_;           // On disk, with the vote that was written with it.
  uint64_t disk_moved_at_ = 0;  // Since then the disk has been idle, or has completed nothing.

  // A leader that was set back with its memory has other entries than its followers under the same ids. So a former
  // leader trusts its uncommitted ones, up to `led_through_`, only once another leader has sent them.
  Index led_through_;
  Index compared_through_;

  ForwardedReads forwarded_;
  uint64_t read_round_ = 0;  // Newest of all leaderships of this core.
  Index conditional_commit_max_;  // Likewise; see CoreStatus::commit_bound.

  struct Install {
    SnapshotMeta meta;
    bool handed = false;
    bool fed = false;  // From a feeder: no leader waits to hear of it.
  };
  std::optional<Install> install_;

  // Proposals of other members that came while leadership was being handed over, or while this member knew no leader;
  // they would be lost otherwise, and nobody told.
  struct Held {
    std::vector<Payload> payloads;
    size_t bytes = 0;
    uint64_t until = 0;  // Tick; who has waited that long has given up.
  };
  Held held_;

  std::optional<Observing> observing_;
  Feeding feeding_;

  // Work that outlives a leadership: the shell still owes an answer.
  struct Fetch {
    Term term;  // kFeederTerm: for an observer.
    Index first;
  };
  std::map<MemberId, Fetch> fetching_;
  std::set<MemberId> sending_snapshot_;

  // Outputs since the last Ready.
  std::vector<Message> messages_;
  std::vector<Message> messages_after_append_;
  std::vector<FetchWork> fetches_;
  std::vector<SnapshotWork> snapshots_;
  std::vector<ReadResult> reads_;
  std::vector<Message> feeds_;

  Invariants invariants_;
};

}  // namespace keel::raft
