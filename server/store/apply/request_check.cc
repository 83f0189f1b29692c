#include "server/store/apply/request_check.h"

#include <algorithm>
#include <limits>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/errors.h"
#include "base/status_macros.h"
#include "server/store/apply/covered_keys.h"

namespace keel::server {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using OpList = google::protobuf::RepeatedPtrField<RequestOp>;

constexpr int64_t kPutOverheadBytes = 256;
constexpr int64_t kLeaseGrantBytes = 64;

using PutKeys = std::unordered_set<std::string_view>;

// What one list of operations writes, nested transactions included.
struct Writes {
  PutKeys puts;
  CoveredKeys deletes;
};

void MergeKeys(PutKeys&& from, PutKeys* into) {
  if (from.size() > into->size()) std::swap(from, *into);
  into->insert(from.begin(), from.end());
}

// Adds what a nested transaction writes to the writes of the list around it. Its branches exclude each other, so they
// may put the same key.
absl::Status AddNested(Writes then_writes, Writes else_writes, Writes* writes) {
  for (const PutKeys* puts : {&then_writes.puts, &else_writes.puts}) {
    for (std::string_view key : *puts) {
      if (writes->puts.contains(key) || writes->deletes.Covers(key)) return errors::kDuplicateKey();
    }
  }
  for (Writes* branch : {&then_writes, &else_writes}) {
    MergeKeys(std::move(branch->puts), &writes->puts);
    writes->deletes.Merge(std::move(branch->deletes));
  }
  return absl::OkStatus();
}

// The deletes of this level come first, then the nested transactions in order, then the puts of this level. The order
// decides which of two conflicting nested siblings is noticed: a delete in the earlier and a put in the later is, the
// reverse is not.
absl::Status CollectWrites(const OpList& ops, Writes* writes) {
  for (const RequestOp& op : ops) {
    if (!op.has_request_delete_range()) continue;
    // One that has no upper end is never seen to cover a put. Clients may rely on such transactions being accepted.
    const KeySpan span = KeySpan::Of(op.request_delete_range().key(), op.request_delete_range().range_end());
    if (!span.end.behind_all) writes->deletes.Add(span);
  }
  for (const RequestOp& op : ops) {
    if (!op.has_request_txn()) continue;
    Writes then_writes;
    Writes else_writes;
    KEEL_RETURN_IF_ERROR(CollectWrites(op.request_txn().success(), &then_writes));
    KEEL_RETURN_IF_ERROR(CollectWrites(op.request_txn().failure(), &else_writes));
    KEEL_RETURN_IF_ERROR(AddNested(std::move(then_writes), std::move(else_writes), writes));
  }
  for (const RequestOp& op : ops) {
    if (!op.has_request_put()) continue;
    const std::string_view key = op.request_put().key();
    if (writes->deletes.Covers(key) || !writes->puts.insert(key).second) return errors::kDuplicateKey();
  }
  return absl::OkStatus();
}

absl::Status CheckShape(const TxnRequest& txn, size_t ops_max);

absl::Status CheckOp(const RequestOp& op, size_t nested_ops_max) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return CheckRange(op.request_range());
    case RequestOp::kRequestPut:
      return CheckPut(op.request_put());
    case RequestOp::kRequestDeleteRange:
      return CheckDeleteRange(op.request_delete_range());
    case RequestOp::kRequestTxn:
      return CheckShape(op.request_txn(), nested_ops_max);
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return errors::kKeyNotFound();
}

// Everything but duplicate keys.
absl::Status CheckShape(const TxnRequest& txn, size_t ops_max) {
  const auto longest = static_cast<size_t>(std::max({txn.compare_size(), txn.success_size(), txn.failure_size()}));
  if (longest > ops_max) return errors::kTooManyOperations();
  for (const Compare& compare : txn.compare()) {
    if (compare.key().empty()) return errors::kEmptyKey();
  }
  for (const RequestOp& op : txn.success()) KEEL_RETURN_IF_ERROR(CheckOp(op, ops_max - longest));
  for (const RequestOp& op : txn.failure()) KEEL_RETURN_IF_ERROR(CheckOp(op, ops_max - longest));
  return absl::OkStatus();
}

// Spans that may lie over each other.
class Overlap {
 public:
  void Add(const KeySpan& span) {
    if (span.empty()) return;
    begins_.push_back(span.begin);
    ends_.push_back(span.end);
  }

  // Whether some key lies in more than `max` of them.
  bool Exceeds(size_t max) {
    std::sort(begins_.begin(), begins_.end());
    std::sort(ends_.begin(), ends_.end());
    for (size_t i = max; i < begins_.size(); ++i) {
      if (begins_[i] < ends_[i - max]) return true;  // Of the i + 1 that have begun here, at most i - max have ended.
    }
    return false;
  }

 private:
  std::vector<KeyBound> begins_;
  std::vector<KeyBound> ends_;
};

