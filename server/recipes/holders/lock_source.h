#pragma once

// What a data model tells about its locks, so that they can be listed and broken (docs/locks.md).

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include "absl/functional/function_ref.h"
#include "proto/keel_locks.pb.h"
#include "server/store/rights/needs.h"
#include "storage/state/read_view.h"

namespace keel::server {

// The keyspace at one revision, and the rights of the caller who looks at it.
struct LockReading {
  const storage::KeyspaceReader& keys;
  std::function<bool(const Needs&)> allows;
};

struct FoundPlace {
  // The directory adds the address, the ages and the facts of the lease. A source sets `breaking` only to say that the
  // session has run out already.
  api::LockPlace shown;
  std::string stored_key;  // It exists for as long as the place does.
  std::string owner;       // As in command::LeaseBar.
  // A holder has waited until the older keys below this prefix were gone. It is empty if holders do not queue.
  std::string rivals;
  bool (*is_rival)(std::string_view key) = [](std::string_view) { return true; };
};

// Counts all places of a lock, and keeps the first.
struct FoundLock {
  // The places may come in any order. Among holders and among waiters, a lower rank comes first.
  void Add(std::string_view stored_key, const storage::KeyFacts& facts, bool holds, int64_t rank) {
    ++(holds ? holders : waiters);
    const std::tuple position(!holds, rank, holders + waiters);
    if (places.size() == places_max && position > places.rbegin()->first) return;
    FoundPlace& place = places[position];
    place.stored_key = stored_key;
    place.shown.set_holds(holds);
    place.shown.set_created(facts.create.value());
    place.shown.set_lease(facts.lease.value());
    if (places.size() > places_max) places.erase(std::prev(places.end()));
  }

  size_t places_max = 1;
  std::string kind = {};
  bool has_queue = true;
  int64_t holders = 0;
  int64_t waiters = 0;
  std::map<std::tuple<bool, int64_t, int64_t>, FoundPlace> places = {};
};

// The most bytes of a value that a place shows.
inline constexpr size_t kLockNoteBytesMax = 1024;

// Its methods run on reader threads, and reveal only what `reading` allows.
class LockSource {
 public:
  using VisitName = absl::FunctionRef<void(std::string_view)>;

  virtual ~LockSource() = default;
  virtual std::string protocol() const = 0;
  // Visits the name of each lock at least once.
  virtual absl::Status ForEachName(const LockReading& reading, VisitName visit) const = 0;
  // Adds no place if there is no such lock.
  virtual absl::Status Find(const LockReading& reading, const std::string& name, FoundLock* lock) const = 0;
  // Visits each key that the session of `place` loses when it ends, named as in api::LockPlace. A key that the caller
  // may not read has the empty name.
  virtual absl::Status ForEachKeyOfSession(const LockReading& reading, const FoundPlace& place,
                                           VisitName visit) const = 0;
};

}  // namespace keel::server
