// The commands `zookeeper tree`, `get`, `undo`, `drop` and `export`.

#include <memory>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "keel/range_pager.h"
#include "server/layers/zookeeper/model/acl.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/import/zookeeper_export.h"
#include "tools/keelctl/import/zookeeper_import.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/keel_calls.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {

namespace zk = server::zookeeper;

namespace {

// Reads the node, and says at which revision.
absl::StatusOr<zk::WholeNode> FetchNode(Client& client, const std::string& path, int64_t* revision) {
  if (!zk::IsValidPath(path))
    return absl::InvalidArgumentError(GoQuote(path) + " is not a ZooKeeper path, such as / or /solr/live_nodes");
  KEEL_ASSIGN_OR_RETURN(const RangeResponse node, client.kv().Get(zk::NodeKey(path)));
  if (node.kvs.empty())
    return absl::NotFoundError(path == "/" ? "there is no ZooKeeper tree; the first client or an import makes it"
                                           : "there is no node " + path);
  *revision = node.header.revision;
  KEEL_ASSIGN_OR_RETURN(const RangeResponse children, client.kv().Get(zk::ChildrenKey(path), {.revision = *revision}));
  zk::WholeNode whole{path};
  bool is_sound = zk::JuteReader(node.kvs[0].value).Read(whole.node, whole.data);
  whole.children.pzxid = whole.node.czxid;
  if (!children.kvs.empty()) is_sound &= zk::JuteReader(children.kvs[0].value).Read(whole.children);
  if (!is_sound) return absl::DataLossError("the record of the node " + path + " is malformed");
  return whole;
}

std::string NodeKindText(const zk::Node& node) {
  if (node.kind == zk::Kind::kEphemeral) return absl::StrCat("ephemeral, session 0x", absl::Hex(node.owner));
  if (node.kind == zk::Kind::kTtl) return "TTL " + absl::FormatDuration(absl::Milliseconds(node.owner));
  return node.kind == zk::Kind::kContainer ? "container" : "persistent";
}

// Writes the entries as zkCli takes them.
std::string AclText(const std::string& packed) {
  constexpr std::pair<int32_t, char> kLetters[] = {
      {zk::kCreate, 'c'}, {zk::kDelete, 'd'}, {zk::kRead, 'r'}, {zk::kWrite, 'w'}, {zk::kAdmin, 'a'}};
  return absl::StrJoin(zk::WithoutHashes(zk::UnpackAcl(packed)), ",", [&](std::string* out, const zk::AclEntry& entry) {
    absl::StrAppend(out, entry.who.scheme, ":", entry.who.id, ":");
    for (const auto& [right, letter] : kLetters) out->append((entry.rights & right) != 0 ? 1 : 0, letter);
  });
}

// A member before version 0.4 cannot tell.
std::string OwnerAddress(Client& client, const std::string& path) {
  api::LockListRequest request;
  request.set_name(path);
  request.set_protocol("zookeeper");
  const api::LockListResponse listed = CallLockList(client, request).value_or(api::LockListResponse());
  for (const api::ListedLock& lock : listed.locks()) {
    if (!lock.places().empty() && !lock.places(0).address().empty()) return lock.places(0).address();
  }
  return "unknown";
}

absl::Status ShowNode(Context& context, Client& client, const std::string& path, bool only_data) {
  int64_t revision = 0;
  KEEL_ASSIGN_OR_RETURN(const zk::WholeNode whole, FetchNode(client, path, &revision));
  const zk::Node& node = whole.node;
  const std::string data = whole.data.value_or("");
  const auto time = [](int64_t millis) {
    return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(millis), absl::UTCTimeZone());
  };
  const auto hex = [](int64_t zxid) { return absl::StrCat("0x", absl::Hex(zxid)); };
  nlohmann::ordered_json fields = {{"path", path},
                                   {"kind", NodeKindText(node)},
                                   {"acl", AclText(node.acl)},
                                   {"czxid", hex(node.czxid)},
                                   {"mzxid", hex(node.mzxid)},
                                   {"pzxid", hex(whole.children.pzxid)},
                                   {"ctime", time(node.ctime)},
                                   {"mtime", time(node.mtime)},
                                   {"version", node.version},
                                   {"cversion", whole.children.cversion()},
                                   {"aversion", node.aversion},
                                   {"children", whole.children.count},
                                   {"data", data}};
  if (node.kind == zk::Kind::kEphemeral && !only_data) fields["client"] = OwnerAddress(client, path);
  if (only_data) {
    context.out << data;
  } else if (context.flags.format == Format::kJson) {
    fields["data"] = Base64(data);
    context.out << JsonLine(fields);
  } else {
    for (const auto& [name, value] : fields.items())
      context.out << absl::StrFormat("%-10s%s\n", name + ":",
                                     value.is_string() ? Printable(value.get<std::string>()) : value.dump());
  }
  return absl::OkStatus();
}

