#pragma once

// Opens and damages the log of a simulated member. All simulation profiles use these functions.

#include <cstdint>
#include <string>

#include "base/random.h"
#include "storage/log/raft_log.h"
#include "tests/proof/sim/disk.h"
#include "tests/proof/sim/fault_schedule.h"
#include "tests/proof/sim/options.h"

namespace keel::sim {

inline constexpr char kLogFiles[] = "log/";
inline constexpr char kVotePath[] = "./VOTE";

// Returns log options that handle damage as server/member/repair/data_opener.h does for a member with peers: the log is
// quarantined and the member stops voting. If the vote is lost too, RaftLog::Open returns kDataLoss. `starts` counts
// the member's earlier starts, and `applied` is its last applied entry.
storage::RaftLogOptions RepairingLogOptions(const SimOptions& options, SimDisk* disk, uint64_t starts,
                                            raft::EntryId applied);

// Injects kBitRot, kTailRot, kZeroes, kLostFile or kLostLog, whether or not the member runs. Returns a description of
// the damage, or an empty string if there was no file to damage.
std::string DamageLogFiles(FaultKind kind, SimDisk* disk, Random* random);

}  // namespace keel::sim
