// Models Consul's sessions and locks, with the stored format of server/layers/discovery/model/README.md.

#include "absl/time/time.h"
#include "base/check.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/store/apply/command_family.h"
#include "tests/proof/sim/full/model.h"

namespace keel::sim {

std::string Model::ApplyFamily(uint64_t index, const command::FamilyCommand& command) {
  if (command.family() == server::zookeeper::kFamily) {
    ApplyTreeCommand(index, command);
    return "";
  }
  consulpb::Request request;
  KEEL_CHECK(request.ParseFromString(command.request()));
  FamilyWrites writes;
  int64_t ended_lease = 0;
  if (request.has_txn()) {
    if (std::string refusal = Lock(request.txn().operations(0), &writes); !refusal.empty()) return refusal;
  } else if (request.has_create_session()) {
    consulpb::Session record = request.create_session();
    record.set_index(static_cast<uint64_t>(revision_ + 1));
    sessions_[record.id()] = {record, command.first_lease()};
    writes["/keel/consul/sessions/" + record.id()] = {record.SerializeAsString()};
    writes["/keel/consul/sessions/" + record.id() + "#"] = {"", record.lease_seconds()};
  } else if (const auto session = sessions_.find(request.end_session().id()); session != sessions_.end()) {
    ended_lease = session->second.lease;
    // Only its client may end a session whose lease lives.
    if (request.end_session().only_if_expired() && leases_.contains(ended_lease)) return "";
    FreeLocks(session->second.record, &writes);
    for (const char* suffix : {"", "#"}) writes["/keel/consul/sessions/" + session->first + suffix] = {};
    sessions_.erase(session);
  }
  StoreFamilyWrites(index, command.first_lease(), writes);
  Revoke(ended_lease);
  return "";
}

void Model::StoreFamilyWrites(uint64_t index, int64_t lease, const FamilyWrites& writes) {
  for (const auto& [key, write] : writes) {
    if (!write.value.has_value()) {
      Delete(key, "", nullptr);
      continue;
    }
    etcdserverpb::PutRequest put;
    etcdserverpb::PutResponse unused;
    put.set_key(key);
    put.set_value(*write.value);
    if (write.lease_seconds > 0) {
      leases_[lease] = {.ttl = write.lease_seconds, .grant_index = index};
      put.set_lease(lease++);
    }
    Put(put, &unused);
  }
}

std::string Model::Lock(const consulpb::Operation& op, FamilyWrites* writes) {
  const bool takes = op.verb() == consulpb::Operation::LOCK;
  const std::string holder = locks_.contains(op.key()) ? locks_[op.key()].session() : "";
  if (takes && current_.contains("/keel/consul/delays/" + op.key())) return "lock delay";
  if (takes && !(sessions_.contains(op.session()) && leases_.contains(sessions_[op.session()].lease)))
    return "invalid session";
  if (holder != op.session() && !(takes && holder.empty())) return takes ? "already held" : "isn't held";
  consulpb::Entry& lock = locks_[op.key()];
  if (lock.key_created() == 0) lock.set_key_created(revision_ + 1);
  lock.set_create_index(static_cast<uint64_t>(lock.key_created()));
  lock.set_lock_index(lock.lock_index() + holder.empty());
  lock.set_session(takes ? op.session() : "");
  (*writes)["/consul/" + op.key()] = {op.value()};
  (*writes)["/keel/consul/sides/" + op.key()] = {lock.SerializeAsString()};
  (*writes)["/keel/consul/held/" + op.session() + "/" + op.key()] = takes ? FamilyWrite{""} : FamilyWrite();
  return "";
}

void Model::FreeLocks(const consulpb::Session& session, FamilyWrites* writes) {
  const auto delay = absl::Nanoseconds(session.lock_delay_nanos());
  for (const auto& [key, held] : std::map(locks_)) {
    if (held.session() != session.id()) continue;
    locks_[key].clear_session();
    (*writes)["/keel/consul/held/" + session.id() + "/" + key] = {};
    (*writes)["/consul/" + key] =
        session.deletes_keys() ? FamilyWrite() : FamilyWrite{current_.at("/consul/" + key).value};
    (*writes)["/keel/consul/sides/" + key] =
        session.deletes_keys() ? FamilyWrite() : FamilyWrite{locks_[key].SerializeAsString()};
    if (session.deletes_keys()) locks_.erase(key);
    if (delay >= absl::Seconds(1))
      (*writes)["/keel/consul/delays/" + key] = {"", absl::ToInt64Seconds(absl::Ceil(delay, absl::Seconds(1)))};
  }
}

}  // namespace keel::sim
