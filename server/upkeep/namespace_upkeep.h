#pragma once

// What the leader proposes for namespaces without being asked: the next step of counting the keys of a new one, and the
// compaction of those that say how long they keep their history.

#include <cstdint>
#include <map>
#include <optional>

#include "absl/time/time.h"
#include "proto/command.pb.h"
#include "server/upkeep/auto_compactor.h"
#include "storage/state/state_store.h"

namespace keel::server {

// The policy alone: no thread, clock or I/O. Every member samples the revision, as AutoCompactor does, once for each
// length of history that is in use. Owned by one thread.
class NamespaceUpkeep {
 public:
  // `store` outlives it.
  explicit NamespaceUpkeep(const storage::StateStore* store) : store_(*store) {}

  // Nullopt: nothing is due. A change that is returned is to be proposed, and answered with Applied() if that succeeds,
  // before the next call.
  std::optional<command::NamespaceChange> Poll(absl::Time now, bool is_leader);
  void Applied(const command::NamespaceChange& change);

 private:
  const storage::StateStore& store_;
  std::map<int64_t, AutoCompactor> compactors_;  // By seconds of history.
};

}  // namespace keel::server
