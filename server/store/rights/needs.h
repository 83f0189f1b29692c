#pragma once

// The rights that a request needs, as a pure function of the request. Here: requests that travel through the log. All
// others: server/store/rights/access_rules.h.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "proto/command.pb.h"

namespace keel::server {

enum class Access { kRead, kWrite };

// Holds views into its request.
struct Needs {
  enum class Who {
    kAnybody,
    kAnyUser,
    kKeyUser,     // Any user, but not with a JWT from before the last change of users and roles.
    kNamedUser,   // `user`, or root.
    kRoleHolder,  // A holder of `role`, or root.
    kRoot,
  };
  enum class Kind {
    kRead,    // Checked again before the answer leaves; audited on request.
    kChange,  // Checked again where it is executed; always audited.
    kExport,  // A read that is always audited.
  };
  struct Keys {
    Access access;
    std::string_view key;
    std::string_view range_end = {};
  };
  // Every key that is attached to a lease.
  struct Lease {
    Access access;
    int64_t id;
  };

  // A view of `text` that is valid as long as these needs are.
  std::string_view Keep(std::string text) { return *kept.emplace_back(std::make_shared<std::string>(std::move(text))); }

  Who who = Who::kRoot;
  Kind kind = Kind::kChange;
  absl::InlinedVector<Keys, 2> keys = {};
  absl::InlinedVector<Lease, 1> leases = {};
  bool reads_all_leases = false;
  bool stores = false;         // The request may put a key, as opposed to only deleting.
  bool creates_watch = false;  // Of `keys`: namespaces count it as a watch, not as a request.
  std::string_view user = {};  // Whom the request is about.
  std::string_view role = {};
  std::vector<std::shared_ptr<const std::string>> kept = {};
};

// The first key that does not begin with `prefix`; "\0", everything, when there is none.
std::string PrefixEnd(std::string_view prefix);

Needs NeedsOf(const etcdserverpb::RangeRequest& request);
Needs NeedsOf(const etcdserverpb::PutRequest& request);
Needs NeedsOf(const etcdserverpb::DeleteRangeRequest& request);
// Every compare, and every operation of both branches at any depth.
Needs NeedsOf(const etcdserverpb::TxnRequest& request);
Needs NeedsOf(const etcdserverpb::CompactionRequest& request);
Needs NeedsOf(const etcdserverpb::LeaseGrantRequest& request);
Needs NeedsOf(const etcdserverpb::LeaseRevokeRequest& request);
Needs NeedsOf(const etcdserverpb::AlarmRequest& request);
Needs NeedsOf(const command::Command& command);

}  // namespace keel::server
