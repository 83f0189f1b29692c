#pragma once

// The peers that a member's flags name may have another cluster id: after a restore, or because somebody has a wrong
// volume. These rules keep the two clusters from serving the same clients. They are a part of Decide(), and do no I/O.

#include <optional>
#include <string>
#include "server/cluster/healing/decision.h"

namespace keel::server {

// Returns why the member must not serve, or nullopt. The text names no files.
std::optional<std::string> WhyWaitForOtherCluster(const Situation& now, const Survey& survey);

// Notes in `record` what the survey shows of another cluster in the place of the member's.
void RememberOtherCluster(const Situation& now, const Survey& survey, joining::Record* record);

// Returns a peer with the data of another cluster, or null.
const joining::Standing* HolderOfOtherData(const joining::Standing& own, const Survey& survey);

// Notes the URLs of all answers in Record.stopped_for.
void RememberPeers(const Survey& survey, joining::Record* record);

}  // namespace keel::server
