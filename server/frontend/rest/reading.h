#pragma once

#include <string>
#include <vector>
#include "server/store/apply/overlay.h"
#include "server/store/store.h"

namespace keel::server::rest {

// One look at the keyspace, with a caller's rights and the memory of its reply.
class Reading {
 public:
  Reading(const Store* store, const std::string& own_prefix, const Caller* caller, const storage::ReadView* view,
          ReplyShare* share)
      : store_(*store), caller_(*caller), view_(store->Confine(view, own_prefix, caller)), share_(*share) {}

  // These are the keys that the caller may read, and the layer's own records.
  Overlay& keys() { return keys_; }
  // Adds a prefix to keys(), for a decision that reveals none of its values.
  void Allow(const std::string& prefix) { view_.Allow(prefix); }
  absl::Status Authorize(const Needs& needs) const { return store_.Authorize(caller_, needs); }
  bool MayRead(const std::string& key) const { return Authorize(NeedsToRead(key, "")).ok(); }

  // Counts further bytes of the reply. If there is no memory for them, the walks below end, and the store drops the
  // reply.
  void Reserve(size_t bytes) { is_cut_ = is_cut_ || !share_.Grow(reserved_ += bytes); }
  bool is_cut() const { return is_cut_; }
  // Returns an error if a read has failed, or a walk has ended early because it held its thread for too long.
  absl::Status status() const;

  // Visits each whole key of keys() below `prefix`.
  void ForEachKey(const std::string& prefix, absl::FunctionRef<void(const std::string&)> visit);

 private:
  const Store& store_;
  const Caller& caller_;
  CheckedView view_;
  Overlay keys_{&view_};
  ReplyShare& share_;
  const absl::Time began_ = store_.clock().Now();
  bool is_late_ = false;
  size_t reserved_ = 0;
  bool is_cut_ = false;
};

// Returns the needs of a list that leaves out what its caller may not see.
Needs NeedsToList(const std::vector<std::string>& prefixes);

}  // namespace keel::server::rest