// What a transaction looks at that may be much more than it says: all the keys of an interval, or a large value.
struct Looks {
  Overlap compares;
  Overlap operations;  // Of both branches.
};

void CollectLooks(const TxnRequest& txn, Looks* looks) {
  for (const Compare& compare : txn.compare()) {
    if (compare.range_end().empty() && compare.target() != Compare::VALUE) continue;
    looks->compares.Add(KeySpan::Of(compare.key(), compare.range_end()));
  }
  const auto add = [looks](const auto& request) {
    if (!request.range_end().empty()) looks->operations.Add(KeySpan::Of(request.key(), request.range_end()));
  };
  for (const OpList* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch) {
      if (op.has_request_range()) add(op.request_range());
      if (op.has_request_delete_range()) add(op.request_delete_range());
      if (op.has_request_txn()) CollectLooks(op.request_txn(), looks);
    }
  }
}

// The length of a list is limited, but nested transactions side by side may hold tens of thousands. Together they look
// at no key more often than a transaction without nested ones can, by its compares and by the ranges of its branches.
absl::Status CheckLooks(const TxnRequest& txn, size_t ops_max) {
  Looks looks;
  CollectLooks(txn, &looks);
  if (looks.compares.Exceeds(ops_max) || looks.operations.Exceeds(2 * ops_max)) return errors::kTooManyOperations();
  return absl::OkStatus();
}

int64_t QuotaCost(const OpList& ops) {
  int64_t cost = 0;
  for (const RequestOp& op : ops) {
    if (op.has_request_put()) cost += server::QuotaCost(op.request_put());
    if (op.has_request_txn()) cost += server::QuotaCost(op.request_txn());
  }
  return cost;
}

}  // namespace

absl::Status CheckRange(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) return errors::kEmptyKey();
  if (!etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return errors::kBadSortOption();
  }
  return absl::OkStatus();
}

absl::Status CheckPut(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) return errors::kEmptyKey();
  if (request.ignore_value() && !request.value().empty()) {
    return errors::kValueGiven();
  }
  if (request.ignore_lease() && request.lease() != 0) {
    return errors::kLeaseGiven();
  }
  return absl::OkStatus();
}

absl::Status CheckDeleteRange(const etcdserverpb::DeleteRangeRequest& request) {
  return request.key().empty() ? errors::kEmptyKey() : absl::OkStatus();
}

absl::Status CheckTxn(const TxnRequest& request, size_t ops_max) {
  KEEL_RETURN_IF_ERROR(CheckShape(request, ops_max));
  KEEL_RETURN_IF_ERROR(CheckLooks(request, ops_max));
  for (const OpList* branch : {&request.success(), &request.failure()}) {
    Writes writes;
    KEEL_RETURN_IF_ERROR(CollectWrites(*branch, &writes));
  }
  return absl::OkStatus();
}

absl::Status CheckLeaseGrant(const etcdserverpb::LeaseGrantRequest& request) {
  if (request.ttl() > kLeaseTtlMax) return errors::kTtlTooLarge();
  return absl::OkStatus();
}

absl::Status CheckAlarm(const etcdserverpb::AlarmRequest& request) {
  if (!etcdserverpb::AlarmRequest::AlarmAction_IsValid(request.action())) {
    return errors::kUnknownAlarmAction();
  }
  if (!etcdserverpb::AlarmType_IsValid(request.alarm())) {
    return errors::kUnknownAlarmType();
  }
  return absl::OkStatus();
}

void ChooseLease(int64_t minimum_ttl, Random* random, etcdserverpb::LeaseGrantRequest* request) {
  while (request->id() == 0) request->set_id(static_cast<int64_t>(random->Next() >> 1));
  request->set_ttl(std::max(request->ttl(), minimum_ttl));
}

int64_t QuotaCost(const etcdserverpb::PutRequest& request) {
  return kPutOverheadBytes + static_cast<int64_t>(request.key().size() + request.value().size());
}

int64_t QuotaCost(const TxnRequest& request) {
  return std::max(QuotaCost(request.success()), QuotaCost(request.failure()));
}

int64_t QuotaCost(const etcdserverpb::LeaseGrantRequest& /*request*/) { return kLeaseGrantBytes; }

int64_t QueueCost(std::string_view name, std::string_view value, int64_t lease) {
  constexpr size_t kSlashAndLease = 1 + 16;  // "/" and the lease in hexadecimal.
  return kPutOverheadBytes + static_cast<int64_t>(name.size() + kSlashAndLease + value.size()) +
         (lease == 0 ? kLeaseGrantBytes : 0);
}

int64_t QuotaLimit(int64_t configured_bytes) {
  return configured_bytes > 0 ? configured_bytes : std::numeric_limits<int64_t>::max();
}

bool QuotaExceeded(int64_t in_use_bytes, int64_t cost, int64_t configured_bytes) {
  return cost > 0 && in_use_bytes >= QuotaLimit(configured_bytes) - cost;
}

}  // namespace keel::server
