#pragma once

// The rules by which a process with an empty data directory forms or joins a cluster (README.md). They use no thread,
// clock, socket or file. The owner repeats one round until founds() or grant() ends the search:
//
//   Round round = applicant.Begin(size, now);   // Send round.request to round.to.
//   applicant.End(survey, now);
//
// Answer() may be called at any time. record() must be saved before its answer is sent.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "absl/time/time.h"
#include "base/random.h"
#include "proto/joining.pb.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

// Not thread-safe.
class Applicant {
 public:
  struct Options {
    std::string name;
    std::vector<std::string> peer_urls;               // Sorted.
    absl::Time observes_from = absl::InfinitePast();  // Until then the process joins only as a voter.
    uint64_t seed = 0;
    bool expects_cluster = false;             // The process only joins, and lets no cluster form with it.
    bool restores = false;                    // The cluster is to form from a backup. That only changes waits_for().
    bool archives = false;                    // The process has an archive. That only changes waits_for() too.
    std::set<std::string> former_peers = {};  // No cluster forms until these have answered that they are empty.
  };
  struct Round {
    joining::Request request;
    std::set<uint64_t> to;  // The recipients, by Standing.process. Empty for a SURVEY, which goes to every address.
  };

  Applicant(Options options, joining::Record record);

  // `size` is the current value of --cluster-size. REQUIRES: !founds() && !grant().
  Round Begin(uint32_t size, absl::Time now);
  void End(const Survey& survey, absl::Time now);
  joining::Standing Answer(const joining::Request& request);

  // Returns true once all others have promised. The owner then founds the cluster, or calls Abandon().
  bool founds() const { return founds_; }
  // Releases the others from their promises. The owner must not have founded anything.
  void Abandon();
  // Returns the leader's answer once it has granted a member id.
  const std::optional<joining::Standing>& grant() const { return grant_; }

  const joining::Record& record() const { return record_; }
  // Returns true if the next round should follow without a pause.
  bool hurries() const { return !next_.to.empty(); }
  // Says what the process is waiting for.
  const std::string& waits_for() const { return waits_for_; }

 private:
  void TakeNote(const Survey& survey);
  const joining::Standing* ChooseLeader(const Survey& survey);
  void PlanJoin(const Survey& survey, absl::Time now);
  std::string WhyNotForm(const Survey& survey) const;
  void PlanForming(const Survey& survey);

  const Options options_;
  Random random_;
  joining::Record record_;
  uint32_t size_ = 0;
  uint64_t attempt_ = 0;
  Round current_;
  Round next_;
  uint64_t promised_at_begin_ = 0;      // Only a survey that began after a promise can show its release.
  std::set<std::string> members_seen_;  // The names whose last answer showed that a cluster exists.
  absl::Time leader_seen_at_ = absl::InfiniteFuture();
  bool founds_ = false;
  std::optional<joining::Standing> grant_;
  std::string waits_for_;
};

}  // namespace keel::server
