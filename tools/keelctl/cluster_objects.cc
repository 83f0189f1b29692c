#include "tools/keelctl/cluster_objects.h"

#include "base/status_macros.h"
#include "tools/keelctl/config/records_commit.h"
#include "tools/keelctl/keel_calls.h"

namespace keel::ctl {

absl::StatusOr<ClusterObjects::Page> ClusterObjects::Read(const objects::Span& span, int64_t revision, int64_t limit) {
  RangeOptions options{.range_end = span.range_end};
  options.revision = revision;
  options.limit = limit;
  KEEL_ASSIGN_OR_RETURN(const RangeResponse range, client_.kv().Get(span.key, options, call_));
  return Page{ToPairs(range.kvs), range.count, range.header.revision};
}

absl::StatusOr<records::TxnResult> ClusterObjects::Commit(const records::Txn& txn) {
  CallOptions call = call_;
  call.repeat = Repeat::kAlways;
  return CommitRecords(client_.kv(), txn, call);
}

absl::StatusOr<bool> ClusterObjects::HasLease(int64_t id) {
  KEEL_ASSIGN_OR_RETURN(const LeaseTimeToLiveResponse lease, client_.leases().TimeToLive(id));
  return lease.ttl_seconds >= 0;
}

objects::Lister ClusterObjects::lister() {
  return [this](const api::ObjectListRequest& request) { return CallObjectList(client_, request, call_); };
}

objects::Writer ClusterObjects::writer() {
  return [this](const api::ObjectWriteRequest& request) -> absl::StatusOr<bool> {
    KEEL_ASSIGN_OR_RETURN(const api::ObjectWriteResponse response, CallObjectWrite(client_, request, call_));
    return response.succeeded();
  };
}

}  // namespace keel::ctl
