#pragma once

// Publishes this member's profile, and carries out the Autopilot's steps while this member leads.

#include <cstdint>
#include <functional>
#include <vector>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/cluster/joining/autopilot.h"
#include "server/cluster/membership/member_changer.h"
#include "server/cluster/versions/version_keeper.h"

namespace keel::server {

// Thread-safe.
class LayoutKeeper {
 public:
  struct Options {
    joining::Profile profile;  // This member's, without the size.
    std::function<uint32_t()> declared_size;
    std::vector<uint64_t> former_foundings;  // As in joining::Record.
    Autopilot::Options autopilot;
    absl::Duration request_timeout;
    std::function<bool()> has_caught_up;
    std::function<bool()> is_damaged;  // It looks at the disk, so it is asked only in a shrink.
  };
  struct Parts {
    raft::Node* node;
    const storage::StateStore* store;
    Proposer* proposer;
    PeerNetwork* peers;
    MemberChanger* changer;
    const VersionKeeper* versions;
  };

  // The parts must live until Stop(). The keeper must live until the changer has stopped.
  LayoutKeeper(Options options, const Parts& parts);

  // Serves a JOIN request without blocking. `done` gets the caller's member id.
  void Admit(const joining::Request& request, absl::Time deadline, std::function<void(absl::StatusOr<uint64_t>)> done);
  void Wake() { job_.Wake(); }
  void Stop() { job_.Stop(); }

 private:
  absl::Duration Step();
  bool Publish(const joining::Layout& layout);
  void PreferOwnZone(const joining::Layout& layout) const;
  const Autopilot& Observe() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool Lead();
  bool Propose(const joining::LayoutChange& change);
  // Calls `start` with a deadline and a callback, and waits for the callback or Stop(). Returns true on success.
  using Report = std::function<void(bool ok)>;
  bool Await(const std::function<void(absl::Time, const Report&)>& start);

  const Options options_;
  const Parts parts_;
  absl::Time next_handover_ = absl::InfinitePast();  // Only the job uses this.
  absl::Mutex mu_;
  raft::Term term_ ABSL_GUARDED_BY(mu_);
  Autopilot autopilot_ ABSL_GUARDED_BY(mu_);
  Job job_{"layout", [this] { return Step(); }};
};

// Refuses a client's change that would take a cluster beyond its wanted size, since the leader would undo it.
absl::Status CheckFitsSize(const storage::StateStore& store, const MemberPlan& plan);

}  // namespace keel::server
