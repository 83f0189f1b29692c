#pragma once

// The rights that a request needs, as a pure function of the request. This file covers the requests that go through the
// log, and access_rules.h all others.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "proto/command.pb.h"

namespace keel::server {

enum class Access { kRead, kWrite };

// The rights that one request needs. Holds views into the request.
struct Needs {
  enum class Who {
    kAnybody,
    kAnyUser,
    kKeyUser,     // Any user. A JWT is refused if users or roles have changed since it was issued.
    kNamedUser,   // `user`, or root.
    kRoleHolder,  // A holder of `role`, or root.
    kRoot,
  };
  enum class Kind {
    kRead,    // Rights are checked again before the response. It is audited if read auditing is on.
    kChange,  // Rights are checked again when the change is executed. It is always audited.
    kExport,  // A read that is always audited.
  };
  struct Keys {
    Access access;
    std::string_view key;
    std::string_view range_end = {};
    bool is_fence = false;  // A condition asks that the key exists, as a lock's holder does for its own.
  };
  // Requires `access` to every key that is attached to the lease.
  struct Lease {
    Access access;
    int64_t id;
  };

  // Stores `text` and returns a view that is valid as long as this object.
  std::string_view Keep(std::string text) { return *kept.emplace_back(std::make_shared<std::string>(std::move(text))); }

  // Adds the keys of `other`. The request becomes a change if `other` is one.
  void Add(const Needs& other);

  Who who = Who::kRoot;
  Kind kind = Kind::kChange;
  absl::InlinedVector<Keys, 2> keys = {};
  absl::InlinedVector<Lease, 1> leases = {};
  bool reads_all_leases = false;
  bool stores = false;         // The request may put a key, as opposed to only deleting.
  bool creates_watch = false;  // The request watches `keys`, so namespaces count it against their rate of watches.
  // The work checks the right to each key that it uses, so `keys` count only for rates and the audit log.
  bool is_checked_later = false;
  bool takes_lock = false;     // The request may make its caller the holder of a lock.
  std::string_view user = {};  // The user that the request is about.
  std::string_view role = {};
  std::vector<std::shared_ptr<const std::string>> kept = {};
};

// Returns the range end that covers all keys with `prefix`, or "\0" if that range is unbounded.
std::string PrefixEnd(std::string_view prefix);

// Returns the needs of a request that reads or writes one key, or all keys with a prefix.
Needs NeedsOfKey(Access access, std::string key);
Needs NeedsOfPrefix(Access access, const std::string& prefix);

Needs NeedsOf(const etcdserverpb::RangeRequest& request);
Needs NeedsOf(const etcdserverpb::PutRequest& request);
Needs NeedsOf(const etcdserverpb::DeleteRangeRequest& request);
// A transaction needs the rights of every compare, and of every operation in both branches at any depth.
Needs NeedsOf(const etcdserverpb::TxnRequest& request);
Needs NeedsOf(const etcdserverpb::CompactionRequest& request);
Needs NeedsOf(const etcdserverpb::LeaseGrantRequest& request);
Needs NeedsOf(const etcdserverpb::LeaseRevokeRequest& request);
Needs NeedsOf(const etcdserverpb::AlarmRequest& request);
Needs NeedsOf(const command::Command& command);

}  // namespace keel::server
