#pragma once

// These functions say what a member keeps of its decisions in its record, the file JOIN. They do no I/O.

#include "proto/joining.pb.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

// Notes in `record` what must be durable before the decision is carried out.
void Remember(const Situation& situation, const Survey& survey, const Decision& decision, joining::Record* record);
// Returns true if Remember() would change more than how far the witness has come, which grows with each of its writes.
bool HasNewsToRemember(const Situation& situation, const Survey& survey, const Decision& decision,
                       const joining::Record& record);

// Returns what a directory keeps of its record once its data has been set aside.
joining::Record RecordAfterLeaving(const joining::Record& record);

}  // namespace keel::server
