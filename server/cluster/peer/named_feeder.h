#pragma once

// Which members the words of --replicate-from stand for. Pure.

#include <string>
#include <vector>

#include "base/url.h"
#include "raft/types.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct NamedFeeder {
  std::string word;  // A member's name, its id in hexadecimal, or one of its peer URLs.
  // The word as a URL, or where --initial-cluster has a member of that name: a member that joins knows no names yet.
  std::vector<Url> urls;
};

// As raft::FeederHint::preference. `name` is empty while it is not known.
int PreferenceOf(const std::vector<NamedFeeder>& feeders, raft::MemberId id, const std::string& name,
                 const std::vector<Url>& urls);

// The words that stand for none of the other `members`, joined by commas. Empty unless `self` is an observer.
std::string UnknownFeeders(const std::vector<NamedFeeder>& feeders, raft::MemberId self,
                           const std::vector<storage::MemberRecord>& members);

}  // namespace keel::server
