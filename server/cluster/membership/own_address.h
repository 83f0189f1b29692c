#pragma once

// Where the other members reach this one: the list of members says it, and so do the flags of this process. When they
// differ, one of them is out of date. Flags that are others than before say where the member is now, and the list has
// to follow. A list that was changed while the flags stayed was changed on purpose (`member update`): it is right,
// unless nobody reaches the member there.

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace keel::server {

using PeerUrls = std::vector<std::string>;

struct OwnAddress {
  PeerUrls flags;                   // --initial-advertise-peer-urls; empty: not given.
  PeerUrls listed;                  // By the list of members.
  std::optional<PeerUrls> settled;  // The flags for which the list was last known to be right; nullopt: not known.
  // The member's id was made out of these URLs when the cluster was founded.
  bool flags_are_first = false;
  bool listed_are_first = false;
  bool alone = false;  // Nobody else votes.
};

// Whether the flags are right for sure, so that the list has to follow. Pure.
bool HasMoved(const OwnAddress& address);

// What `settled` was when the process before ended. It is kept in a file ADVERTISED of the data directory.
std::optional<PeerUrls> ReadSettledUrls(const std::string& data_dir);
absl::Status WriteSettledUrls(const std::string& data_dir, const PeerUrls& urls);

// What to do about the address from the start of the process until flags and list are settled. A list that is not known
// to be wrong is taken for right, also when it is not that of the flags, until members that could have a leader seem to
// have none: they have one that does not find this member. Not thread-safe.
class AddressMove {
 public:
  struct Facts {
    bool has_leader = false;  // So some member reaches this one.
    bool can_elect = false;   // This member reaches so many that they could have a leader.
    bool published = false;   // The list has been changed, as kPublish asked for.
  };
  enum class Step {
    kWait,
    kAnnounce,  // Tell the peers that this member is where the flags say; once.
    kPublish,   // Have the list say so.
    kSettled,   // Nothing more to do.
  };

  // `patience`: how long members that could have a leader may be without one.
  AddressMove(bool has_moved, absl::Duration patience) : has_moved_(has_moved), patience_(patience) {}

  Step Next(absl::Time now, const Facts& facts);

 private:
  bool has_moved_;
  const absl::Duration patience_;
  absl::Time unreached_since_ = absl::InfiniteFuture();
};

}  // namespace keel::server
