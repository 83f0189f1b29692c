#pragma once

// Locks record who holds them and who waits.
//
//   #include <keel/mutex.h>
//
//   keel::Mutex mutex(client, session, "locks/backup", {.note = "nightly backup"});
//   if (auto s = mutex.Lock(absl::Now() + absl::Seconds(30)); !s.ok()) return s;
//   auto queue = keel::ReadLockQueue(client, "locks/backup");
//   if (!queue.ok()) return queue.status();
//   for (const keel::LockEntry& entry : *queue) {
//     if (entry.holds && entry.who) std::cout << entry.who->host << ": " << entry.who->note << "\n";
//   }
//   return mutex.Unlock();

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "keel/options.h"
#include "keel/types.h"

namespace keel {

class Client;

// Decides what a Mutex, an RwMutex or a Semaphore writes into the value of its key.
struct LockOptions {
  static constexpr size_t kNoteBytesMax = 1024;  // A longer note is truncated.

  std::string note = {};   // Tells others what the lock is taken for. Invalid UTF-8 is replaced.
  bool anonymous = false;  // Leaves the value empty, as etcd's clients do.
};

// What a process has recorded about itself. Nothing verifies it, so it must not decide access.
struct LockHolder {
  std::string host = {};     // The host name.
  int64_t pid = 0;           // The process id.
  std::string program = {};  // The program's name, without its arguments.
  std::string user = {};     // The operating system's user, or the user id if it has no name.
  std::string note = {};     // See LockOptions.
};

// One holder of a lock, or one waiter.
struct LockEntry {
  KeyValue kv = {};                              // A holder's create_revision is its fencing token.
  bool holds = false;                            // It is false for a waiter.
  std::optional<LockHolder> who = std::nullopt;  // It is unset for anonymous locks and for other clients.
};

// Parses the value of a lock's key. Returns nullopt if the value is not a holder's record.
std::optional<LockHolder> ParseLockHolder(std::string_view value);

// Returns the holders of a Mutex, RwMutex or Semaphore, and then its waiters in order of arrival. The result is empty
// if the lock is free. Unrelated keys below name + "/" are included where they block the lock. Errors are as Kv::Get.
absl::StatusOr<std::vector<LockEntry>> ReadLockQueue(Client& client, std::string_view name,
                                                     const CallOptions& call = {});

}  // namespace keel
