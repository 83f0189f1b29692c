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
  std::vector<int64_t> writes;  // The ids of the applied writes.
  uint64_t digest = 0;          // A hash of the terms of all entries.
};

// What a member's directory holds. The log is durable at once; the other profiles cover disks that lose writes.
struct Data {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t directory_id = 0;
  uint64_t founding_id = 0;  // Zero until the directory is admitted.
  raft::HardState hard_state;
  raft::EntryId base;  // The log begins after this entry.
  std::vector<raft::Entry> log;
  State state;
  State flushed;           // A crash takes the state back to this.
  uint64_t incidents = 0;  // Stands in for the count of starts in a token.
  bool state_is_damaged = false;
  bool log_is_damaged = false;  // `log` is then the part that can still be read.
  bool is_rolled_back = false;  // Every running member knows a later start of this directory.
  bool is_marked_outdated = false;
  uint64_t noted_index = 0;  // The note of the volumes says that the log has reached this entry.
  std::vector<std::string> noted_members = {};
};

// Makes the data of a member that founds a cluster alone.
Data FoundAlone(uint64_t id, const std::string& peer_url);
// Does what --recover does to the log.
void RecoverAlone(Data* data);

// Lets the log go on from the state, as every start does.
void Reconcile(Data* data);
// Returns the ids of the writes in the log.
std::vector<int64_t> WritesInLog(const Data& data);
// Describes the data of a member that does not run. A part that is not mounted counts as missing.
joining::Standing StandingAtRest(Data data, bool has_log_volume, bool has_state_volume);

// A running member: the real Raft core, member book and layout on `data` and `record`, which outlive it.
class Member {
 public:
  Member(Data* data, joining::Record* record, uint64_t seed);

  raft::Core& core() { return core_; }
  // Stores and applies all that the core asks for. Returns what has to be sent.
  raft::Ready Drain();
  void OfferSnapshot(raft::MemberId from, raft::Term term, const State& state);
  joining::Standing StandingFor(uint64_t caller) const;

 private:
  const raft::Entry& EntryAt(raft::Index index) const {
    return data_.log.at(index.value() - data_.base.index.value() - 1);
  }
  void NoteCommitted(raft::EntryId id);
  void Apply(const raft::Entry& entry);

  Data& data_;
  joining::Record& record_;
  raft::Core core_;
  State offered_;
};

}  // namespace keel::sim::join
