#pragma once

#include <string>
#include <vector>
#include "server/layers/discovery/model/public_records.h"
#include "server/store/store.h"

namespace keel::server::rest {

// One look at the keyspace, with a caller's rights and the memory of its reply.
class Reading {
 public:
  Reading(const Store* store, const Caller* caller, const storage::ReadView* view, ReplyShare* share)
      : store_(*store), caller_(*caller), keys_(view), share_(*share) {}

  // These keys are not checked.
  Overlay& keys() { return keys_; }
  absl::Status Authorize(const Needs& needs) const { return store_.Read(caller_, needs).status(); }
  bool MayRead(const std::string& key) const { return Authorize(NeedsToRead(key, "")).ok(); }

  // Counts further bytes of the reply. If there is no memory for them, the walks below end, and the store drops the
  // reply.
  void Reserve(size_t bytes) { is_cut_ = is_cut_ || !share_.Grow(reserved_ += bytes); }
  bool is_cut() const { return is_cut_; }
  // Returns an error if a read has failed, or a walk has ended early because it held its thread for too long.
  absl::Status status() const;

  // Visits each whole key below `prefix`, whatever the caller's rights.
  void ForEachKey(const std::string& prefix, absl::FunctionRef<void(const std::string&)> visit);
  // Visits the instances that the caller may see, of one service or, for an empty name, of all in order.
  void ForEachListing(const std::string& service, absl::FunctionRef<void(const consul::Listing&)> visit);
  // Returns the instances with this id on any node, whatever the caller's rights.
  std::vector<consulpb::Registration> InstancesWithId(const std::string& id, size_t max);

 private:
  const Store& store_;
  const Caller& caller_;
  Overlay keys_;
  ReplyShare& share_;
  const absl::Time began_ = store_.clock().Now();
  bool is_late_ = false;
  size_t reserved_ = 0;
  bool is_cut_ = false;
};

// Returns the needs of a list that leaves out what its caller may not see.
Needs NeedsToList(const std::vector<std::string>& prefixes);
// Returns the prefixes that Reading::ForEachListing() reads.
std::vector<std::string> CatalogPrefixes(const std::string& service);

}  // namespace keel::server::rest
