#include "server/layers/config/blocking_call.h"

#include <utility>

#include "base/status_macros.h"
#include "server/frontend/etcd/etcd_errors.h"

namespace keel::server::configs {

std::string BlockingCall::Author() const {
  return user_.empty() ? "console@" + call_.origin.address.substr(0, call_.origin.address.rfind(':')) : user_;
}

int64_t BlockingCall::GrantedTtl(int64_t ttl) const {
  pb::LeaseGrantRequest grant;
  grant.set_ttl(ttl);
  call_.backend.store.CompleteGrant(&grant);
  return grant.ttl();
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
  return BlockingStore::Await([&](Done done) {
    store.Guard(call_.caller, {.needs = rest::NeedsToList({}), .uses_live_data = true}, work, std::move(done));
  });
}

absl::StatusOr<records::TxnResult> BlockingCall::Commit(const records::Txn& txn) {
  absl::StatusOr<records::TxnResult> result = store_.Commit(txn);
  if (!result.ok()) return InEtcdWords(result.status());
  return result;
}

}  // namespace keel::server::configs
