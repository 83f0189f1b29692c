#pragma once

// Matches the values of --replicate-from to members. Does no I/O.

#include <string>
#include <vector>

#include "base/url.h"
#include "raft/types.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct NamedFeeder {
  std::string word;  // A member's name, its id in hexadecimal, or one of its peer URLs.
  // Holds `word` itself if it is a URL, or else the named member's URLs from --initial-cluster. A joining member
  // matches by URL, because it knows no member names yet.
  std::vector<Url> urls;
};

// Returns the member's 1-based position in `feeders`, or 0 if it is not listed. `name` is empty if unknown.
int PreferenceOf(const std::vector<NamedFeeder>& feeders, raft::MemberId id, const std::string& name,
                 const std::vector<Url>& urls);

// Returns the --replicate-from values that match no other member, joined by commas. Empty unless `self` is an observer.
std::string UnknownFeeders(const std::vector<NamedFeeder>& feeders, raft::MemberId self,
                           const std::vector<storage::MemberRecord>& members);

}  // namespace keel::server
