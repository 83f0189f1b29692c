#pragma once

// The state machine that the log drives: parses each command, executes it on the state store in one batch per group,
// then tells those who wait: the proposer's calls, watchers, the lease keeper.

#include <functional>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "raft/state_machine.h"
#include "server/cluster/proposer.h"
#include "server/store/apply/apply_observer.h"
#include "server/store/apply/families.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/watch/watch_hub.h"
#include "storage/state/state_store.h"

namespace keel::server {

class Applier : public raft::StateMachine {
 public:
  struct Options {
    // Where a received snapshot waits to be installed; server/cluster/peer puts it there before Node::OfferSnapshot.
    std::string incoming_dir;
    int64_t quota_bytes = 0;               // Live bytes at which puts are refused; none unless positive.
    size_t answer_bytes_max = 128u << 20;  // See CommandExecutor.
    // Writes were carried out that do not fit: the NOSPACE alarm is due. Their callers are told by `answer`, to be
    // called once the alarm stands or cannot be raised, on any thread; null: nobody waits here, as when the log is
    // replayed. Apply thread, once for all such writes of a batch.
    std::function<void(absl::AnyInvocable<void()> answer)> on_full = [](absl::AnyInvocable<void()> answer) {
      if (answer) answer();
    };
    // These entries of one term are about to be applied, or a snapshot that ends with them is installed. Must not
    // block. An error stops the member.
    std::function<absl::Status(raft::Index first, raft::EntryId last, std::span<const raft::Entry>)> on_committed =
        [](auto...) { return absl::OkStatus(); };
    // False: this member's log is gone, so its clients are not told that their writes are stored. Apply thread, once
    // for each batch that answers a client.
    std::function<bool()> keeps_writes = [] { return true; };
    ApplyObserver* observer = nullptr;  // Null: nobody counts.
    const Families* families = &Families::None();
    const storage::HiddenPrefixes* hidden = &storage::HiddenPrefixes::None();  // See CommandExecutor.
  };

  // Borrowed, all outlive it.
  static std::unique_ptr<Applier> Create(const Options& options, storage::StateStore* store, Proposer* proposer,
                                         WatchHub* watch, LeaseKeeper* leases);

  // Both for what follows from membership. Before the node starts.
  struct MemberEvents {
    // The log has a membership entry, not committed yet, that brings these members or these peer URLs. Raft thread.
    std::function<void(raft::Index index, const std::vector<storage::MemberRecord>& members)> appended;
    // The state's members are others, or say other things of themselves. Apply thread.
    std::function<void()> applied;
  };
  virtual void SetMemberEvents(MemberEvents events) = 0;
  // Called on the raft thread after the parts have been told; for metrics and logs. Before the node starts.
  virtual void SetLeadershipListener(std::function<void(raft::Role, raft::Term, raft::MemberId)> listener) = 0;
  // Directory of the complete, verified snapshot that stands for `meta`; also where the peer side must put it.
  virtual std::string IncomingSnapshotDir(const raft::SnapshotMeta& meta) const = 0;
};

}  // namespace keel::server
