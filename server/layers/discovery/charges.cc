#include "server/layers/discovery/charges.h"

#include <map>
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"
#include "storage/state/namespace_errors.h"

namespace keel::server::consul {
namespace {

// Adds up the registrations whose catalog records lie in `space`, until they exceed its limit.
int64_t RegistrationBytes(Overlay& keys, const storage::Namespace& space) {
  const std::string prefix = std::max<std::string>(space.prefix(), kPublicPrefix);
  int64_t bytes = 0;
  keys.ForEach(prefix, [&](std::string_view rest) {
    const std::optional<Listing> listing = ReadListing(keys, prefix + std::string(rest));
    if (listing.has_value() && !listing->instance.slot().empty())
      bytes += static_cast<int64_t>(listing->instance.ByteSizeLong());
    return bytes <= space.definition().max_bytes();
  });
  return bytes;
}

absl::Status CheckRoom(Overlay& before, Overlay& after, const StateFacts& facts) {
  const std::shared_ptr<const storage::NamespaceBook> book = facts.namespaces();
  if (book->empty()) return absl::OkStatus();
  std::map<const storage::Namespace*, int64_t> growths;
  for (const auto& [key, stored] : after.changes()) {
    if (!key.starts_with(kInstancesPrefix) || IsLeaseKey(key)) continue;
    for (const auto& [keys, sign] : {std::pair(&before, -1), std::pair(&after, 1)}) {
      const auto instance = keys->Load<consulpb::Registration>(key);
      if (!instance.has_value()) continue;
      growths[book->Containing(PublicPrefixes(instance->service()).catalog)] +=
          sign * static_cast<int64_t>(instance->ByteSizeLong());
    }
  }
  for (const auto& [space, growth] : growths) {
    // A namespace that holds the registrations counts them by itself.
    if (space == nullptr || growth <= 0 || space->definition().max_bytes() == 0 ||
        space->keys().Contains(kInstancesPrefix))
      continue;
    const int64_t bytes =
        facts.UseOf(space->prefix()).value_or(storage::NamespaceUse()).bytes + RegistrationBytes(after, *space);
    if (const int64_t excess = bytes - space->definition().max_bytes(); excess > 0)
      return storage::OverLimitError(*space, storage::NamespaceLimit::kBytes, excess);
  }
  return absl::OkStatus();
}

}  // namespace

FamilyRequest ChargeToServices(const consulpb::Request& change, const Store& store, const rest::Reading& caller) {
  FamilyRequest request = ToFamilyRequest(change);
  Needs& charged = request.needs;
  const auto note = [&](const Needs& needs) {
    absl::Status allowed = caller.Authorize(needs);
    // This member's state may be old, so only apply refuses.
    if (!allowed.ok() && !charged.is_checked_later) return allowed;
    if (!needs.keys.empty() && std::ranges::count(charged.keys, needs.keys[0].key, &Needs::Keys::key) == 0)
      charged.Add(needs);
    return allowed;
  };
  const CheckedView view = store.Look("");  // The endpoint keys of a service begin with its name.
  Overlay before(&view);
  Overlay after(&view);
  const auto tried = Execute(change, {after, "", note, OwnVersion()});
  if (tried.ok() && charged.stores) request.refusal = CheckRoom(before, after, store.facts());
  // The lease of an agent keeps its host's locks, so no rate may refuse it.
  const bool joins = change.add().registrations_size() == 1 && !change.add().registrations(0).agent().empty();
  if ((joins || change.report().check() == kSerfHealth) && tried.ok()) charged.who = Needs::Who::kAnyUser;
  return request;
}

}  // namespace keel::server::consul
