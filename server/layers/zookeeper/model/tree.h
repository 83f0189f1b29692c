#pragma once

// Reads and changes nodes, and keeps their parents' counts and the indexes right.

#include <map>
#include "server/layers/zookeeper/model/records.h"
#include "server/store/apply/overlay.h"

namespace keel::server::zookeeper {

// Returns nullopt if the key is absent or does not begin with such a record.
template <typename Record>
std::optional<Record> Load(Overlay& keys, const std::string& key) {
  const std::optional<Overlay::Stored> stored = keys.Get(key);
  return stored.has_value() ? Decode<Record>(stored->value) : std::nullopt;
}

// A node without its data.
struct NodeFacts {
  // Returns whether this is a container or a TTL node whose time has come.
  bool HasPerished(int64_t now_millis) const;
  void AppendStat(std::string* out) const;

  Node node;
  Children children;
  int32_t data_bytes = 0;
};

// Also reads the data, unless `data` is null.
std::optional<NodeFacts> LoadNode(Overlay& keys, std::string_view path, Data* data = nullptr);
Children LoadChildren(Overlay& keys, std::string_view path, const Node& node);
// Returns the key by which the node is found when it has to go, or an empty string for a persistent node.
std::string IndexKey(const std::string& path, const Node& node);
// Visits the keys and values in which a node is stored.
void ForEachKeyOf(const WholeNode& whole, absl::FunctionRef<void(const std::string&, const std::string&)> visit);
// Adds a node without touching its parent.
void PlantNode(Overlay& keys, const WholeNode& whole);

// Collects the news of one command, up to a limit on their size.
class NewsWriter {
 public:
  void Add(EventType type, int64_t zxid, std::string path, const std::string& acl);
  void set_session(int64_t session) { news_.session = session; }
  // Returns an empty string if the news have exceeded the limit.
  std::string Encoded() const;

 private:
  News news_;
  std::map<std::string, int32_t> acls_;
  size_t bytes_ = 0;
};

// The changes of one zxid. Each sees the earlier ones, and none reaches the keys before Commit(). A node is read only
// once, however often it is named. The caller checks that a change is allowed.
class TreeEdit {
 public:
  TreeEdit(Overlay* keys, int64_t zxid, int64_t now_millis, int64_t rollback_revision)
      : keys_(*keys), zxid_(zxid), now_millis_(now_millis), rollback_revision_(rollback_revision) {}

  // Returns null if there is no such node. The facts stay current for as long as this object lives.
  const NodeFacts* Find(const std::string& path);
  // Returns the number of the next child. After a rollback it skips those that lost children may have had.
  int32_t NextSequence(const std::string& path);
  // Returns how many ephemeral nodes the session had before this edit.
  int64_t CountEphemerals(int64_t session) { return keys_.Count(EphemeralPrefix(session)); }

  // Takes only the kind, the owner and the ACL from `node`.
  const NodeFacts& Create(const std::string& path, Node node, const Data& data);
  void Delete(const std::string& path);
  void SetData(const std::string& path, const Data& data);
  void SetAcl(const std::string& path, std::string acl);
  void RaiseSequence(const std::string& path, int32_t at_least);

  void Commit(NewsWriter* news);

  // Returns about how many bytes the stored nodes that were named have cost. Commands stop by this number, so it is
  // part of their effect.
  int64_t work() const { return work_; }

 private:
  struct Entry {
    bool exists = false;
    NodeFacts facts = {};
    std::string stored_index_key = {};
    Data new_data = {};
    bool has_new_data = false;
    bool is_node_changed = false;
    bool are_children_changed = false;
  };
  struct PendingEvent {
    EventType type;
    std::string path;
    const std::string* acl;  // It points into `acls_`.
  };

  Entry& EntryOf(const std::string& path);
  void CountChild(const std::string& path, int32_t change);
  void Report(EventType type, const std::string& path, const Entry& entry);
  void Save(const std::string& path, Entry& entry);

  Overlay& keys_;
  const int64_t zxid_;
  const int64_t now_millis_;
  const int64_t rollback_revision_;
  std::map<std::string, Entry> entries_;
  std::vector<PendingEvent> events_;
  std::set<std::string> acls_;
  int64_t work_ = 0;
};

}  // namespace keel::server::zookeeper
