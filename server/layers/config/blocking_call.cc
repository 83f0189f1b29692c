#include "server/layers/config/blocking_call.h"

#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "server/frontend/etcd/etcd_errors.h"

namespace keel::server::configs {
namespace {

// The rules keep several copies of what they read, outside the member's budget for replies.
constexpr size_t kConfigReadBytesMax = 16U << 20U;

void ToRequest(const Txn& txn, pb::TxnRequest* request) {
  KEEL_CHECK(txn.else_ops().empty());
  for (const keel::Compare& compare : txn.compares()) {
    pb::Compare& made = *request->add_compare();
    made.set_key(compare.key);
    made.set_range_end(compare.range_end);
    // Both enumerations list their values in the protocol's order.
    made.set_result(static_cast<pb::Compare::CompareResult>(compare.relation));
    made.set_target(static_cast<pb::Compare::CompareTarget>(compare.target));
    KEEL_CHECK(made.target() == pb::Compare::VERSION || made.target() == pb::Compare::MOD);
    made.target() == pb::Compare::VERSION ? made.set_version(compare.number) : made.set_mod_revision(compare.number);
  }
  const auto set_keys = [](const auto& op, auto* made) {
    made->set_key(op.key);
    if (op.options.prefix) made->set_range_end(PrefixEnd(op.key));
  };
  for (const Op& op : txn.then_ops()) {
    pb::RequestOp& made = *request->add_success();
    if (const GetOp* const get = op.get()) {
      set_keys(*get, made.mutable_request_range());
      made.mutable_request_range()->set_revision(get->options.revision);
    } else if (const PutOp* const put = op.put()) {
      made.mutable_request_put()->set_key(put->key);
      made.mutable_request_put()->set_value(put->value);
      made.mutable_request_put()->set_lease(put->options.lease);
    } else if (const DeleteOp* const del = op.del()) {
      set_keys(*del, made.mutable_request_delete_range());
    } else {
      ToRequest(*op.txn(), made.mutable_request_txn());
    }
  }
}

}  // namespace

std::string BlockingCall::Author() const {
  return user_.empty() ? "console@" + call_.origin.address.substr(0, call_.origin.address.rfind(':')) : user_;
}

int64_t BlockingCall::GrantedTtl(int64_t ttl) const {
  pb::LeaseGrantRequest grant;
  grant.set_ttl(ttl);
  call_.backend.store.CompleteGrant(&grant);
  return grant.ttl();
}

absl::Status BlockingCall::Await(const std::function<void(Done)>& start) {
  absl::Status result;
  Notification ended;
  start([&](const absl::Status& status) {
    result = status;
    ended.Notify();
  });
  ended.Wait();
  return InEtcdWords(result);
}

absl::Status BlockingCall::Look(const std::function<absl::Status(rest::Reading&)>& look) {
  Store& store = call_.backend.store;
  const auto work = [&](const Caller& checked, Done end) {
    const auto attempt = [this, &store, &look, checked](const storage::ReadView& view,
                                                        const std::shared_ptr<ReplyShare>& share) {
      rest::Reading reading(&store, call_.backend.own_prefix, &checked, &view, share.get());
      KEEL_RETURN_IF_ERROR(look(reading));
      return reading.status();
    };
    store.View(checked, Consistency::kLinearizable, attempt, std::move(end));
  };
  return Await([&](Done done) {
    store.Guard(call_.caller, {.needs = rest::NeedsToList({}), .uses_live_data = true}, work, std::move(done));
  });
}

absl::StatusOr<TxnResponse> BlockingCall::Commit(const Txn& txn) {
  pb::TxnRequest request;
  ToRequest(txn, &request);
  TxnReply reply;
  KEEL_RETURN_IF_ERROR(Execute(request, &reply));
  const size_t bytes = reply.response.ByteSizeLong();
  if (bytes > kConfigReadBytesMax)
    return absl::ResourceExhaustedError("the configuration exceeds 16 MiB; use keelctl for it");
  if (bytes > largest_bytes_) {
    largest_bytes_ = bytes;
    largest_share_ = reply.share;
  }
  TxnResponse response;
  response.header.revision = reply.response.header().revision();
  response.succeeded = reply.response.succeeded();
  for (const pb::ResponseOp& op : reply.response.responses()) {
    RangeResponse range;
    for (const auto& kv : op.response_range().kvs())
      range.kvs.push_back({kv.key(), kv.value(), kv.create_revision(), kv.mod_revision(), kv.version(), kv.lease()});
    response.responses.push_back({std::move(range)});
  }
  return response;
}

}  // namespace keel::server::configs
