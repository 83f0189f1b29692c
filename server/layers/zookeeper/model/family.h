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

// Returns the right to read or write the whole tree, which the user of the port needs.
Needs NeedsOfTree(Access access);

// The caller adds the keys for the audit log, and the bytes that the command stores.
FamilyRequest ToFamilyRequest(const Command& command);

absl::StatusOr<std::string> Execute(const Command& command, const FamilyContext& context);

// Returns the request that ends the session with this key, if its lease has ended.
std::optional<FamilyRequest> EndIfExpired(Overlay& keys, const std::string& key);

}  // namespace keel::server::zookeeper
