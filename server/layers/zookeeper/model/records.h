#pragma once

// The tree's keys and values. README.md has an overview.

#include "server/layers/zookeeper/model/protocol.h"

namespace keel::server::zookeeper {

inline constexpr char kTreePrefix[] = "/keel/zookeeper/";
inline constexpr char kTreeEnd[] = "/keel/zookeeper0";
inline constexpr char kHeadKey[] = "/keel/zookeeper/head";
inline constexpr char kNodePrefix[] = "/keel/zookeeper/nodes";
inline constexpr char kSessionPrefix[] = "/keel/zookeeper/sessions/";
inline constexpr char kEphemeralsPrefix[] = "/keel/zookeeper/ephemerals/";
inline constexpr char kPerishablePrefix[] = "/keel/zookeeper/perishable";

// Every tree has these nodes. Parents come first.
inline constexpr char kConfigPath[] = "/zookeeper/config";
inline constexpr std::string_view kBuiltInPaths[] = {"/", "/zookeeper", kConfigPath, "/zookeeper/quota"};

// A malformed path gets a key that no node has. As in ZooKeeper, the empty path names the root.
std::string NodeKey(std::string_view path);
std::string PathOfNodeKey(std::string_view key);
std::string DescendantPrefix(std::string_view path);
inline std::string ChildPrefix(std::string_view path) { return DescendantPrefix(path) + "/"; }
std::string ChildrenKey(std::string_view path);
std::string SessionKey(int64_t session);
inline std::string LeaseKey(int64_t session) { return SessionKey(session) + "#"; }
std::string EphemeralPrefix(int64_t session);

enum class Kind : int32_t { kPersistent = 0, kEphemeral = 1, kContainer = 2, kTtl = 3 };

// The value of a node's key is this record, followed by the node's Data.
struct Node {
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t ctime = 0;
  int64_t mtime = 0;
  int32_t version = 0;
  int32_t aversion = 0;
  Kind kind = Kind::kPersistent;
  int64_t owner = 0;     // The session of an ephemeral node, or the milliseconds of a TTL node.
  std::string acl = {};  // It is packed (acl.h).

  static auto Fields(auto& self) {
    return std::tie(self.czxid, self.mzxid, self.ctime, self.mtime, self.version, self.aversion, self.kind, self.owner,
                    self.acl);
  }
};

// A node's counts have their own key, so that a new child does not rewrite a large parent.
struct Children {
  int32_t created = 0;  // This is also the next sequence number.
  int32_t count = 0;
  int64_t pzxid = 0;

  int32_t cversion() const { return static_cast<int32_t>(int64_t{2} * created - count); }
  static auto Fields(auto& self) { return std::tie(self.created, self.count, self.pzxid); }
  friend bool operator==(const Children&, const Children&) = default;
};

// All that is stored about a node.
struct WholeNode {
  std::string path;
  Node node = {};
  Children children = {};
  Data data = {};

  static auto Fields(auto& self) { return std::tie(self.path, self.node, self.children, self.data); }
};

struct Session {
  int64_t id = 0;
  int64_t connection = 0;  // A random number that names the one connection which may write.
  int32_t timeout_millis = 0;
  std::string password_hash = {};

  static auto Fields(auto& self) { return std::tie(self.id, self.connection, self.timeout_millis, self.password_hash); }
};
std::string HashPassword(std::string_view password);

// Every command that changes anything rewrites the head key. Its value is this record, followed by the command's News.
struct Head {
  int64_t zxid = 0;       // The last one that was used.
  int64_t closed_by = 0;  // The id of an unfinished import or drop. Zero while the tree is open.

  static auto Fields(auto& self) { return std::tie(self.zxid, self.closed_by); }
};

struct Event {
  EventType type = EventType::kCreated;
  int64_t zxid = 0;
  std::string path;
  int32_t acl = 0;  // A position in News::acls.

  static auto Fields(auto& self) { return std::tie(self.type, self.zxid, self.path, self.acl); }
};

struct News {
  int64_t session = 0;  // The session that has moved or ended, or zero.
  std::vector<Event> events;
  std::vector<std::string> acls;

  static auto Fields(auto& self) { return std::tie(self.session, self.events, self.acls); }
};

}  // namespace keel::server::zookeeper
