#pragma once

// A standing is what a process says about itself, and a survey collects those of its peers. These functions do no I/O.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>
#include "absl/functional/function_ref.h"
#include "proto/joining.pb.h"
#include "raft/core.h"
#include "server/cluster/peer/peer_identity.h"
#include "storage/state/state_store.h"

namespace keel::server {

// The outcome of asking the peers.
struct Survey {
  std::vector<joining::Standing> answers;  // One for each other process that answered.
  // These list the addresses that did not answer, each with the reason. No cluster forms while one is `silent`: that is
  // an address of --join, or of a member that has called.
  std::vector<std::string> silent;
  std::vector<std::string> errors;
  std::vector<std::string> barred;  // The URLs among those at which something listens, but TLS with it fails.
};

// Returns a URL of each other voter of `own` that listens, but cannot be asked because TLS fails.
std::vector<std::string> BarredVoters(const joining::Standing& own, const Survey& survey);
// Returns true if those could be a serving majority.
bool IsMajorityBarred(const joining::Standing& own, const Survey& survey);

struct StateSummary {
  uint64_t applied_index = 0;
  uint64_t membership_index = 0;
  std::vector<storage::MemberRecord> members;
  joining::Layout layout;
};
StateSummary FactsOf(const storage::StateStore& store);

// These fill in a standing. Call DescribeRecord() last, because the recovery token depends on the other fields.
void DescribeState(const StateSummary& state, joining::Standing* standing);
void DescribeLog(raft::Index start, raft::EntryId last, const raft::Membership& newest, joining::Standing* standing);
void DescribeStarts(const std::vector<PeerStart>& seen, joining::Standing* standing);  // It follows DescribeState().
void DescribeRaft(const raft::CoreStatus& status, joining::Standing* standing);        // It includes the log.
void DescribeRecord(const joining::Record& record, joining::Standing* standing);

// Returns a key that orders logs as Raft's elections do.
inline std::pair<uint64_t, uint64_t> LogEnd(const joining::Standing& member) {
  return {member.last_term(), member.last_index()};
}
inline std::pair<uint64_t, uint64_t> LogEnd(const joining::Recovery& end) {
  return {end.last_term(), end.last_index()};
}
joining::Recovery EndOfData(const joining::Standing& member);
// Returns true if the process runs at a peer URL of the listed member.
bool IsAt(const joining::Standing::Member& listed, const joining::Standing& process);
// Returns the member of `process` in the list of `lister`, or null.
const joining::Standing::Member* FindListed(const joining::Standing& lister, const joining::Standing& process);
// Returns true if `lister` has the member of `process` at one of that process's peer URLs.
bool IsListedWhereItRuns(const joining::Standing& lister, const joining::Standing& process);
// Returns true if it has that member, but at none of those URLs.
bool IsListedElsewhere(const joining::Standing& lister, const joining::Standing& process);
// Returns true if no founding has admitted the directory yet. A cluster that 0.1 has founded has the founding id zero.
bool AwaitsAdmission(const joining::Standing& member);
// Returns true if the directory holds a backup, and has not taken part in a cluster yet.
bool IsFreshRestore(const joining::Standing& member);
// Returns true if the member has a state that opens.
bool HasState(const joining::Standing& member);
// Returns true if it has such a state, and a founding has admitted its directory.
bool HasAdmittedState(const joining::Standing& member);
// Returns true if the member's data allows it to vote. IsVoter() says whether its membership does.
bool CanVote(const joining::Standing& member);
bool IsVoter(const joining::Standing& member);
bool IsOnlyVoter(const joining::Standing& member);
bool CanAcceptLoss(const joining::Standing& member);
std::string LossTokenOf(const joining::Standing& member, const std::string& incident);
// Returns true if the operator can make the cluster go on from this member's data.
bool HasToken(const joining::Standing& member);
// Returns true if the last recovery of `member` has left the founding of `other`.
bool HasGivenUp(const joining::Standing& member, const joining::Standing& other);
// Returns true if that recovery or an earlier one of its cluster has, and `member` is of another founding now.
bool HasReplaced(const joining::Standing& member, const joining::Standing& other);
// Returns true if the clusters of both were recovered from one founding.
bool ShareFormerFounding(const joining::Standing& one, const joining::Standing& other);
// Returns true for a member of a version before 0.4. It does not describe its damage, and lends no state or entries.
bool IsOlderVersion(const joining::Standing& member);
// Returns true for a version before 0.4 without --join, which does not say where its log ends.
bool HidesLog(const joining::Standing& member);
// Names the parts that are not sound, as in "the log of n2 is missing". It names no files, so anybody may see it.
std::string TroubleOf(const joining::Standing& member);

// Returns true if nothing but a doubtful heir shows that the member is superseded.
bool IsSupersededInDoubt(const joining::Standing& member);
// Returns true if the log of `member` goes beyond that of the heir, and its newest membership lacks the heir.
bool HasRemoved(const joining::Standing& member, const joining::DoubtfulHeir& heir);
// Tells the operator of `member` what the heir is, and what makes its recovery void.
std::string DoubtfulHeirText(const joining::DoubtfulHeir& heir, const joining::Standing& member);

// Returns true if the member's side has stopped for another one. Its recovery then replaces no founding.
bool HasSideYielded(const joining::Standing& member, const Survey& survey);

// Returns the id of the cluster that serves where `own` has looked for its peers in vain, or zero.
uint64_t ForeignCluster(const joining::Standing& own, const Survey& survey);

// What the members' archives may hold beyond a log.
struct ArchiveLead {
  uint64_t index = 0;              // The last archived entry, if the log lacks it.
  bool has_later_history = false;  // Another cluster or branch has written last, and its entries cannot be compared.
  bool is_unknown = false;         // An archive has not been read.

