#pragma once

// Writes nodes for an undo. To clients, these are ordinary creates, changes and deletes.

#include "server/layers/zookeeper/model/commands.h"
#include "server/layers/zookeeper/model/tree.h"

namespace keel::server::zookeeper {

// The requests of a Writes command with this session are RestoredNode records. No client has the session, so version
// 0.3 refuses the command. It would have to stop at a command that it does not know.
inline constexpr int64_t kRestoringSession = 0;
inline constexpr uint32_t kRestoreVersion = 4;

// A node comes back with these, but they are no reason to overwrite it.
struct NodeSetting {
  Kind kind = Kind::kPersistent;
  int64_t ttl_millis = 0;
  // The next sequence numbers of the node and of its parent. With lower ones, a new name could meet a restored one.
  int32_t created = 0;
  int32_t parent_created = 0;

  static auto Fields(auto& self) { return std::tie(self.kind, self.ttl_millis, self.created, self.parent_created); }
};

struct RestoredNode {
  std::string path;
  int64_t seen_revision = 0;  // The node's key must have this mod revision. Zero stands for an absent or a blank node.
  bool deletes = false;
  Data data = {};
  std::string acl = {};
  NodeSetting setting = {};

  static auto Fields(auto& self) {
    return std::tie(self.path, self.seen_revision, self.deletes, self.data, self.acl, self.setting);
  }
};

// Returns whether this is a built-in node with nothing that an undo could bring back.
bool IsBlank(const std::string& path, const Node& node, bool has_data);

// Returns kAborted if a node is not as it was seen, lacks its parent, or has children and should go.
absl::Status RestoreNodes(const Writes& writes, Overlay& keys, TreeEdit& edit);

}  // namespace keel::server::zookeeper
