#include "server/layers/discovery/listings.h"

#include "records/service.h"
#include "server/layers/discovery/model/layout.h"

namespace keel::server::consul {

void ForEachListing(rest::Reading& reading, const std::string& service, absl::FunctionRef<void(const Listing&)> visit) {
  const auto prefixes = service.empty() ? records::CatalogPrefixes(service) : SpelledPrefixes(reading.keys(), service);
  for (const std::string& prefix : prefixes) {
    reading.ForEachKey(prefix, [&](const std::string& key) {
      if (const auto listing = ReadListing(reading.keys(), key)) visit(*listing);
    });
  }
}

void FollowService(const std::string& service, rest::BlockingQuery* query) {
  query->needs = rest::NeedsToList(records::CatalogPrefixes(service));
  query->further_prefixes = CapitalPrefixes(service);
}

}  // namespace keel::server::consul
