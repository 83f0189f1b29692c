#include "server/layers/discovery/reading.h"

#include "server/layers/discovery/model/layout.h"

namespace keel::server::rest {

namespace {

constexpr absl::Duration kWalkTimeMax = absl::Seconds(5);

}  // namespace

absl::Status Reading::status() const {
  if (!is_late_) return keys_.status();
  return absl::ResourceExhaustedError("the list takes more than " + absl::FormatDuration(kWalkTimeMax) +
                                      " to make; ask for less, or use a simpler filter");
}

void Reading::ForEachKey(const std::string& prefix, absl::FunctionRef<void(const std::string&)> visit) {
  keys_.ForEach(prefix, [&](std::string_view rest) {
    visit(prefix + std::string(rest));
    is_late_ = store_.clock().Now() - began_ > kWalkTimeMax;
    return !is_cut_ && !is_late_;
  });
}

void Reading::ForEachListing(const std::string& service, absl::FunctionRef<void(const consul::Listing&)> visit) {
  for (const std::string& prefix : CatalogPrefixes(service)) {
    ForEachKey(prefix, [&](const std::string& key) {
      if (!MayRead(key)) return;
      if (const auto listing = consul::ReadListing(keys_, key)) visit(*listing);
    });
  }
}

std::vector<consulpb::Registration> Reading::InstancesWithId(const std::string& id, size_t max) {
  std::vector<consulpb::Registration> instances;
  keys_.ForEach(consul::NodesOfIdPrefix(id), [&](std::string_view node) {
    if (auto instance = keys_.Load<consulpb::Registration>(consul::RegistrationKey(consul::Unescape(node), id)))
      instances.push_back(*std::move(instance));
    return instances.size() < max;
  });
  return instances;
}

Needs NeedsToList(const std::vector<std::string>& prefixes) {
  Needs needs{.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead, .is_checked_later = true};
  for (const std::string& prefix : prefixes) needs.Add(NeedsOfPrefix(Access::kRead, prefix));
  return needs;
}

std::vector<std::string> CatalogPrefixes(const std::string& service) {
  if (service.empty()) return {consul::kPublicPrefix};
  std::vector<std::string> prefixes = {consul::PublicPrefixes(service).catalog};
  // A client of etcd's protocol stores the name in its own spelling.
  if (consul::PublicPrefix(service) != prefixes.front()) prefixes.push_back(consul::PublicPrefix(service));
  return prefixes;
}

}  // namespace keel::server::rest