absl::Status ShowTree(Context& context, Client& client, const std::string& top, size_t depth_max) {
  int64_t revision = 0;
  KEEL_RETURN_IF_ERROR(FetchNode(client, top, &revision).status());
  const auto depth_of = [&top](const std::string& path) {
    return static_cast<size_t>(std::ranges::count(path.substr(top == "/" ? 0 : top.size()), '/'));
  };
  std::vector<std::string> paths;
  RangePager pages(client, depth_max == 1 ? zk::ChildPrefix(top) : zk::DescendantPrefix(top),
                   {.prefix = true, .revision = revision, .keys_only = true});
  while (pages.Next()) {
    for (const KeyValue& pair : pages.page()) {
      if (std::string path = zk::PathOfNodeKey(pair.key); depth_of(path) <= depth_max) paths.push_back(std::move(path));
    }
  }
  KEEL_RETURN_IF_ERROR(pages.status());
  // A node's descendants come before its next sibling.
  std::ranges::sort(paths, [](const std::string& a, const std::string& b) {
    const auto rank = [](char c) { return c == '/' ? 0 : static_cast<uint8_t>(c); };
    return std::ranges::lexicographical_compare(a, b, {}, rank, rank);
  });
  if (context.flags.format == Format::kJson) {
    context.out << JsonLine({{"path", top}, {"descendants", paths}});
    return absl::OkStatus();
  }
  context.out << top << "\n";
  for (const std::string& path : paths)
    context.out << std::string(2 * depth_of(path), ' ') << Printable(path.substr(path.rfind('/') + 1)) << "\n";
  return absl::OkStatus();
}

absl::Status ExportTree(Context& context, Client& client, const std::string& dir, bool keeps_sessions) {
  KEEL_ASSIGN_OR_RETURN(const ZooKeeperExport done, ExportZooKeeperTree(client, dir, keeps_sessions));
  for (const std::string& warning : done.warnings) context.err << "Warning: " << warning << "\n";
  if (context.flags.format == Format::kJson) {
    context.out << JsonLine(
        {{"nodes", done.nodes}, {"sessions", done.sessions}, {"file", done.file}, {"warnings", done.warnings}});
  } else {
    context.out << absl::StrCat("Nodes: ", done.nodes, "\nSessions: ", done.sessions, "\nSnapshot: ", done.file, "\n");
  }
  return absl::OkStatus();
}

}  // namespace

void AddZooKeeperCommands(CLI::App& app, Context& context, Outcome& outcome) {
  struct Flags {
    std::string path = "/";
    size_t depth = SIZE_MAX;
    bool only_data = false;
    bool is_forced = false;
    std::string dir;
    bool drops_sessions = false;
  };
  const auto flags = std::make_shared<Flags>();
  CLI::App& group = *AddGroup(app, "zookeeper", "the tree of ZooKeeper's clients");
  const auto add = [&](const char* name, const char* help, Formats formats,
                       const std::function<absl::Status(Client&)>& run) {
    return AddCommand(group, name, help, formats, context, outcome, [&context, run] {
      const auto client = context.client();
      return client.ok() ? Outcome::Of(run(**client)) : Outcome::Of(client.status(), kExitBadConnection);
    });
  };

  CLI::App* command =
      add("tree", "list the nodes below a path", Formats::kTextOrJson,
          [&context, flags](Client& client) { return ShowTree(context, client, flags->path, flags->depth); });
  command->add_option("path", flags->path, "where to begin; by default the root");
  command->add_option("--depth", flags->depth, "show only this many levels");

  command = add("get", "show a node's kind, ACL, Stat and data", Formats::kTextOrJson,
                [&context, flags](Client& client) { return ShowNode(context, client, flags->path, flags->only_data); });
  command->add_option("path", flags->path, "the node")->required();
  command->add_flag("--print-value-only", flags->only_data, "print only the data, byte for byte");

  AddUndoCommand(group, context, outcome, zk::kNodePrefix);

  command = add("drop", "delete all nodes and end all sessions", Formats::kIgnored, [&context, flags](Client& client) {
    if (!flags->is_forced)
      return absl::FailedPreconditionError(
          "this deletes all ZooKeeper nodes and ends all sessions; add --force to do it");
    KEEL_RETURN_IF_ERROR(DropZooKeeperTree(client));
    context.out << "The ZooKeeper tree is deleted.\n";
    return absl::OkStatus();
  });
  command->add_flag("--force", flags->is_forced, "really do it");

  command = add(
      "export", "write a dataDir from which ZooKeeper starts with this tree", Formats::kTextOrJson,
      [&context, flags](Client& client) { return ExportTree(context, client, flags->dir, !flags->drops_sessions); });
  command->add_option("dir", flags->dir, "the folder, which must not hold ZooKeeper's files yet")->required();
  command->add_flag("--without-sessions", flags->drops_sessions, "leave out the sessions and their ephemeral nodes");
}

}  // namespace keel::ctl
