#pragma once

// State stores in memory, for the targets whose input ends up in one.

#include <memory>
#include <string>

#include "proto/command.pb.h"
#include "proto/etcdserver_kv.pb.h"
#include "storage/state/memory_medium.h"
#include "storage/state/state_store.h"

namespace keel::fuzz {

std::unique_ptr<storage::StateStore> OpenState(const std::shared_ptr<storage::MemoryMedium>& medium);

etcdserverpb::RangeResponse AllPairs(const storage::StateStore& store);

// Serializes everything that clients can read from `store`, for comparisons. Aborts if a read fails.
std::string DescribeState(const storage::StateStore& store);

// Aborts unless the state is the same after the pending compaction and a restart.
void CheckStateSurvivesRestart(std::unique_ptr<storage::StateStore> store,
                               const std::shared_ptr<storage::MemoryMedium>& medium);

// Returns false if the command is refused. Aborts if it would stop a member, or if a refusal has changed keys.
bool ApplyFamilyCommand(const command::FamilyCommand& family, storage::StateStore* store);

}  // namespace keel::fuzz
