#include "server/layers/zookeeper/model/mend.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "server/layers/zookeeper/model/tree.h"

namespace keel::server::zookeeper {
namespace {

using NodesByPath = std::map<std::string, Node>;

// An ephemeral node without its session would never go, so it goes now.
NodesByPath LoadLivingNodes(Overlay& keys) {
  NodesByPath nodes;
  for (const std::string& name : keys.Below(kNodePrefix)) {
    const std::string key = kNodePrefix + name;
    const std::optional<Node> node = Load<Node>(keys, key);
    if (node.has_value() && (node->kind != Kind::kEphemeral || keys.Has(SessionKey(node->owner)))) {
      nodes.emplace(PathOfNodeKey(key), *node);
    } else {
      keys.Delete(key);
    }
  }
  return nodes;
}

void PlantLostParents(Overlay& keys, NodesByPath* nodes) {
  // A parent sorts before its children, so this loop comes to those that it adds.
  for (auto child = nodes->end(); child != nodes->begin();) {
    --child;
    const std::string parent = child->first == "/" ? "/" : ParentOf(child->first);
    if (nodes->contains(parent)) continue;
    const Node& model = child->second;
    const Node node{
        .czxid = model.czxid, .mzxid = model.czxid, .ctime = model.ctime, .mtime = model.ctime, .acl = model.acl};
    PlantNode(keys, {.path = parent, .node = node, .data = ""});
    nodes->emplace(parent, node);
  }
}

}  // namespace

void MendTree(Overlay& keys) {
  const std::optional<Head> head = Load<Head>(keys, kHeadKey);
  if (head.value_or(Head()).closed_by != 0) return;  // An unfinished import or drop replaces the tree anyway.
  NodesByPath nodes = LoadLivingNodes(keys);
  if (nodes.empty()) return;
  PlantLostParents(keys, &nodes);
  std::set<std::string> wanted;  // These keys accompany the nodes.
  int64_t zxid = 0;
  for (const auto& [path, node] : nodes) {
    const Children stored = LoadChildren(keys, path, node);
    Children children = stored;
    children.count = static_cast<int32_t>(keys.Count(ChildPrefix(path)));
    if (children != stored) keys.Put(ChildrenKey(path), Encode(children));
    wanted.insert(ChildrenKey(path));
    if (const std::string index = IndexKey(path, node); !index.empty()) {
      if (!keys.Has(index)) keys.Put(index, "");
      wanted.insert(index);
    }
    zxid = std::max({zxid, node.mzxid, children.pzxid});
  }
  for (const std::string& prefix : {ChildrenKey("/"), std::string(kEphemeralsPrefix), std::string(kPerishablePrefix)}) {
    for (const std::string& name : keys.Below(prefix)) {
      if (!wanted.contains(prefix + name)) keys.Delete(prefix + name);
    }
  }
  if (!head.has_value() || head->zxid < zxid) keys.Put(kHeadKey, Encode(Head{.zxid = zxid}, News()));
}

}  // namespace keel::server::zookeeper