  bool operator==(const ArchiveLead&) const = default;
};

// The members of one founding that have answered, the asking one included. It borrows the constructor's arguments.
class Fellows {
 public:
  using Test = absl::FunctionRef<bool(const joining::Standing&)>;

  Fellows(const joining::Standing& own, const Survey& survey);

  const std::vector<const joining::Standing*>& all() const { return all_; }
  // These have committed other entries than the asking member. They are not in all(), and count only in
  // LongestOfFork().
  const std::vector<const joining::Standing*>& forked() const { return forked_; }
  // These are all() and the empty processes, which may have the cluster's archive too.
  std::vector<const joining::Standing*> Archivists() const;
  const joining::Standing& BestArchivist() const;  // Its archive reaches furthest.
  ArchiveLead ArchivedBeyond(const joining::Standing& kept) const;
  // Returns the member with the newest log among those that pass `test`, or null. A sound voter wins a tie.
  const joining::Standing* Newest(Test test) const;
  // Returns true if the members that pass `votes` would elect `candidate`.
  bool WouldElect(const joining::Standing& candidate, Test votes) const;
  bool CanElect(Test votes) const;
  // Returns true if the vote of `damaged` could elect an older log than that of `best`. That takes a member with an
  // older membership, such as one whose log has lost a change of members.
  bool CouldPassOver(const joining::Standing& best, const joining::Standing& damaged) const;
  // Returns the members that have a sound state from which the log of `member` goes on, the best one first. A sound
  // state is replaced only in an outage, by one that leads over a gap in the damaged log.
  std::vector<const joining::Standing*> DonorsFor(const joining::Standing& member) const;
  // Returns the highest index that a member knows to be committed.
  raft::Index KnownCommit() const;
  // Returns a member that has committed an entry which every possible leader lacks, or null. Raft rules that out, so
  // some of the voters are older copies.
  const joining::Standing* WitnessOfLoss() const;
  // Returns a member whose archive may still have committed entries that no member with a vote holds, or null.
  const joining::Standing* ArchivistOfLoss() const;
  // Returns the one set-back member that may run although there is no leader, or null. They run once nobody
  // else may hold more, the newest first, and only until there is a majority. So only the newest log can win the
  // election.
  const joining::Standing* NextSetBack() const;
  // Returns a member whose directory has had more than the cluster goes on with, or null.
  const joining::Standing* ProofOfGoingBack() const;
  // If the logs of the answering members have forked, returns the member with the most entries. Otherwise returns null.
  const joining::Standing* LongestOfFork() const;
  // Returns a freshly restored member whose backup reaches beyond the entry `index`, or null.
  const joining::Standing* RestoredBeyond(uint64_t index) const;
  // Returns the member's last entry, or an earlier one if a later term is known to have committed others in the place
  // of its last ones. The log of a former leader can be the longest one, and still lack writes.
  uint64_t LastValidIndex(const joining::Standing& member) const { return LastValidIndex(LogEnd(member)); }
  uint64_t LastValidIndex(std::pair<uint64_t, uint64_t> log_end) const;
  // Returns the process with the newest Standing.former_data of the founding of `member`, or null. If the cluster
  // cannot go on from `member`, the data of another founding is better than none.
  const joining::Standing* NewestFormerMember(const joining::Standing& member) const;
  // Returns a member that cannot be weighed yet, or null. It cannot read its files, hides its log, or copies a state.
  const joining::Standing* Unsettled() const;

 private:
  bool MayExplainLoss() const;
  bool HaveGoneOnWithout(const joining::Standing& archivist) const;
  bool HaveGoneBackOnPurpose(const joining::Standing& copy) const;
  bool HaveOverwritten(const joining::Standing& copy) const;
  bool MayTestify(const joining::Standing& member) const;
  bool MayLeadToMore(const joining::Standing& member, const joining::Standing& best) const;
  const joining::Standing* BestVoter() const;

  const joining::Standing& own_;
  std::vector<const joining::Standing*> all_;
  std::vector<const joining::Standing*> forked_;
  std::vector<const joining::Standing*> empty_;
  std::vector<const joining::Standing*> restored_;  // A restore may have given them another cluster id.
};

}  // namespace keel::server
