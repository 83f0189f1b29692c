#pragma once

#include <functional>
#include <memory>
#include <string>

#include "records/release/stored_config.h"
#include "server/frontend/rest/call.h"
#include "server/frontend/rest/json_fields.h"
#include "server/recipes/blocking_store.h"

namespace keel::server::configs {

// A request with a JSON body, on a thread that may wait for the store. Each step is checked, limited and audited as the
// caller's. Owned by one thread.
class BlockingCall {
 public:
  // All arguments outlive the object. `user` is empty without authentication.
  BlockingCall(const rest::Call& call, const std::string& user, const rest::Json& body)
      : call_(call), user_(user), fields_(body, &fields_status_) {}
  BlockingCall(const BlockingCall&) = delete;
  BlockingCall& operator=(const BlockingCall&) = delete;

  const rest::JsonFields& fields() const { return fields_; }
  const absl::Status& fields_status() const { return fields_status_; }  // The first error of reading fields().
  // Returns the user or, without authentication, the address.
  std::string Author() const;
  // Returns the TTL that the store gives a lease for which `ttl` is asked.
  int64_t GrantedTtl(int64_t ttl) const;

  release::Commit commit() { return std::bind_front(&BlockingCall::Commit, this); }
  // Runs `look` in a linearizable read, perhaps more than once. It must check the rights to what it reveals.
  absl::Status Look(const std::function<absl::Status(rest::Reading&)>& look);

  template <typename Request, typename Response>
  absl::Status Execute(const Request& request, Response* response) {
    return store_.Execute(request, response);
  }

  // The reply memory of the largest read, which stands for the response until that is sent.
  const std::shared_ptr<ReplyShare>& largest_share() const { return store_.largest_share(); }

 private:
  absl::StatusOr<records::TxnResult> Commit(const records::Txn& txn);

  const rest::Call& call_;
  const std::string& user_;
  absl::Status fields_status_;
  const rest::JsonFields fields_;
  BlockingStore store_{&call_.backend.store, call_.caller};
};

// Fills `answer`, which begins as an empty object.
using Route = absl::Status (*)(BlockingCall& call, rest::Json& answer);

}  // namespace keel::server::configs
