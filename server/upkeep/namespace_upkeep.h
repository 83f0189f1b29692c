#pragma once

// The leader's background work for namespaces: counting the keys of a new one, and compacting those that have a history
// limit.

#include <cstdint>
#include <map>
#include <optional>

#include "absl/time/time.h"
#include "proto/command.pb.h"
#include "server/upkeep/auto_compactor.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Decides which namespace command to propose next, without a thread, clock or I/O. Namespaces with the same history
// retention period share an AutoCompactor. Owned by one thread.
class NamespaceUpkeep {
 public:
  // `store` must outlive this object.
  explicit NamespaceUpkeep(const storage::StateStore* store) : store_(*store) {}

  // Returns the change that is due, if any. The caller proposes it and, on success, calls Applied() before the next
  // Poll().
  std::optional<command::NamespaceChange> Poll(absl::Time now, bool is_leader);
  void Applied(const command::NamespaceChange& change);

 private:
  const storage::StateStore& store_;
  std::map<int64_t, AutoCompactor> compactors_;  // The key is the history retention period in seconds.
};

}  // namespace keel::server
