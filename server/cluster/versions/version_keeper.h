#pragma once

// Asks the members which versions they run, and completes the versions in the state.
//
// A member records its version when it starts, but members of version 0.1 do not store that. So after a rolling upgrade
// the member that was upgraded last lacks the others' versions. It asks for them and proposes what it hears.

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
    // Asks all of them at once, and blocks for a bounded time. One answer each, in order.
    std::function<Answers(const std::vector<storage::MemberRecord>&)> ask;
    absl::Duration interval = absl::Seconds(5);  // Between attempts while a version is missing.
    absl::Duration request_timeout = absl::Seconds(7);
    std::function<bool()> has_caught_up = [] { return true; };
  };

  // Starts the job. The arguments outlive it.
  VersionKeeper(Options options, const Clock* clock, const storage::StateStore* store, Proposer* proposer);
  ~VersionKeeper() { Stop(); }

  // `done` runs in the keeper's job; calls that wait together share one round of questions. kResourceExhausted: too
  // many wait; kUnavailable: stopped.
  using SurveyDone = absl::AnyInvocable<void(absl::StatusOr<std::vector<MemberVersion>>)>;
  void Survey(SurveyDone done);

  // As CheckFeature(). Blocks, and asks the members, only when the recorded versions are not enough.
  absl::Status Require(const VersionedFeature& feature) const;

  // Idempotent; by one thread.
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
  absl::Time next_check_ = clock_.Now() + options_.interval;  // The job's.
  absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<SurveyDone> waiting_ ABSL_GUARDED_BY(mu_);
  Job job_{"versions", [this] { return Step(); }};
};

// A command that version 0.1 applies as a no-op.
command::Command VersionCommand(const command::VersionChange& change);

}  // namespace keel::server
