#include "server/layers/zookeeper/model/restore.h"

#include <algorithm>
#include "server/layers/zookeeper/model/acl.h"

namespace keel::server::zookeeper {
namespace {

bool IsBuiltInPath(const std::string& path) { return std::ranges::count(kBuiltInPaths, path) > 0; }

bool IsRestorable(const RestoredNode& wanted) {
  const NodeSetting& setting = wanted.setting;
  const bool is_kind_valid =
      setting.kind == Kind::kTtl
          ? setting.ttl_millis > 0 && setting.ttl_millis <= kTtlMillisMax
          : setting.ttl_millis == 0 && (setting.kind == Kind::kPersistent || setting.kind == Kind::kContainer);
  return is_kind_valid && IsValidPath(wanted.path) && wanted.path != kConfigPath &&
         PackAcl(UnpackAcl(wanted.acl)) == wanted.acl;
}

bool CreateRestored(const RestoredNode& wanted, TreeEdit& edit) {
  const NodeSetting& setting = wanted.setting;
  const NodeFacts* const parent = edit.Find(ParentOf(wanted.path));
  if (wanted.deletes || parent == nullptr || parent->node.kind == Kind::kEphemeral) return false;
  edit.Create(wanted.path, {.kind = setting.kind, .owner = setting.ttl_millis, .acl = wanted.acl}, wanted.data);
  edit.RaiseSequence(ParentOf(wanted.path), setting.parent_created);
  // A container that has had children could be swept before they are back.
  if (setting.kind != Kind::kContainer) edit.RaiseSequence(wanted.path, setting.created);
  return true;
}

bool RestoreNode(const RestoredNode& wanted, Overlay& keys, TreeEdit& edit) {
  const std::string& path = wanted.path;
  const NodeFacts* const facts = edit.Find(path);
  if (facts == nullptr) return wanted.seen_revision == 0 && CreateRestored(wanted, edit);
  const int64_t revision =
      IsBlank(path, facts->node, facts->data_bytes > 0) ? 0 : keys.Get(NodeKey(path)).value_or(Overlay::Stored()).mod;
  if (revision != wanted.seen_revision || facts->node.kind != wanted.setting.kind) return false;
  if (wanted.deletes && !IsBuiltInPath(path)) {
    if (facts->children.count > 0) return false;
    edit.Delete(path);
    return true;
  }
  // A built-in node cannot go, so it becomes blank.
  edit.SetData(path, wanted.deletes ? Data("") : wanted.data);
  if (std::string acl = wanted.deletes ? "" : wanted.acl; acl != facts->node.acl) edit.SetAcl(path, std::move(acl));
  return true;
}

}  // namespace

bool IsBlank(const std::string& path, const Node& node, bool has_data) {
  return path == kConfigPath || (IsBuiltInPath(path) && !has_data && node.acl.empty());
}

absl::Status RestoreNodes(const Writes& writes, Overlay& keys, TreeEdit& edit) {
  for (const std::string& bytes : writes.requests) {
    const std::optional<RestoredNode> wanted = Decode<RestoredNode>(bytes);
    if (!wanted.has_value() || !IsRestorable(*wanted))
      return absl::InvalidArgumentError("a node's path, kind or ACL is malformed");
    if (!RestoreNode(*wanted, keys, edit)) return absl::AbortedError("a node has changed");
  }
  return absl::OkStatus();
}

}  // namespace keel::server::zookeeper
