#include "server/layers/zookeeper/objects.h"

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/model/restore.h"

namespace keel::server::zookeeper {
namespace {

constexpr size_t kSelectedPathBytesMax = 4096;  // The keys of a path's ancestors grow with the square of its length.

std::string ParentKeyOf(const std::string& key) {
  const std::string path = PathOfNodeKey(key);
  return path != "/" && path.size() <= kSelectedPathBytesMax && IsValidPath(path) ? NodeKey(ParentOf(path)) : "";
}

absl::StatusOr<int32_t> SequenceAt(objects::KeyReader& keys, const std::string& path, int64_t revision) {
  KEEL_ASSIGN_OR_RETURN(const std::string stored, keys.ReadPart(ChildrenKey(path), revision));
  return Decode<Children>(stored).value_or(Children()).created;
}

class TreeObjects final : public LayerObjects {
 public:
  bool Owns(const std::string& key) const override { return key.starts_with(kNodePrefix); }

  std::string PrefixOfName(const std::string& name) const override {
    return name.starts_with('/') ? kNodePrefix + name : "";
  }

  absl::StatusOr<std::optional<objects::Selection>> Select(const std::string& prefix) const override {
    if (!Owns(prefix) && prefix != kTreePrefix) return std::nullopt;
    std::string path = Owns(prefix) ? prefix.substr(std::string_view(kNodePrefix).size()) : "";
    if (path.ends_with('/')) path.pop_back();
    if (path.empty()) path = "/";
    if (!IsValidPath(path) || path.size() > kSelectedPathBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat("\"", absl::CHexEscape(path.substr(0, 100)),
                                                     "\" is not a ZooKeeper path of up to ", kSelectedPathBytesMax,
                                                     " bytes, such as /solr/configs"));
    }
    objects::Selection selection{
        .common_prefix = kNodePrefix,
        .spans = {objects::Span{NodeKey(path)}, objects::Span::OfPrefix(DescendantPrefix(path))},
        .root = NodeKey(path),
        .parent_of = ParentKeyOf};
    for (std::string above = ParentOf(path); above.size() > 1; above = ParentOf(above))
      selection.ancestors.insert(NodeKey(above));
    return selection;
  }

  absl::Status Describe(objects::KeyReader& keys, const records::Pair& pair, int64_t revision,
                        api::Object* object) const override {
    const std::string path = PathOfNodeKey(pair.key);
    Node node;
    Data data;
    if (!JuteReader(pair.value).Read(node, data))
      return absl::DataLossError("the record of the node " + path + " is malformed");
    object->set_value(data.value_or(""));
    if (IsBlank(path, node, !object->value().empty())) {
      object->Clear();
      return absl::OkStatus();
    }
    object->set_name(path);
    object->set_depth(static_cast<int32_t>(std::ranges::count(path, '/')));
    // The kind is among the details only to be compared. Write() takes it from the context.
    object->set_details(Encode(data.has_value(), node.acl, node.kind));
    if (node.kind == Kind::kContainer) object->set_remark("as a container");
    if (node.kind == Kind::kTtl) object->set_remark("with a TTL");
    if (!node.acl.empty())
      object->set_remark(object->remark() + (object->remark().empty() ? "with an ACL" : " and with an ACL"));
    if (node.kind == Kind::kEphemeral) {
      object->set_tie(api::Object::CLIENT);
      object->set_remark("and ephemeral");
      return absl::OkStatus();
    }
    NodeSetting setting{.kind = node.kind, .ttl_millis = node.kind == Kind::kTtl ? node.owner : 0};
    KEEL_ASSIGN_OR_RETURN(setting.created, SequenceAt(keys, path, revision));
    // Only a name that ends in a digit can have come from its parent's sequence.
    if (absl::ascii_isdigit(path.back())) {
      KEEL_ASSIGN_OR_RETURN(setting.parent_created, SequenceAt(keys, ParentOf(path), revision));
    }
    object->set_context(Encode(setting));
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Write(objects::MemberKeyspace& keys, const api::ObjectWriteRequest& request) const override {
    Writes writes{.session = kRestoringSession, .now_millis = absl::ToUnixMillis(absl::Now())};
    Needs needs{.who = Needs::Who::kRoot};
    for (const api::ObjectChange& change : request.changes()) {
      const api::Object& object = change.object();
      RestoredNode node{PathOfNodeKey(object.key()), change.seen_revision(), change.deletes()};
      bool has_data = false;
      if (!JuteReader(object.details()).Read(has_data, node.acl) || !JuteReader(object.context()).Read(node.setting))
        return absl::InvalidArgumentError("the details of a node are malformed");
      if (has_data) node.data = object.value();
      writes.requests.push_back(Encode(node));
      needs.Add(NeedsOfKey(Access::kWrite, NodeKey(node.path)));
      needs.stores |= !change.deletes();
    }
    FamilyRequest command = ToFamilyRequest(writes);
    if (needs.stores) command.command.set_stored_bytes(std::ssize(command.command.request()));
    command.needs = std::move(needs);
    command.feature = {.name = "undos of ZooKeeper's nodes", .since = kRestoreVersion};
    const absl::Status status = keys.Execute(std::move(command)).status();
    if (!absl::IsAborted(status)) KEEL_RETURN_IF_ERROR(status);
    return status.ok();
  }
};

}  // namespace

const LayerObjects* NodeObjects() {
  static const LayerObjects* const kObjects = new TreeObjects();
  return kObjects;
}

}  // namespace keel::server::zookeeper
