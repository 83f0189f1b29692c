#pragma once

// Finds the restores that keep more than a token: from a log without a state, from data that was set aside, or from an
// archive's later history. It does no I/O.

#include <string>
#include <vector>
#include "server/cluster/healing/standing.h"
#include "server/cluster/healing/way_out.h"

namespace keel::server {

inline constexpr char kRestoreSection[] = "(docs/outage.md, step 4; keelctl needs --advance-revision)";

// Returns true if the member's log has entries that its own state does not lead up to. HowToUseLog() names the restore
// that keeps them; the logs of the `further` members lead up to them.
bool HasLogForRestore(const joining::Standing& member);
std::string HowToUseLog(const joining::Standing& member, const std::vector<const joining::Standing*>& further,
                        const joining::Standing& archivist);

// Returns true if a restore may read a part of the member's state, which is not sound. HowToUseDamagedState() names
// that restore. The states of the `further` members may fill its holes, and `log_holder` may be null.
bool HasStateToSalvage(const joining::Standing& member);
std::string HowToUseDamagedState(const joining::Standing& member, const std::vector<const joining::Standing*>& further,
                                 const joining::Standing* log_holder);

// Appends those restores to the advice. They need data that no member can check, so another step must follow them.
void AdviseBetterRestores(const Fellows& fellows, WayOut* way);

}  // namespace keel::server
