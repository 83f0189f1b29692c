#pragma once

// Decides which of this member's peer URLs are right: those in the flags or those in the member list. If the flags
// changed since the last start, the member has moved and the list must follow. If only the list changed, that was done
// by `member update`, and the list is right unless nobody reaches the member there.

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace keel::server {

using PeerUrls = std::vector<std::string>;

struct OwnAddress {
  PeerUrls flags;                   // The value of --initial-advertise-peer-urls, or empty if it is unset.
  PeerUrls listed;                  // The URLs in the member list.
  std::optional<PeerUrls> settled;  // The value of `flags` when the member list was last confirmed, if recorded.
  // These say whether `flags` and `listed` are the member's original URLs, from which its id was computed.
  bool flags_are_first = false;
  bool listed_are_first = false;
  bool list_may_change = false;  // The log has a change of the members that `listed` does not show yet.
  bool alone = false;            // This member is the only voter.
};

// Returns true if the member has moved to the URLs in its flags, so that the member list must be updated.
bool HasMoved(const OwnAddress& address);

// Reads OwnAddress::settled, which an earlier run saved in the data directory's ADVERTISED file.
std::optional<PeerUrls> ReadSettledUrls(const std::string& data_dir);
absl::Status WriteSettledUrls(const std::string& data_dir, const PeerUrls& urls);
// Adds `urls` to the settled ones, which then equal no flags. So a start with the former flags counts as a move too, if
// a crash comes between the change of the list and WriteSettledUrls(). A failure stops nothing.
void NoteMoveBegins(const std::string& data_dir, const PeerUrls& urls);

// Decides at startup whether to replace this member's URLs in the member list with those from its flags. It does so if
// the member has moved. It also does so if the member reaches a quorum but hears from no leader, which suggests that
// the leader dials a wrong address. Not thread-safe.
class AddressMove {
 public:
  struct Facts {
    bool has_leader = false;  // Knowing a leader proves that another member reaches this one.
    bool can_elect = false;   // This member reaches enough members for a quorum.
    bool published = false;   // The member list now holds the URLs from the flags.
  };
  enum class Step {
    kWait,
    kAnnounce,  // Tell the peers the URLs from the flags. Returned only once.
    kPublish,   // Write the flags' URLs into the member list.
    kSettled,   // Nothing more to do.
  };

  // `patience` is how long to wait for a leader while a quorum is reachable.
  AddressMove(bool has_moved, absl::Duration patience) : has_moved_(has_moved), patience_(patience) {}

  Step Next(absl::Time now, const Facts& facts);

 private:
  bool has_moved_;
  const absl::Duration patience_;
  absl::Time unreached_since_ = absl::InfiniteFuture();
};

}  // namespace keel::server
