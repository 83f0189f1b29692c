#include "server/layers/zookeeper/model/tree.h"

#include <algorithm>

#include "absl/time/time.h"

namespace keel::server::zookeeper {
namespace {

// A short command can delete nodes with long paths and ACLs, so its size does not bound its news.
constexpr size_t kNewsBytesMax = 32 << 20;
// A sequence number has only 31 bits, so it cannot follow the revision.
constexpr int32_t kSequenceSkip = 10'000'000;
constexpr size_t kEventOverheadBytes = 20;
constexpr int64_t kCopiesOfPath = 8;

// ZooKeeper's counters wrap around.
int32_t WrappingSum(int32_t a, int32_t b) { return static_cast<int32_t>(int64_t{a} + b); }

// A version skips the number that matches every version.
int32_t NextVersion(int32_t version) { return version == kAnyVersion - 1 ? 0 : WrappingSum(version, 1); }

int32_t BytesOf(const Data& data) { return data.has_value() ? static_cast<int32_t>(data->size()) : 0; }

Children NoChildren(const Node& node) { return {.pzxid = node.czxid}; }

}  // namespace

std::string IndexKey(const std::string& path, const Node& node) {
  if (node.kind == Kind::kPersistent) return "";
  return (node.kind == Kind::kEphemeral ? EphemeralPrefix(node.owner) : kPerishablePrefix) + path;
}

bool NodeFacts::HasPerished(int64_t now_millis) const {
  if (children.count > 0) return false;
  if (node.kind == Kind::kContainer) return children.created != 0;
  return node.kind == Kind::kTtl &&
         absl::Milliseconds(now_millis) - absl::Milliseconds(node.mtime) > absl::Milliseconds(node.owner);
}

void NodeFacts::AppendStat(std::string* out) const {
  Append(out, node.czxid, node.mzxid, node.ctime, node.mtime, node.version, children.cversion(), node.aversion,
         node.kind == Kind::kEphemeral ? node.owner : 0, data_bytes, children.count, children.pzxid);
}

std::optional<NodeFacts> LoadNode(Overlay& keys, std::string_view path, Data* data) {
  const std::optional<Overlay::Stored> stored = keys.Get(NodeKey(path));
  if (!stored.has_value()) return std::nullopt;
  NodeFacts facts;
  JuteReader in(stored->value);
  if (!in.Read(facts.node, facts.data_bytes)) return std::nullopt;
  if (data != nullptr) *data = facts.data_bytes < 0 ? Data() : Data(in.rest());
  facts.data_bytes = std::max(facts.data_bytes, 0);
  facts.children = LoadChildren(keys, path, facts.node);
  return facts;
}

Children LoadChildren(Overlay& keys, std::string_view path, const Node& node) {
  return Load<Children>(keys, ChildrenKey(path)).value_or(NoChildren(node));
}

void ForEachKeyOf(const WholeNode& whole, absl::FunctionRef<void(const std::string&, const std::string&)> visit) {
  visit(NodeKey(whole.path), Encode(whole.node, whole.data));
  if (whole.children != NoChildren(whole.node)) visit(ChildrenKey(whole.path), Encode(whole.children));
  if (const std::string index = IndexKey(whole.path, whole.node); !index.empty()) visit(index, "");
}

void PlantNode(Overlay& keys, const WholeNode& whole) {
  ForEachKeyOf(whole, [&keys](const std::string& key, const std::string& value) { keys.Put(key, value); });
}

void NewsWriter::Add(EventType type, int64_t zxid, std::string path, const std::string& acl) {
  if (bytes_ > kNewsBytesMax) return;
  const auto [known, is_new] = acls_.try_emplace(acl, static_cast<int32_t>(news_.acls.size()));
  if (is_new) news_.acls.push_back(acl);
  bytes_ += kEventOverheadBytes + path.size() + (is_new ? acl.size() : 0);
  news_.events.push_back({type, zxid, std::move(path), known->second});
}

std::string NewsWriter::Encoded() const { return bytes_ > kNewsBytesMax ? "" : Encode(news_); }

TreeEdit::Entry& TreeEdit::EntryOf(const std::string& path) {
  const auto [found, is_new] = entries_.try_emplace(path);
  Entry& entry = found->second;
  if (!is_new) return entry;
  if (std::optional<NodeFacts> facts = LoadNode(keys_, path); facts.has_value()) {
    entry.exists = true;
    entry.facts = *std::move(facts);
    entry.stored_index_key = IndexKey(path, entry.facts.node);
    work_ += kCopiesOfPath * std::ssize(path) + std::ssize(entry.facts.node.acl) + entry.facts.data_bytes;
  }
  return entry;
}

const NodeFacts* TreeEdit::Find(const std::string& path) {
  const Entry& entry = EntryOf(path);
  return entry.exists ? &entry.facts : nullptr;
}

const NodeFacts& TreeEdit::Create(const std::string& path, Node node, const Data& data) {
  node.czxid = node.mzxid = zxid_;
  node.ctime = node.mtime = now_millis_;
  Entry& entry = EntryOf(path);
  entry.facts = {node, NoChildren(node), BytesOf(data)};
  entry.new_data = data;
  entry.exists = entry.has_new_data = entry.is_node_changed = true;
  Report(EventType::kCreated, path, entry);
  CountChild(ParentOf(path), 1);
  return entry.facts;
}

void TreeEdit::Delete(const std::string& path) {
  Entry& entry = EntryOf(path);
  entry.exists = false;
  entry.is_node_changed = entry.are_children_changed = true;
  Report(EventType::kDeleted, path, entry);
  CountChild(ParentOf(path), -1);
}

void TreeEdit::SetData(const std::string& path, const Data& data) {
  Entry& entry = EntryOf(path);
  Node& node = entry.facts.node;
  node.version = NextVersion(node.version);
  node.mzxid = zxid_;
  node.mtime = now_millis_;
  entry.facts.data_bytes = BytesOf(data);
  entry.new_data = data;
  entry.has_new_data = entry.is_node_changed = true;
  Report(EventType::kDataChanged, path, entry);
}

void TreeEdit::SetAcl(const std::string& path, std::string acl) {
  Entry& entry = EntryOf(path);
  entry.facts.node.acl = std::move(acl);
  entry.facts.node.aversion = NextVersion(entry.facts.node.aversion);
  entry.is_node_changed = true;
}

void TreeEdit::RaiseSequence(const std::string& path, int32_t at_least) {
  Entry& entry = EntryOf(path);
  // A counter that has wrapped around is negative, and further on.
  if (static_cast<uint32_t>(entry.facts.children.created) >= static_cast<uint32_t>(at_least)) return;
  entry.facts.children.created = at_least;
  entry.are_children_changed = true;
}

int32_t TreeEdit::NextSequence(const std::string& path) {
  const Entry& parent = EntryOf(path);
  const int32_t next = parent.facts.children.created;
  if (rollback_revision_ == 0 || parent.are_children_changed || next > INT32_MAX - 2 * kSequenceSkip) return next;
  const std::optional<Overlay::Stored> counts = keys_.Get(ChildrenKey(path));
  const int64_t counted_at =
      counts.has_value() ? counts->mod : keys_.Get(NodeKey(path)).value_or(Overlay::Stored()).create;
  return counted_at != 0 && counted_at <= rollback_revision_ ? next + kSequenceSkip : next;
}

void TreeEdit::CountChild(const std::string& path, int32_t change) {
  Entry& parent = EntryOf(path);
  Children& children = parent.facts.children;
  children = {WrappingSum(NextSequence(path), std::max(change, 0)), WrappingSum(children.count, change), zxid_};
  parent.are_children_changed = true;
  Report(EventType::kChildrenChanged, path, parent);
}

void TreeEdit::Report(EventType type, const std::string& path, const Entry& entry) {
  events_.push_back({type, path, &*acls_.insert(entry.facts.node.acl).first});
}

void TreeEdit::Save(const std::string& path, Entry& entry) {
  const NodeFacts& facts = entry.facts;
  if (entry.are_children_changed) {
    if (entry.exists && facts.children != NoChildren(facts.node)) {
      keys_.Put(ChildrenKey(path), Encode(facts.children));
    } else {
      keys_.Delete(ChildrenKey(path));
    }
  }
  if (!entry.is_node_changed) return;
  if (const std::string index = entry.exists ? IndexKey(path, facts.node) : ""; index != entry.stored_index_key) {
    if (!entry.stored_index_key.empty()) keys_.Delete(entry.stored_index_key);
    if (!index.empty()) keys_.Put(index, "");
  }
  if (!entry.exists) return keys_.Delete(NodeKey(path));
  if (!entry.has_new_data) LoadNode(keys_, path, &entry.new_data);
  keys_.Put(NodeKey(path), Encode(facts.node, entry.new_data));
}

void TreeEdit::Commit(NewsWriter* news) {
  for (auto& [path, entry] : entries_) Save(path, entry);
  for (PendingEvent& event : events_) news->Add(event.type, zxid_, std::move(event.path), *event.acl);
}

}  // namespace keel::server::zookeeper
