#pragma once

// The command family for ZooKeeper's clients.

#include "server/layers/zookeeper/model/commands.h"
#include "server/store/apply/command_family.h"
#include "server/store/handlers.h"

namespace keel::server::zookeeper {

inline constexpr uint32_t kFamily = 2;  // This number is in the log.

const CommandFamily& Family();

// Returns the refusal of an import that would replace the nodes of clients.
absl::Status TreeInUseError();

// Returns why a client must not learn of its expiry yet. Its next session would find the nodes of a former one, and a
// lock's recipe would take them for its own.
absl::Status ExpiryPendingError();

// Returns the right to read or write the whole tree, which the user of the port needs.
Needs NeedsOfTree(Access access);

// The caller adds the keys for the audit log, and the bytes that the command stores.
FamilyRequest ToFamilyRequest(const Command& command);

absl::StatusOr<std::string> Execute(const Command& command, const FamilyContext& context);

// Returns the request that ends the session with this key, if its lease has ended or it is from before the rollback.
std::optional<FamilyRequest> EndIfExpired(Overlay& keys, const std::string& key, int64_t rollback_revision);

}  // namespace keel::server::zookeeper
