#pragma once

// The names in a data directory that belong to one member. storage/README.md says what each file holds.

#include <array>
#include <string_view>

#include "storage/data_dir.h"

namespace keel::storage {

inline constexpr char kIdentityCopyName[] = "MEMBER.copy";
inline constexpr char kVoteName[] = "VOTE";
inline constexpr char kAppliedName[] = "APPLIED";
inline constexpr char kFoundingName[] = "FOUNDING";
inline constexpr char kPeersName[] = "PEERS";
inline constexpr char kDamageName[] = "DAMAGE";
inline constexpr char kOutgrownName[] = "OUTGROWN";
inline constexpr char kAdvertisedName[] = "ADVERTISED";
inline constexpr char kRootResetName[] = "RESET_ROOT";

// A member that joins anew sets these aside, together with its archive's spool. A new file belongs in this list.
inline constexpr auto kMemberFileNames = std::to_array<std::string_view>(
    {kIdentityName, kIdentityCopyName, kVoteName, kAppliedName, kFoundingName, kPeersName, kDamageName, kOutgrownName,
     kAdvertisedName, kRootResetName, "log", "state"});

}  // namespace keel::storage
