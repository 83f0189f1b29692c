#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include "proto/consul.pb.h"
#include "server/layers/discovery/model/context.h"

namespace keel::server::consul {

inline constexpr int64_t kWorkPerInstance = 8 << 10;
inline constexpr int kChecksMax = 32;

// Edits the registrations of one node. Save() checks the caller's right to each, and updates all that follows from
// them: indexes, leases, public keys, and the sessions that depend on a check.
class CatalogEditor {
 public:
  CatalogEditor(const CommandContext& context, std::string node) : context_(context), node_(std::move(node)) {}

  // Returns an instance, or for an empty `id` the node's record. Resetting it removes it.
  std::optional<consulpb::Registration>& Edit(const std::string& id);
  // Takes a check away from its owner. Returns nullopt if the node has no such check.
  std::optional<consulpb::Check> TakeCheck(const std::string& id);
  // Gives a check to the owner that it names. REQUIRES: the node has no check of that id.
  absl::Status PutCheck(consulpb::Check check);
  // Starts the time of a TTL check again.
  void Restart(const std::string& check) { restarted_.insert(check); }
  // Removes the node's instances. Returns false if the command's work has run out before the last one.
  bool RemoveInstances();
  // Makes Save() go on publishing the instances of a node whose change an earlier command has left unfinished.
  void Resume();

  absl::Status Save();

 private:
  struct Change {
    std::optional<consulpb::Registration> before;
    std::optional<consulpb::Registration> after;
  };

  // Visits the node's instances from the escaped id `first` on, while the command has work left. Returns the escaped id
  // at which it has stopped, or an empty string.
  std::string EditInstances(const std::string& first,
                            absl::FunctionRef<void(std::optional<consulpb::Registration>&)> visit);
  void Republish(const std::string& first);
  void DropChecks(const Change& change);
  void SaveChecks(const consulpb::Registration& before, consulpb::Registration* after);
  // Returns whether the record has changed.
  bool SaveRecord(const std::string& id, Change* change);

  const CommandContext& context_;
  Overlay& keys_ = context_.keys;
  const std::string node_;
  std::map<std::string, Change> changes_;  // By id, so the node's record comes first.
  std::set<std::string> restarted_;
  bool has_node_changed_ = false;
};

}  // namespace keel::server::consul
