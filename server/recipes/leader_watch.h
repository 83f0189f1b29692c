#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include "server/recipes/lock/key_watches.h"

namespace keel::server {

// Tells a job of the leader which keys below a prefix it has yet to look at. It opens no watch on another member, or
// before the prefix has a key. Not thread-safe.
class LeaderWatch {
 public:
  LeaderWatch(Store* store, std::string prefix) : store_(*store), prefix_(std::move(prefix)) {}

  // Returns the keys that were put or deleted since the last call. Nullopt tells the job to forget all keys and to
  // rest; the next result then names every key.
  std::optional<std::set<std::string>> Poll();
  void Close() { watches_.reset(); }

 private:
  void Open();

  Store& store_;
  const std::string prefix_;
  std::optional<KeyWatches> watches_;
  std::set<std::string> changed_;
  bool has_gap_ = false;
};

}  // namespace keel::server
