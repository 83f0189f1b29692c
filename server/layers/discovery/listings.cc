#include "server/layers/discovery/listings.h"

#include "records/service.h"
#include "server/layers/discovery/model/layout.h"

namespace keel::server::consul {

void ForEachListing(rest::Reading& reading, const std::string& service, absl::FunctionRef<void(const Listing&)> visit) {
  for (const std::string& prefix : records::CatalogPrefixes(service)) {
    reading.ForEachKey(prefix, [&](const std::string& key) {
      if (const auto listing = ReadListing(reading.keys(), key)) visit(*listing);
    });
  }
}

std::vector<consulpb::Registration> InstancesWithId(rest::Reading& reading, const std::string& id, size_t max) {
  std::vector<consulpb::Registration> instances;
  reading.keys().ForEach(NodesOfIdPrefix(id), [&](std::string_view node) {
    if (auto instance = reading.keys().Load<consulpb::Registration>(RegistrationKey(Unescape(node), id)))
      instances.push_back(*std::move(instance));
    return instances.size() < max;
  });
  return instances;
}

}  // namespace keel::server::consul
