#pragma once

// Asks the members which versions they run, and adds the missing versions to the state.
//
// Each member publishes its version through Raft at startup, but version 0.1 discards that field. After a rolling
// upgrade, the last member upgraded therefore lacks the others' versions. It queries them and proposes the results.

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/job.h"
#include "server/cluster/proposer.h"
#include "server/cluster/versions/cluster_version.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Thread-safe.
class VersionKeeper {
 public:
  using Answers = std::vector<std::optional<MemberVersion::Answer>>;
  struct Options {
    uint64_t member_id = 0;
    // Asks the members in parallel and returns one answer for each, in order. It blocks for a bounded time.
    std::function<Answers(const std::vector<storage::MemberRecord>&)> ask;
    absl::Duration interval = absl::Seconds(5);  // The pause between attempts while a version is missing.
    absl::Duration request_timeout = absl::Seconds(7);
    std::function<bool()> has_caught_up = [] { return true; };
  };

  // Starts the background job. The pointers must outlive the keeper.
  VersionKeeper(Options options, const Clock* clock, const storage::StateStore* store, Proposer* proposer);
  ~VersionKeeper() { Stop(); }

  // Asks all members for their versions, then calls `done` in the keeper's job. Waiting calls share one survey. Fails
  // with kResourceExhausted if too many calls wait, and with kUnavailable after Stop().
  using SurveyDone = absl::AnyInvocable<void(absl::StatusOr<std::vector<MemberVersion>>)>;
  void Survey(SurveyDone done);

  // Returns OK if `feature` may be used. If the stored versions do not prove that, blocks to query the members.
  absl::Status Require(const VersionedFeature& feature) const;
  // Does the same without blocking.
  void Require(const VersionedFeature& feature, absl::AnyInvocable<void(absl::Status)> done);

  // Idempotent. Only one thread may call it.
  void Stop();

 private:
  absl::Duration Step();
  std::vector<MemberVersion> Recorded() const;
  std::vector<MemberVersion> Ask() const;
  void RecordMissingVersions() const;

  const Options options_;
  const Clock& clock_;
  const storage::StateStore& store_;
  Proposer& proposer_;
  absl::Time next_check_ = clock_.Now() + options_.interval;  // Only the job uses this.
  absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<SurveyDone> waiting_ ABSL_GUARDED_BY(mu_);
  Job job_{"versions", [this] { return Step(); }};
};

// Wraps `change` in a command that version 0.1 applies as a no-op.
command::Command VersionCommand(const command::VersionChange& change);

// Returns the cluster version by the members' records, without asking anybody.
uint32_t RecordedClusterVersion(const storage::StateStore& state);

}  // namespace keel::server
