#include "server/layers/discovery/objects.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "records/drain.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

constexpr size_t kKvPrefixBytes = std::string_view(kKvPrefix).size();

// Returns an empty message if the key holds none.
template <typename Message>
absl::StatusOr<Message> LoadPart(objects::KeyReader& keys, const std::string& key, int64_t revision) {
  KEEL_ASSIGN_OR_RETURN(const std::string stored, keys.ReadPart(key, revision));
  Message message;
  return message.ParseFromString(stored) ? message : Message();
}

class KeysAndInstances final : public LayerObjects {
 public:
  bool Owns(const std::string& key) const override { return key.starts_with(kKvPrefix) && key.size() > kKvPrefixBytes; }

  api::Object::Tie TieOf(const records::Pair& pair) const override {
    const records::Publisher publisher = records::PublisherOf(pair.key, pair.value, pair.lease);
    if (publisher == records::Publisher::kInstance) return api::Object::LEASE;
    if (publisher == records::Publisher::kMembers) return api::Object::CLIENT;
    const std::optional<records::Instance> instance = records::DecodeCatalogRecord(pair.key, pair.value);
    // A drain has taken such a record off its lease.
    return instance.has_value() && instance->is_drained && !instance->keys.empty() ? api::Object::CLIENT
                                                                                   : api::Object::FREE;
  }

  absl::Status Describe(objects::KeyReader& keys, const records::Pair& pair, int64_t revision,
                        api::Object* object) const override {
    if (pair.lease != 0) return absl::OkStatus();  // A client of etcd's protocol has taken the key over.
    // The holders of a semaphore are listed in this key, which no session locks.
    if (pair.key.ends_with("/.lock") && absl::StrContains(absl::AsciiStrToLower(pair.value), "\"holders\""))
      object->set_tie(api::Object::CLIENT);
    const std::string side_key = kSidePrefix + pair.key.substr(kKvPrefixBytes);
    absl::StatusOr<consulpb::Entry> found = LoadPart<consulpb::Entry>(keys, side_key, revision);
    // A namespace can keep a key's history for longer than that of its flags. The present flags then stay.
    const bool is_compacted = absl::IsOutOfRange(found.status());
    if (is_compacted) found = LoadPart<consulpb::Entry>(keys, side_key, 0);
    KEEL_ASSIGN_OR_RETURN(const consulpb::Entry side, std::move(found));
    if (is_compacted) {
      if (side.flags() != 0) object->set_details(absl::StrCat(side.flags()));
      object->set_remark("with flags that are no longer known");
    }
    if (is_compacted || side.key_created() != pair.create_revision) return absl::OkStatus();
    if (side.flags() != 0) {
      object->set_details(absl::StrCat(side.flags()));
      object->set_remark("with flags " + object->details());
    }
    if (side.session().empty()) return absl::OkStatus();
    // A locked key comes back as the end of its session would leave it: released, or not at all.
    KEEL_ASSIGN_OR_RETURN(const auto session, LoadPart<consulpb::Session>(keys, SessionKey(side.session()), revision));
    object->set_tie(session.deletes_keys() ? api::Object::CLIENT : api::Object::LEASE);
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Write(objects::MemberKeyspace& keys, const api::ObjectWriteRequest& request) const override {
    using consulpb::Operation;
    consulpb::Request command;
    for (const api::ObjectChange& change : request.changes()) {
      const api::Object& object = change.object();
      uint64_t flags = 0;
      if (!object.details().empty() && !absl::SimpleAtoi(object.details(), &flags))
        return absl::InvalidArgumentError("the flags of a key are not a number");
      Operation& op = *command.mutable_txn()->add_operations();
      op.set_key(object.key().substr(kKvPrefixBytes));
      op.set_value(object.value());
      op.set_flags(flags);
      op.set_verb(change.deletes() ? Operation::DELETE : Operation::SET);
      if (change.seen_revision() < 0) continue;
      op.set_verb(change.deletes() ? Operation::DELETE_CAS : Operation::CAS);
      op.set_index(static_cast<uint64_t>(change.seen_revision()));
    }
    KEEL_ASSIGN_OR_RETURN(const std::string bytes, keys.Execute(ToFamilyRequest(command)));
    consulpb::TxnReply reply;
    if (!reply.ParseFromString(bytes)) return absl::InternalError("the reply to a transaction is malformed");
    for (const consulpb::TxnReply::Failure& failure : reply.failures()) {
      if (!failure.is_conflict()) return absl::InvalidArgumentError(failure.text());
    }
    return reply.failures().empty();
  }

  absl::StatusOr<std::string> Drain(objects::MemberKeyspace& keys, const records::Pair& record,
                                    bool resumes) const override {
    const std::optional<records::Instance> instance = records::DecodeCatalogRecord(record.key, record.value);
    if (!instance.has_value()) return LayerObjects::Drain(keys, record, resumes);
    KEEL_ASSIGN_OR_RETURN(const auto registered,
                          LoadPart<consulpb::Registration>(keys, RegistrationKey(instance->node, instance->id), 0));
    // Any client may write to the catalog, so a record counts only if its registration points back to it.
    if (registered.id().empty() || PublicPrefixes(registered.service()).catalog + registered.slot() != record.key) {
      const records::Commit commit = [&keys](const records::Txn& txn) { return keys.Commit(txn); };
      return (resumes ? records::Resume : records::Drain)(commit, record, *instance);
    }
    FamilyRequest command =
        ToFamilyRequest(MaintenanceRequest(instance->node, instance->id, !resumes, records::kDrainNote));
    command.needs = NeedsOf(Access::kWrite, registered);  // The service pays, and the audit log names it.
    KEEL_RETURN_IF_ERROR(keys.Execute(std::move(command)).status());
    if (!resumes) return "Drained.";
    for (const consulpb::Check& check : registered.checks()) {
      if (check.health() == consulpb::CRITICAL && !IsMaintenance(check))
        return "Resumed. It stays out of service until its other checks pass, and Eureka's status is UP.";
    }
    KEEL_ASSIGN_OR_RETURN(const auto node,
                          LoadPart<consulpb::Registration>(keys, RegistrationKey(instance->node, ""), 0));
    for (const consulpb::Check& check : node.checks()) {
      if (check.health() == consulpb::CRITICAL)
        return "Resumed. It stays out of service while its node fails, or is in maintenance.";
    }
    return "Resumed.";
  }
};

}  // namespace

const LayerObjects* DiscoveryObjects() {
  static const LayerObjects* const kObjects = new KeysAndInstances();
  return kObjects;
}

}  // namespace keel::server::consul
