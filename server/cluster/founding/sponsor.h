#pragma once

// How an admitted member answers one that is not admitted yet.

#include <cstdint>
#include <functional>

#include "absl/time/time.h"
#include "proto/founding.pb.h"
#include "server/cluster/proposer.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct Sponsor {
  uint64_t member_id = 0;
  uint64_t founding_id = 0;
  bool has_leader = false;
  const storage::StateStore* store = nullptr;
  Proposer* proposer = nullptr;  // Used only if there is a leader.
};

// Tells the caller which directories the cluster has recorded. An enrolment is proposed first, and is answered when it
// has been applied or has failed. Does not block; `done` is called once, on any thread.
void AnswerAsSponsor(const Sponsor& sponsor, const founding::Request& request, absl::Time deadline,
                     std::function<void(founding::Response)> done);

}  // namespace keel::server
