#pragma once

// Translates between registrations and the public keys, by which DNS, the console and the clients of etcd's protocol
// find an instance (docs/services.md, "Stored format").

#include <optional>
#include <string>
#include "proto/consul.pb.h"
#include "server/store/apply/overlay.h"

namespace keel::server::consul {

// A service's public keys have its name in lower case.
struct PublicPrefixes {
  explicit PublicPrefixes(const std::string& service);

  std::string catalog;
  std::string endpoints;
  std::string core_dns;  // Empty if the name is no DNS label.
};

// Returns kInvalidArgument if the instance's tags and meta data are too large for its public keys.
absl::Status CheckPublishable(const consulpb::Registration& instance);
// Returns false if the instance's catalog record is gone, or another client has overwritten it.
bool IsPublished(Overlay& keys, const consulpb::Registration& instance);
// Returns the address in the instance's public keys.
std::string PublicAddress(const consulpb::Registration& instance, const consulpb::Registration& node);
// Writes the instance's public keys, and sets its slot. Those in its former slot are withdrawn.
void Publish(Overlay& keys, const consulpb::Registration& node, uint32_t version, consulpb::Registration* instance);
void Withdraw(Overlay& keys, const consulpb::Registration& instance, uint32_t version);
// Returns whether the members keep an endpoint key for the instance below its service's name with capitals.
bool HasSpelledEndpoint(Overlay& keys, const consulpb::Registration& instance);

// An instance of a service, however it was registered.
struct Listing {
  consulpb::Registration instance;
  consulpb::Registration node;
};
// Reads the instance that a key of the catalog stands for. Returns nullopt if it is malformed or leaving.
std::optional<Listing> ReadListing(Overlay& keys, const std::string& key);

// The client library keeps the case of a service's name. Returns prefixes below which the catalog keys of all spellings
// with a capital letter lie. Only other names with capitals share them.
std::vector<std::string> CapitalPrefixes(const std::string& service);
// Returns the catalog prefix of the service in lower case, and those of its other spellings that have records.
std::vector<std::string> SpelledPrefixes(Overlay& keys, const std::string& service);

}  // namespace keel::server::consul
