#pragma once

// Lets a cluster member (the sponsor) answer a peer that asks to be admitted.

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

// Answers with each member's recorded data directory id. For an ENROL request, first proposes the caller's directory id
// through Raft and waits for the result. Does not block; `done` is called once, on any thread.
void AnswerAsSponsor(const Sponsor& sponsor, const founding::Request& request, absl::Time deadline,
                     std::function<void(founding::Response)> done);

}  // namespace keel::server
