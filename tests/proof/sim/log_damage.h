#pragma once

// The log of a simulated member: how a start opens it, and what a lying disk does to its files. All profiles share it.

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

// Treats damage as a member with peers does (server/member/repair/data_opener.h): the log is set aside and the member
// abstains, unless its vote is lost too. Then RaftLog::Open returns kDataLoss. `starts` counts the earlier starts, and
// `applied` is the position of the state.
storage::RaftLogOptions RepairingLogOptions(const SimOptions& options, SimDisk* disk, uint64_t starts,
                                            raft::EntryId applied);

// Carries out kBitRot, kTailRot, kZeroes, kLostFile or kLostLog, whether or not the member runs. Returns what was done;
// empty: there was no file to damage.
std::string DamageLogFiles(FaultKind kind, SimDisk* disk, Random* random);

}  // namespace keel::sim
