#pragma once

// A command family holds the operations of a layer that a transaction cannot express. Each is a pure function from a
// request and the keyspace to a reply and changed keys. If it returns an error, nothing changes.

#include <functional>
#include <string>
#include <vector>
#include "server/store/apply/overlay.h"
#include "server/store/rights/needs.h"

namespace keel::server {

// What a family may use besides the request.
struct FamilyContext {
  Overlay& keys;
  std::string user;  // Empty if authentication is off, or for a member's own request.
  // Checks the caller's rights at this position of the log.
  std::function<absl::Status(const Needs&)> authorize;
  // The command must have the effect that it has in this version. Zero stands for 0.3.
  uint32_t version = 0;
  int64_t rollback_revision = 0;  // The revision after the last restore or forced recovery, or zero.
};

using FamilyCall = std::function<absl::StatusOr<std::string>(const FamilyContext&)>;

// All that the core knows of a layer's data.
struct CommandFamily {
  uint32_t number = 0;  // It names the family in the log.
  // Returns null for a request that only a later version knows.
  FamilyCall (*parse)(const std::string& request) = nullptr;
  // Returns whether an imported request may pass a full store.
  bool (*only_deletes)(const std::string& request) = [](const std::string&) { return false; };
  // Returns the key on the lease of a session that the request ends, or nothing. Renewals of that lease then wait for
  // the request. It is called in Raft's turn for every request, so it must be quick.
  std::string (*ends_lease_of)(std::string_view request) = [](std::string_view) { return std::string(); };

  // Only the family writes below this prefix, and a range that does not name the prefix leaves it out.
  std::string private_prefix;
  std::string writers;  // The refusal of other writers names these, as in "only WRITERS may change the keys".
  std::string advice;   // It ends that refusal.
  // The family's clients write these keys too. Like the private ones, they lose their history when space runs short.
  std::vector<std::string> shared_prefixes = {};
  // The command that creates this key makes the private prefix a namespace with this much history.
  std::string first_key = {};
  int64_t history_seconds = 0;

  // Says what the older version `target` would mishandle, and what to do about it.
  std::vector<std::string> (*downgrade_obstacles)(Overlay& keys, uint32_t target) = [](Overlay&, uint32_t) {
    return std::vector<std::string>();
  };
  // Makes the family's records agree again after a restore has lost some of them. It grants and revokes no lease.
  void (*mend)(Overlay& keys) = [](Overlay&) {};
};

// Makes a CommandFamily::parse of a parser that returns an optional request, and the function that executes it.
template <auto parse, auto execute>
FamilyCall ParseAndBind(const std::string& request) {
  auto parsed = parse(request);
  if (!parsed.has_value()) return nullptr;
  return std::bind_front(execute, *std::move(parsed));
}

}  // namespace keel::server
