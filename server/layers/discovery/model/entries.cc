#include "server/layers/discovery/model/entries.h"

#include <utility>
#include "server/layers/discovery/model/layout.h"

namespace keel::server::consul {
namespace {

void DeleteSide(Overlay& keys, const std::string& key) {
  const auto side = keys.Load<consulpb::Entry>(kSidePrefix + key);
  if (!side.has_value()) return;
  keys.Delete(HeldPrefix(side->session()) + key);
  keys.Delete(kSidePrefix + key);
}

}  // namespace

std::optional<consulpb::Entry> ReadEntry(Overlay& keys, const std::string& key) {
  std::optional<Overlay::Stored> stored = keys.Get(kKvPrefix + key);
  if (!stored.has_value()) return std::nullopt;
  consulpb::Entry entry = keys.Load<consulpb::Entry>(kSidePrefix + key).value_or(consulpb::Entry());
  // A client of etcd's protocol may have deleted the key and made it anew.
  if (entry.key_created() != stored->create) {
    entry.Clear();
    entry.set_create_index(static_cast<uint64_t>(stored->create));
  }
  entry.clear_key_created();
  entry.set_key(key);
  entry.set_value(std::move(stored->value));
  entry.set_modify_index(static_cast<uint64_t>(stored->mod));
  return entry;
}

consulpb::Entry WriteEntry(Overlay& keys, const std::optional<consulpb::Entry>& before, consulpb::Entry entry) {
  if (before.has_value() && before->value() == entry.value() && before->flags() == entry.flags() &&
      before->lock_index() == entry.lock_index() && before->session() == entry.session()) {
    return *before;
  }
  entry.set_modify_index(static_cast<uint64_t>(keys.revision()));
  entry.set_create_index(before.has_value() ? before->create_index() : entry.modify_index());
  const int64_t created = keys.Put(kKvPrefix + entry.key(), entry.value()).create;
  DeleteSide(keys, entry.key());
  consulpb::Entry side;
  side.set_flags(entry.flags());
  side.set_lock_index(entry.lock_index());
  side.set_session(entry.session());
  // The create index differs from the key's if one transaction has deleted the entry and set it again.
  if (side.ByteSizeLong() == 0 && std::cmp_equal(entry.create_index(), created)) return entry;
  side.set_create_index(entry.create_index());
  side.set_key_created(created);
  keys.Put(kSidePrefix + entry.key(), side.SerializeAsString());
  if (!entry.session().empty()) keys.Put(HeldPrefix(entry.session()) + entry.key(), "");
  return entry;
}

void DeleteEntry(Overlay& keys, const std::string& key) {
  keys.Delete(kKvPrefix + key);
  DeleteSide(keys, key);
}

}  // namespace keel::server::consul
