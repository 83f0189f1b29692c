#pragma once

// Decides what a member does, from its disk, its flags and the answers of its peers. README.md has the table of cases.
// A starting member asks until it may run, and a running one asks whenever it has no leader. It does no I/O.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "server/cluster/healing/forming.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

// What is absent gets this many election timeouts to come back, before a member acts without it or gives advice.
inline constexpr double kPatienceTimeouts = 3;

struct StartFlags {
  bool joins = false;            // --join
  bool expects_cluster = false;  // --initial-cluster-state=existing
  bool forces = false;           // --force-new-cluster
  bool drills = false;           // --drill
  std::string recover;           // --recover, which takes a token of any kind.
  std::string accept_data_loss;
  uint64_t promised_index = 0;  // The consent holds only if the log is kept up to this entry.
  uint64_t cluster_id = 0;      // The ids that follow from --initial-cluster.
  uint64_t member_id = 0;
  bool forms_empty = false;  // --form-empty
  bool holds_force = false;  // It is this start that has noted --force-new-cluster as used.
  bool names_peers = false;  // The member has --join, or others in --initial-cluster.
  std::string place = {};    // The values of those two flags, and the own peer URL.

  // The advice of the token has given this up. A token without an expiry does not tell.
  std::optional<ArchiveLead> archive_lead = {};

  bool Accept(const std::string& token) const {
    return !token.empty() && (accept_data_loss == token || recover == token);
  }
};

struct Situation {
  joining::Standing own;  // Its cluster id is zero if the directory is empty.
  joining::Record record;
  std::string damage;             // Says what is wrong with which file, or why the directory is outdated.
  bool is_removed = false;        // The member's own state says so.
  bool has_lost_vote = false;     // The log is in doubt, and there is no second copy of the term and the vote.
  bool was_forced_since = false;  // The note shows that the last start had --force-new-cluster, whatever `record` says.
  bool is_archived = false;       // The directory is empty, and the archive has files of the cluster of the flags.
  std::set<std::string> former_peers = {};  // The directory is empty. These may have its data, and the flags omit them.
  std::optional<FirstData> first_data = {};  // With --join, the others have agreed that this member forms the cluster.
  std::string last_name = {};                // The directory has last run under this name, if that differs from --name.
  std::map<uint64_t, std::string> names = {};  // With `last_name`: the members' names in the state and the log, by id.
  // The files count as unreadable, because a volume with older ones covers the log or the state.
  bool has_exchanged_part = false;
  bool has_no_peers = false;
  std::string shared_address;  // A URL of this drill whose port is that of an original member.
  bool has_had_data = false;   // This process has seen a member in the directory.
  bool has_served = false;     // The member runs, and has been up to date with a leader since its start.
  uint64_t leader_id = 0;      // The running member follows this one.
  double waited = 0;           // For how many election timeouts the member has been starting, or without a leader.
  double rivalled = 0;         // For how many of them each survey has shown an ElderRival().
  double other_data_at = 0;    // The value of `waited` when a survey has last shown a HolderOfOtherData().
  absl::Time time = {};        // The wall clock.
  StartFlags flags;
};

struct Decision {
  enum class Step : uint8_t {
    kWait,          // Change nothing, and look again.
    kRefuse,        // Exit with an error.
    kRetire,        // Exit as a removed member.
    kMarkCopy,      // Note that the directory is a second copy.
    kMarkOutdated,  // Note that the directory is an older copy.
    kLeave,         // Set all data aside.
    kPassOver,      // Stop waiting for the volume of Situation::has_exchanged_part, so that peers repair the part.
    kCopyState,     // Replace the state by that of one of `donors`.
    kTakeSeat,      // Let a drill's copy of a removed member stand for a voter that is left.
    kApply,         // Form or join a cluster by the rules of Applicant.
    kFound,         // Begin as a member of --initial-cluster, or with `first_data` as the only member.
    kEnter,         // Begin as the member that was added at this address.
    kRun,
    kRepair,   // Set the damaged parts aside, and run without a vote until the leader has replaced them.
    kRecover,  // Run as the only member of a new founding.
  };
  // The member must remember this peer, as in Record.
  struct Witness {
    std::string name;
    uint64_t index = 0;
  };
  Step step = Step::kRun;
  std::string reason;                                             // Only that of kRefuse may name files.
  bool accepts_loss = false;                                      // The member votes with what is left of its data.
  std::vector<uint64_t> donors;                                   // By Standing.process.
  absl::StatusCode code = absl::StatusCode::kFailedPrecondition;  // For kRefuse.
  bool drops_fork = false;     // For kRepair: state and log are set aside even if they are sound.
  bool is_superseded = false;  // The member must remember that its cluster has gone on without it.
  std::optional<Witness> witness = {};
  bool yields = false;  // The witness serves on another side.
  // For kRun: the cluster goes on from older copies, so the member owes the unasked rollback with this id. Zero stands
  // for a new id.
  std::optional<uint64_t> unasked_rollback = {};
  std::string cause = {};    // For kWait: the log has this in place of `reason`, if it is set. It may name files.
  bool is_misnamed = false;  // For kWait: the peers must not count on the directory, which is another member's.
};

Decision Decide(const Situation& situation, const Survey& survey);

// Returns the value of Standing.asks_to_recover.
bool AsksToRecover(const Situation& situation);

// Returns the refusal for a drill with this Situation::shared_address.
std::string SharedAddressText(const std::string& url);

// Voids the member's recovery token. Call it whenever the member finds a leader after a start or an outage.
inline void EndOutage(joining::Record* record) { record->set_outages(record->outages() + 1); }

// Returns the answer with the newest list of members, or null if no answer has one.
const joining::Standing* NewestList(const Survey& survey);

}  // namespace keel::server
