#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "proto/joining.pb.h"
#include "raft/core.h"
#include "storage/state/member_book.h"

namespace keel::sim::join {

struct State {
  raft::EntryId applied;
  storage::MemberBook members;
  joining::Layout layout;
  uint64_t writes = 0;  // How many writes have been applied,
  uint64_t digest = 0;  // and a hash of the terms of all entries.
};

// What a member's directory holds. Every change is durable at once; the other profiles cover disks that lose writes.
struct Data {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t directory_id = 0;
  uint64_t founding_id = 0;  // Zero until the directory is admitted.
  raft::HardState hard_state;
  raft::EntryId base;  // The log begins after this entry.
  std::vector<raft::Entry> log;
  State state;
};

// Makes the data of a member that founds a cluster alone.
Data FoundAlone(uint64_t id, const std::string& peer_url);
// Does what --recover does to the data.
void RecoverAlone(uint64_t founding_id, Data* data);

// A running member: the real Raft core, member book and layout on `data`, which outlives it.
class Member {
 public:
  Member(Data* data, uint64_t seed);

  raft::Core& core() { return core_; }
  // Stores and applies all that the core asks for. Returns what has to be sent.
  raft::Ready Drain();
  void OfferSnapshot(raft::MemberId from, raft::Term term, const State& state);
  joining::Standing StandingFor(uint64_t caller) const;

 private:
  const raft::Entry& EntryAt(raft::Index index) const {
    return data_.log.at(index.value() - data_.base.index.value() - 1);
  }
  void Apply(const raft::Entry& entry);

  Data& data_;
  raft::Core core_;
  State offered_;
};

}  // namespace keel::sim::join
