#pragma once

// A member that was replaced while it was down may know no present member. In an outage it would offer its old data as
// the newest. So the members remember where their cluster has had members, and look there. These functions do no I/O.

#include <set>
#include <string>
#include "proto/joining.pb.h"

namespace keel::server {

// Adds the URLs that `member` remembers or lists to the record. Of those that it does not list, the oldest make room.
void NoteKnownUrls(const joining::Standing& member, joining::Record* record);

// Returns the URLs that `own` remembers, and no longer lists.
std::set<std::string> FormerUrls(const joining::Standing& own);

// Returns true if the process at a former URL still counts on the cluster of `own`, if `own` has been recovered from
// its founding, or if both have been recovered from one. Any other one is left in peace, because the address may have
// passed to another cluster, or the data may have been made into one.
bool IsStraggler(const joining::Standing& own, const joining::Standing& process);

// Returns true if the process at a former URL leads a copy of the cluster that `own` leads, as when the members have
// moved by a copy of their directories, and the retired hosts have started again.
bool IsSecondLeader(const joining::Standing& own, const joining::Standing& process);

}  // namespace keel::server
