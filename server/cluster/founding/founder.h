#pragma once

// The rules by which a new data directory is admitted to a cluster (README.md). They use no thread, clock, socket or
// file. The owner repeats one round until the directory is admitted or refused:
//
//   Round round = founder.Begin(now);   // Save record(), then send round.request to round.to.
//   founder.End(responses, now);        // Save record(), then wait for pause().
//
// Answer() may be called at any time. record() must be saved before its response is sent.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "base/random.h"
#include "proto/founding.pb.h"

namespace keel::server {

// A restore waits for so many election timeouts after a member with former data has fallen silent.
inline constexpr int kTimeoutsForRestart = 30;
inline constexpr char kMayBeRestarting[] =
    "a member with other data has stopped, and may be restarting; the restore goes on after 30 election timeouts";

struct FounderOptions {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t directory_id = 0;
  std::set<uint64_t> listed;  // The initial voters, including this one. Empty if this member is joining.
  bool is_restored = false;   // The initial state came from a backup.
  bool has_entries = false;   // The Raft log has entries, although the state store is empty.
  bool waits_for_all = false;
  absl::Duration grace = absl::Seconds(2);    // How long to wait for the rest once a majority has answered.
  absl::Duration backoff = absl::Seconds(1);  // The longest wait for a competing proposer to finish.
  uint64_t seed = 0;
  int64_t revision = 0;  // These two are those of the initial state.
  uint64_t applied_index = 0;
};

// Not thread-safe.
class Founder {
 public:
  struct Round {
    founding::Request request;
    std::set<uint64_t> to;  // The recipients' ids. Empty for a SURVEY request, which goes to every known address.
  };
  struct Refusal {
    bool is_removed = false;
    std::string reason;
  };
  enum class Admission { kFounded, kRecorded, kBesideReleased };

  // REQUIRES: !record.admitted().
  Founder(FounderOptions options, founding::Record record);

  // REQUIRES for these three: !record().admitted().
  Round Begin(absl::Time now);
  void End(const std::vector<founding::Response>& responses, absl::Time now);
  founding::Response Answer(const founding::Request& request, absl::Time now);

  const founding::Record& record() const { return record_; }
  // Returns why this data directory is permanently refused, or nullopt if it is not.
  const std::optional<Refusal>& refusal() const { return refusal_; }
  // REQUIRES: record().admitted().
  Admission admission() const { return admission_; }
  absl::Duration pause() const;
  // Returns a log message that says why this member is not admitted yet.
  const std::string& waits_for() const { return waits_for_; }

 private:
  using Responses = std::map<uint64_t, founding::Response>;  // By member id.

  founding::Response Standing() const;
  bool MayFound() const {
    return members_seen_.empty() && leftover_ == 0 && !options_.has_entries && !refusal_.has_value();
  }
  bool IsFellow(const founding::Response& response) const;
  bool CanBelongTo(uint64_t founding_id) const;
  size_t Quorum(const Responses& fellows) const;

  // These return true if the responses have decided the next step.
  bool HeedMembers(const Responses& responses);
  bool HeedLaterState(const Responses& responses);
  bool HeedReleased(const Responses& responses);
  bool Enrol(const Responses& responses);

  void EndSurvey(const Responses& fellows, absl::Time now);
  void EndPrepare(const Responses& fellows);
  void Plan(founding::Request::Kind kind, const Responses& to);
  void BackOff(absl::Time now);
  void Admit(const founding::Charter& charter, Admission admission);
  void RefuseDirectory();

  const FounderOptions options_;
  Random random_;
  founding::Record record_;
  std::optional<Refusal> refusal_;
  Admission admission_ = Admission::kFounded;
  Round round_;                      // The round in progress, or else the next one.
  std::set<uint64_t> members_seen_;  // The peers whose last response showed that a cluster exists.
  uint64_t leftover_ = 0;            // This peer has answered with data from before the restore,
  absl::Time leftover_seen_;         // last in the round that began at this time.
  absl::Time began_;                 // When the round in progress began.
  absl::Time majority_since_ = absl::InfiniteFuture();
  absl::Time backoff_until_ = absl::InfinitePast();
  int64_t surveys_ = 0;  // The number of SURVEY rounds (status polls) since the last Paxos proposal.
  std::string waits_for_;
};

// Returns the id of the member's data directory in `charter`. Returns 0 if the member has no directory recorded yet,
// and nullopt if the member is not listed.
std::optional<uint64_t> DirectoryOf(const founding::Charter& charter, uint64_t member_id);
void AddSeat(uint64_t member_id, uint64_t directory_id, founding::Charter* charter);

// Generates a new cluster's random id, which is neither zero nor `origin`, the hash of the initial state. The low 32
// bits come from `origin`, so that a member that starts late can check that it has the same initial state.
uint64_t DrawFoundingId(uint64_t origin, Random* random);

// Returns true if `a` and `b` derive from the same initial state. Each is a founding id or a hash of an initial state.
bool HaveSameOrigin(uint64_t a, uint64_t b);

// Returns the error for an empty directory whose member id has been used with another directory.
std::string LostDirectoryText(uint64_t member_id, uint64_t cluster_id);

}  // namespace keel::server
