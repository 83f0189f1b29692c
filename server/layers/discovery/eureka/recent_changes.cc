#include "server/layers/discovery/eureka/recent_changes.h"

#include <utility>
#include "base/status_macros.h"
#include "server/layers/discovery/eureka/instances.h"
#include "server/layers/discovery/model/layout.h"

namespace keel::server::eureka {
namespace {

constexpr absl::Duration kChangesKept = absl::Minutes(3);
// A client that misses a removal finds the delta's hash wrong, and fetches everything.
constexpr size_t kGoneBytesMax = 32u << 20;

size_t BytesOf(const RecentChanges::Entry& entry) {
  return sizeof entry + entry.listing.instance.ByteSizeLong() + entry.listing.node.ByteSizeLong();
}

}  // namespace

absl::Status RecentChanges::Refresh() {
  absl::MutexLock lock(&mu_);
  CheckedView view = store_.Look(consul::kPublicPrefix);
  if (view.revision().value() == checked_at_) return absl::OkStatus();
  const std::string end = PrefixEnd(consul::kPublicPrefix);
  const int64_t revision = view.UnchangedSince(consul::kPublicPrefix, end).value();
  if (revision != revision_) {
    std::map<std::string, int64_t> changed;  // A key that has gone has the revision zero.
    const auto last = listed_.end();
    auto known = listed_.begin();
    const auto compare = [&](std::string_view key, const storage::KeyFacts& facts) {
      for (; known != last && known->first < key; ++known) changed[known->first] = 0;
      const int64_t before = known != last && known->first == key ? (known++)->second.revision : 0;
      if (before != facts.mod.revision.value()) changed.emplace(key, facts.mod.revision.value());
      return true;
    };
    KEEL_RETURN_IF_ERROR(view.ForEach(consul::kPublicPrefix, end, compare));
    for (; known != last; ++known) changed[known->first] = 0;
    view.Allow(consul::kRegistrationPrefix);
    Overlay keys(&view);
    for (const auto& [key, modified] : changed) {
      const std::optional<consul::Listing> listing = consul::ReadListing(keys, key);
      KEEL_RETURN_IF_ERROR(keys.status());
      Update(key, modified, listing);
    }
  }
  revision_ = revision;
  checked_at_ = view.revision().value();
  return absl::OkStatus();
}

void RecentChanges::Update(const std::string& key, int64_t revision, const std::optional<consul::Listing>& listing) {
  const absl::Time now = store_.clock().Now();
  const auto old = listed_.extract(key);
  if (listing.has_value()) {
    const rest::Json document = InstanceJson(*listing);
    const bool is_new = old.empty() && std::cmp_equal(listing->instance.create_index(), revision);
    const Entry& entry = listed_[key] = {key,
                                         CatalogId(document["app"], document["instanceId"]),
                                         document["status"].get<std::string>(),
                                         *listing,
                                         revision,
                                         now,
                                         is_new ? "ADDED" : "MODIFIED"};
    if (!old.empty() && old.mapped().id == entry.id) return;
  }
  if (old.empty()) return;
  Entry& gone = gone_.emplace_back(std::move(old.mapped()));
  gone.changed_at = now;
  gone.action = kDeleted;
  for (gone_bytes_ += BytesOf(gone); gone_bytes_ > kGoneBytesMax; gone_.pop_front())
    gone_bytes_ -= BytesOf(gone_.front());
}

int64_t RecentChanges::ForEach(absl::FunctionRef<void(const Entry&)> visit) const {
  absl::MutexLock lock(&mu_);
  std::map<std::string_view, const Entry*> gone;
  for (const Entry& entry : gone_) gone[entry.id] = &entry;
  for (const auto& [key, entry] : listed_) {
    if (gone.erase(entry.id) == 0) {
      visit(entry);
      continue;
    }
    // The instance has moved or come back. Node's client would ignore ADDED if it still knows the id.
    Entry returned = entry;
    returned.action = "MODIFIED";
    visit(returned);
  }
  for (const auto& [id, entry] : gone) visit(*entry);
  return revision_;
}

absl::Duration RecentChanges::Step() {
  Refresh().IgnoreError();  // The next request reports it.
  const absl::Time old = store_.clock().Now() - kChangesKept;
  absl::MutexLock lock(&mu_);
  for (; !gone_.empty() && gone_.front().changed_at < old; gone_.pop_front()) {
    gone_bytes_ -= BytesOf(gone_.front());
    ++expiries_;
  }
  for (auto& [key, entry] : listed_) {
    if (entry.changed_at < old && !std::exchange(entry.action, {}).empty()) ++expiries_;
  }
  return absl::Seconds(1);
}

}  // namespace keel::server::eureka
