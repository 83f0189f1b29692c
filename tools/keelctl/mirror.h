#pragma once

// Keeps a copy of a prefix of one cluster in another: first what is there, then every change as it comes.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "tools/keelctl/migrate/mirror_objects.h"

namespace keel::ctl {

struct MirrorOptions {
  std::string prefix;
  std::string dest_prefix;     // Takes the place of `prefix` in the copy's keys.
  int64_t start_revision = 0;  // Not 0: only changes from this one on.
  size_t txn_ops_max = 128;    // Of the destination.
  // A key of the destination that holds the source's revision up to which the copy is complete; written in the same
  // transaction as what it speaks of, so that a mirror that starts again misses nothing and repeats nothing. Empty: no
  // memory.
  std::string position_key;
  bool copies_instances = false;
  MirrorObjects::Warn warn = nullptr;
  // Returns whether a watch of the source has lost its stream since the last call.
  std::function<bool()> has_reconnected = [] { return false; };
};

// Single-use; owned by one thread but for Cancel(). Both clients must outlive it.
class Mirror {
 public:
  // `copied` hears of every batch: keys written or deleted by it, and of how many in all for the first copy (0 later).
  using Progress = std::function<void(int64_t keys, int64_t total)>;

  Mirror(Client& source, Client& destination, MirrorOptions options, Progress copied);

  // Until something fails. kFailedPrecondition: the copy would lie in what is copied. kOutOfRange: the source has
  // compacted what comes next; a copy from the start is needed. `interrupted` is asked a few times a second; once it
  // says yes, the mirror ends with kCancelled.
  absl::Status Run(const std::function<bool()>& interrupted);

 private:
  // kFailedPrecondition: every copy would itself be copied, for ever.
  absl::Status CheckCopyIsApart();
  absl::StatusOr<int64_t> StoredPosition();
  // All pairs as of one revision, which is returned.
  absl::StatusOr<int64_t> CopyAll();
  // Returns OK when the watch has reconnected, because the source may have been restored meanwhile.
  absl::Status Follow(const std::function<bool()>& interrupted);
  absl::Status CopyEvents(const std::vector<Event>& events);
  // Returns kFailedPrecondition if the source at `position_` is not what was copied, and false if that revision cannot
  // be read. Without a digest, it takes the source's.
  absl::StatusOr<bool> CheckSource();
  absl::Status LoadDigest();
  // The stored digest begins with what it is about, because version 0.3 moves the position without it.
  std::string DigestLabel(int64_t position) const;
  std::string digest_key() const { return options_.position_key + ".digest"; }
  // `ops` in as few transactions as they fit in, of `bytes_max` each unless one pair is larger; the last one also notes
  // that everything up to `position` is there.
  absl::Status Commit(std::vector<Op> ops, int64_t position, size_t bytes_max = SIZE_MAX);
  std::string DestinationKey(std::string_view key) const;
  // The source has such a key, too, when it is a copy itself: it speaks of another cluster's revisions.
  bool IsOurs(std::string_view destination_key) const {
    return !options_.position_key.empty() && (destination_key == options_.position_key || destination_key == digest_key());
  }

  Client& source_;
  Client& destination_;
  const MirrorOptions options_;
  const Progress copied_;
  MirrorObjects objects_;
  int64_t position_ = 0;
  std::optional<uint64_t> digest_;  // It is the sum of the digests of the source's pairs at `position_`.
  bool stores_digest_ = false;
};

}  // namespace keel::ctl
