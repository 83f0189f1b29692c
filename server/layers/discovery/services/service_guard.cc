#include "server/layers/discovery/services/service_guard.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"

namespace keel::server {
namespace {

// The upper half of a retention lease's id is "kept" in ASCII, so a new leader finds these leases without reading any
// key.
constexpr int64_t kRetentionTag = 0x6b657074;
// Limits what is read in one pass, because lease renewals wait meanwhile.
constexpr int64_t kBytesPerDecisionMax = 8 << 20;
constexpr size_t kGuardTxnBytesMax = 65536;
constexpr absl::Duration kGuardReviewInterval = absl::Seconds(1);
constexpr absl::Duration kGuardWindowMax = absl::Hours(1);
// A new leader uses this in place of the instances' TTL, because it does not know the TTL of leases that have ended.
constexpr absl::Duration kInheritedGuardWindow = absl::Seconds(10);

bool IsRetentionLease(storage::LeaseId id) { return id.value() >> 32 == kRetentionTag; }

command::Command& AddGuardCommand(std::vector<command::Command>* commands) {
  commands->emplace_back().set_internal(true);
  return commands->back();
}

// Adds a transaction that takes effect only if no key of `record` has changed, and returns its empty success branch.
auto* AddIfUnchanged(const ServiceRecord& record, std::vector<command::Command>* commands) {
  if (commands->empty() || !commands->back().has_txn() || commands->back().ByteSizeLong() > kGuardTxnBytesMax) {
    AddGuardCommand(commands);
  }
  etcdserverpb::TxnRequest* txn = commands->back().mutable_txn()->add_success()->mutable_request_txn();
  for (const ServiceRecord::Key& key : record.keys) {
    etcdserverpb::Compare* compare = txn->add_compare();
    compare->set_key(key.key);
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_result(etcdserverpb::Compare::EQUAL);
    compare->set_mod_revision(key.mod_revision);
  }
  return txn->mutable_success();
}

void MoveToRetentionLease(ServiceRecord record, storage::LeaseId lease, std::vector<command::Command>* commands) {
  auto* ops = AddIfUnchanged(record, commands);
  for (ServiceRecord::Key& key : record.keys) {
    etcdserverpb::PutRequest* put = ops->Add()->mutable_request_put();
    key.value.replace(key.value.find(kNotRetainedMark), kNotRetainedMark.size(), kRetainedMark);
    put->set_key(std::move(key.key));
    put->set_value(std::move(key.value));
    put->set_lease(lease.value());
  }
}

// Adds the record's keys to `claimed`, and returns false if one is already there. Records may share keys, but a
// transaction must not write a key twice.
bool ClaimKeys(const ServiceRecord& record, std::set<std::string>* claimed) {
  return std::ranges::all_of(record.keys, [&](const auto& key) { return claimed->insert(key.key).second; });
}

}  // namespace

void ServiceGuard::OnLeading(const std::vector<storage::LeaseRecord>& leases, FindLease find, absl::Time now) {
  find_lease_ = std::move(find);
  services_.clear();
  last_serial_ = static_cast<uint32_t>(state_.applied().index);
  for (const storage::LeaseRecord& lease : leases) {
    if (!IsRetentionLease(lease.id)) continue;
    int64_t room_bytes = 1;  // The first record names the service.
    for (const ServiceRecord& record : ReadServiceRecords(store_, lease.id, kRetainedMark, &room_bytes)) {
      Service& service = services_[record.service];
      service.share = record.share;
      service.ttl = kInheritedGuardWindow;
      service.guard.Trip(now);
      service.retention_leases.push_back(lease.id);
    }
  }
}

std::vector<command::Command> ServiceGuard::BeforeExpiry(const std::vector<LeaseTable::Expired>& expired,
                                                         absl::Time now) {
  std::map<std::string, std::vector<ServiceRecord>> by_service;
  std::set<std::string> claimed;
  int64_t room_bytes = kBytesPerDecisionMax;
  for (const LeaseTable::Expired& lease : expired) {
    for (ServiceRecord& record : ReadServiceRecords(store_, lease.id, kNotRetainedMark, &room_bytes)) {
      const std::optional<storage::LeaseRecord> stored = state_.Lease(lease.id);
      if (!stored.has_value() || stored->grant_index != lease.grant_index || !ClaimKeys(record, &claimed)) continue;
      Service& service = services_[record.service];
      service.share = record.share;
      service.ttl = std::min(absl::Seconds(stored->granted_ttl), kGuardWindowMax);
      by_service[record.service].push_back(std::move(record));
    }
  }
  std::vector<command::Command> commands;
  for (auto& [name, records] : by_service) {
    Service& service = services_[name];
    if (now - service.guard.tripped_at() >= kGuardReviewInterval && !CountMissing(name, &service, now)) {
      for (const ServiceRecord& record : records) service.vanished[record.keys.front().key] = now;
      continue;
    }
    if (service.retention_leases.empty()) {
      KEEL_LOG_WARN("mass expiry of a service; its records are retained", {{"share", service.share}});
      KEEL_LOG_DEBUG("retaining records", {{"service", name}});
    }
    std::map<int64_t, storage::LeaseId> lease_by_seconds;
    for (ServiceRecord& record : records) {
      const auto [lease, is_new] = lease_by_seconds.try_emplace(record.retain_seconds);
      if (is_new) {
        lease->second = service.retention_leases.emplace_back(NewRetentionLease());
        etcdserverpb::LeaseGrantRequest* grant = AddGuardCommand(&commands).mutable_lease_grant();
        grant->set_id(lease->second.value());
        grant->set_ttl(record.retain_seconds);
      }
      MoveToRetentionLease(std::move(record), lease->second, &commands);
    }
  }
  return commands;
}

std::vector<command::Command> ServiceGuard::BetweenExpiries(absl::Time now) {
  if (services_.empty() || now < next_review_) return {};
  next_review_ = now + kGuardReviewInterval;
  std::vector<command::Command> commands;
  for (auto it = services_.begin(); it != services_.end();) {
    Service& service = it->second;
    Review(it->first, &service, now, &commands);
    it = service.retention_leases.empty() && service.vanished.empty() ? services_.erase(it) : std::next(it);
  }
  return commands;
}

void ServiceGuard::Review(const std::string& name, Service* service, absl::Time now,
                          std::vector<command::Command>* commands) const {
  std::erase_if(service->vanished, [&](const auto& entry) { return now - entry.second > service->ttl; });
  std::erase_if(service->retention_leases, [&](storage::LeaseId id) { return !state_.Lease(id).has_value(); });
  if (service->retention_leases.empty()) return;
  if (CountMissing(name, service, now) || service->guard.Retains(service->ttl, now)) return;
  service->retained = 0;  // The deletions below must not count as instances that came back.
  int64_t room_bytes = kBytesPerDecisionMax;
  for (const storage::LeaseId lease : service->retention_leases) {
    if (state_.LeaseKeys(lease).empty()) AddGuardCommand(commands).mutable_lease_revoke()->set_id(lease.value());
    for (const ServiceRecord& record : ReadServiceRecords(store_, lease, kRetainedMark, &room_bytes)) {
      auto* ops = AddIfUnchanged(record, commands);
      for (const ServiceRecord::Key& key : record.keys) ops->Add()->mutable_request_delete_range()->set_key(key.key);
    }
  }
}

bool ServiceGuard::CountMissing(const std::string& name, Service* service, absl::Time now) const {
  std::string end = name;
  ++end.back();  // Makes the end of the prefix range. The name ends with a slash, so this cannot overflow.
  std::vector<storage::LeaseId> leases;
  const absl::Status read =
      store_.Look(name).ForEach(name, end, [&](std::string_view key, const storage::KeyFacts& facts) {
        if (!service->vanished.empty()) service->vanished.erase(std::string(key));
        leases.push_back(facts.lease);
        return true;
      });
  if (!read.ok()) return false;
  const auto retained = static_cast<size_t>(std::ranges::count_if(leases, IsRetentionLease));
  if (retained < std::exchange(service->retained, retained)) service->guard.OnReturn(now);
  std::erase_if(service->vanished, [&](const auto& entry) { return now - entry.second > service->ttl; });
  // An instance counts as missing after half its TTL without a renewal. In a partition, leases expire within a third of
  // a TTL of each other, so all affected instances count as missing by the first expiry.
  const auto is_missing = [this](storage::LeaseId id) {
    if (IsRetentionLease(id)) return true;
    const std::optional<LeaseTable::Facts> facts = find_lease_(id);
    return facts.has_value() && facts->remaining < absl::Seconds(facts->granted_ttl) / 2;
  };
  const size_t missing = service->vanished.size() + static_cast<size_t>(std::ranges::count_if(leases, is_missing));
  const size_t all = service->vanished.size() + leases.size();
  return service->guard.Count(missing, all, service->share, now);
}

storage::LeaseId ServiceGuard::NewRetentionLease() {
  while (true) {
    const storage::LeaseId id(kRetentionTag << 32 | ++last_serial_);
    if (!state_.Lease(id).has_value()) return id;
  }
}

}  // namespace keel::server
