#pragma once

#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "proto/etcdserver_kv.pb.h"
#include "proto/etcdserver_lease.pb.h"
#include "proto/etcdserver_maintenance.pb.h"
#include "server/cluster/apply_timing.h"

namespace keel::server {

// What a request of a command family has done.
struct FamilyOutcome {
  static constexpr size_t kKeysMax = 1024;

  std::string reply;
  std::vector<std::string> keys = {};  // The first kKeysMax keys that it has put or deleted.
  int64_t written_bytes = 0;
  bool is_unfinished = false;
};

// What applying one command came to, for the call that waits for it. The same on every member. Response headers carry
// only what the contract says an apply sets (the revision); the api adds the rest.
struct ApplyResult {
  // Exact v3 code and text. Not OK: nothing changed, `response` is empty. Except that a write which takes this member
  // over its quota, or whose answer is too large, is carried out; over the quota a transaction has its response, too.
  absl::Status status;
  int64_t revision = 0;  // Keyspace revision after the command.
  std::variant<std::monostate, etcdserverpb::PutResponse, etcdserverpb::DeleteRangeResponse, etcdserverpb::TxnResponse,
               etcdserverpb::CompactionResponse, etcdserverpb::LeaseGrantResponse, etcdserverpb::LeaseRevokeResponse,
               etcdserverpb::AlarmResponse, FamilyOutcome>
      response;
  ApplyTiming timing = {};  // Unlike the fields above, local to this member.
};

}  // namespace keel::server
