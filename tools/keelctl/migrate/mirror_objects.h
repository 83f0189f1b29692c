#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/keelctl/cluster_objects.h"

namespace keel::ctl {

// Sees to it that a mirror copies the layers' objects whole or not at all. Owned by one thread.
class MirrorObjects {
 public:
  struct Change {
    KeyValue source;
    std::string key;  // The key at the destination.
    bool deletes = false;
  };
  using Warn = std::function<void(const std::string&)>;

  // `warn` hears once of each kind of thing that is left out.
  MirrorObjects(Client& source, Client& destination, absl::Duration timeout, bool copies_instances, Warn warn);

  // Returns kFailedPrecondition if the destination would take no key below this prefix.
  absl::Status CheckDestination(const std::string& prefix) const;
  // Warns if the source has private records below `prefix`, which a watch does not show. It asks only every few
  // seconds.
  void LookForPrivateRecords(const std::string& prefix);
  // Writes the changes that a plain put or delete would break, and returns the operations for the others.
  absl::StatusOr<std::vector<Op>> Take(const std::vector<Change>& changes, int64_t revision);

 private:
  using ByKey = std::map<std::string, api::Object>;

  bool IsLeftOut(const Change& change);
  absl::StatusOr<api::ObjectListResponse> ListAtSource(api::ObjectListRequest request);
  // Returns the objects among `keys` that have details.
  static absl::StatusOr<ByKey> Detailed(const objects::Lister& list, const std::vector<std::string>& keys,
                                        int64_t revision);
  // Returns false if it has left the changes to plain operations.
  absl::StatusOr<bool> WriteWhole(const std::vector<const Change*>& changes, const ByKey& detailed);
  void WarnOnce(const std::string& kind, const std::string& key);

  const objects::Model& model_ = server::ObjectModel();
  ClusterObjects source_;
  ClusterObjects hasty_source_;
  ClusterObjects destination_;
  const bool copies_instances_;
  const Warn warn_;
  std::set<std::string> warned_;
  absl::Time next_look_ = absl::InfinitePast();
};

}  // namespace keel::ctl
