#include "tools/keelctl/import/zookeeper_export.h"

#include <filesystem>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "keel/range_pager.h"
#include "storage/disk.h"
#include "tools/keelctl/import/zookeeper_files.h"

namespace keel::ctl {

namespace zk = server::zookeeper;

namespace {

struct FetchedTree {
  // The keys come in order, so a node's counts come before the node. Returns false if the record is malformed.
  bool Add(const KeyValue& pair) {
    zk::JuteReader in(pair.value);
    if (pair.key == zk::kHeadKey) return in.Read(head);
    if (pair.key.starts_with(zk::ChildrenKey("/"))) return in.Read(counts[pair.key]);
    if (pair.key.starts_with(zk::kSessionPrefix) && !pair.key.ends_with('#')) {
      zk::Session session;
      return in.Read(session) && session_timeouts.emplace(session.id, session.timeout_millis).second;
    }
    if (!pair.key.starts_with(zk::kNodePrefix)) return true;
    const std::string path = zk::PathOfNodeKey(pair.key);
    zk::WholeNode& whole = nodes[path] = {path};
    const bool is_sound = in.Read(whole.node, whole.data);
    const auto own = counts.extract(zk::ChildrenKey(path));
    whole.children = own.empty() ? zk::Children{.pzxid = whole.node.czxid} : own.mapped();
    return is_sound;
  }

  // The parents change too, so that a restored watch of their children fires.
  void EndSessions(int64_t zxid) {
    session_timeouts.clear();
    const auto is_ephemeral = [](const auto& each) { return each.second.node.kind == zk::Kind::kEphemeral; };
    for (const auto& each : nodes) {
      if (is_ephemeral(each)) nodes[zk::ParentOf(each.first)].children.pzxid = zxid;
    }
    std::erase_if(nodes, is_ephemeral);
  }

  zk::Head head;
  std::map<std::string, zk::Children> counts;
  std::map<std::string, zk::WholeNode> nodes;
  std::map<int64_t, int32_t> session_timeouts;
};

absl::StatusOr<FetchedTree> FetchTree(Client& client) {
  FetchedTree tree;
  RangePager pages(client, zk::kTreePrefix, {.prefix = true});
  while (pages.Next()) {
    for (const KeyValue& pair : pages.page()) {
      if (!tree.Add(pair)) return absl::DataLossError("the record " + pair.key + " is malformed");
    }
  }
  KEEL_RETURN_IF_ERROR(pages.status());
  if (tree.nodes.empty())
    return absl::NotFoundError("there is no ZooKeeper tree; the first client or an import makes it");
  if (tree.head.closed_by != 0)
    return absl::FailedPreconditionError("the tree is incomplete, because an import or a drop has not finished");
  return tree;
}

void AddNeededSettings(const FetchedTree& tree, std::vector<std::string>* warnings) {
  constexpr size_t kUsualBufferBytes = (1 << 20) - 1;
  size_t largest = 0;
  bool has_ttl = false;
  for (const auto& [path, whole] : tree.nodes) {
    largest = std::max(largest, whole.data.has_value() ? whole.data->size() : 0);
    has_ttl |= whole.node.kind == zk::Kind::kTtl;
  }
  if (has_ttl)
    warnings->emplace_back("the tree has TTL nodes, which ZooKeeper deletes unless it has extendedTypesEnabled=true");
  if (largest > kUsualBufferBytes)
    warnings->push_back(absl::StrCat("ZooKeeper can read the snapshot only with -Djute.maxbuffer above ", largest));
}

}  // namespace

absl::StatusOr<ZooKeeperExport> ExportZooKeeperTree(Client& client, const std::string& dir, bool keeps_sessions) {
  if (dir.empty()) return absl::InvalidArgumentError("the folder's name is empty");
  const bool is_inner = (std::filesystem::path(dir) / "").parent_path().filename() == "version-2";
  const std::string folder = is_inner ? dir : dir + "/version-2";
  if (std::error_code error; std::filesystem::exists(folder, error) && !std::filesystem::is_empty(folder, error))
    return absl::FailedPreconditionError(
        folder + " is not empty, and ZooKeeper would mix its files with the snapshot; name another folder");
  KEEL_ASSIGN_OR_RETURN(FetchedTree tree, FetchTree(client));
  std::vector<std::string> warnings;
  if (!tree.session_timeouts.empty())
    warnings.emplace_back("sessions are open; what their clients write from now on is not in the snapshot");
  // A new epoch lies beyond all that a client has seen, which ZooKeeper demands.
  const int64_t epoch = (tree.head.zxid >> 32) + 1;
  if (!keeps_sessions) tree.EndSessions(epoch << 32);
  AddNeededSettings(tree, &warnings);

  storage::Disk& disk = storage::Disk::Real();
  const std::string file = absl::StrCat(folder, "/snapshot.", absl::Hex(epoch << 32));
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(folder));
  KEEL_RETURN_IF_ERROR(storage::ReplaceFile(disk, file, EncodeZooKeeperSnapshot(tree.nodes, tree.session_timeouts)));
  for (const char* name : {"/acceptedEpoch", "/currentEpoch"})
    KEEL_RETURN_IF_ERROR(storage::ReplaceFile(disk, folder + name, absl::StrCat(epoch)));
  return ZooKeeperExport{tree.nodes.size(), tree.session_timeouts.size(), file, std::move(warnings)};
}

}  // namespace keel::ctl
