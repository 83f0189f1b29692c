#pragma once

// The choke point. The wrappers that register a method (rpc_call.h, stream_handler.h) pass every parsed request through
// a guard before its handler sees it, whatever transport it came by.

#include <cstdint>
#include <memory>
#include <optional>

#include "server/store/guard/namespace_rates.h"
#include "server/store/rights/authorize.h"
#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {

// Of one request. Thread-compatible.
class RequestGuard {
 public:
  // `base`, `headers` and the request of `needs` outlive it.
  RequestGuard(const ApiBase* base, RpcName name, const RpcHeaders* headers, Needs needs)
      : base_(*base), name_(name), headers_(*headers), needs_(std::move(needs)) {}

  // Calls done(status) once: at once when this member's state allows the request. Before a refusal the member catches
  // up with the leader, since the login or the grant may have been made through another member a moment ago. A
  // request that is allowed but over a rate limit of a namespace is refused after a delay.
  template <typename Then>
  void Check(const Call& call, size_t request_bytes, Then done) {
    request_bytes_ = request_bytes;
    absl::Status status = Decide();
    if (!status.ok()) return ConfirmRefusal(call, std::move(status), std::move(done));
    std::optional<NamespaceRates::Refusal> refusal = TakeToken();
    if (!refusal.has_value()) return done(std::move(status));
    RefuseLater(call.client_deadline, *std::move(refusal), std::move(done));
  }

  // Before the answer to a read leaves: the rights may have changed while the read waited.
  absl::Status CheckAgain();
  // The answer names `key`, which the request did not. `key` outlives the guard.
  void Reveals(std::string_view key);

  void Audit(const absl::Status& outcome, int64_t revision = 0) const;

  // Null: nobody has said who calls.
  const std::shared_ptr<const auth::Identity>& identity() const { return identity_; }
  const Needs& needs() const { return needs_; }

 private:
  absl::Status Decide();
  void ConfirmRefusal(const Call& call, absl::Status refusal, Done done);
  std::optional<NamespaceRates::Refusal> TakeToken();
  void RefuseLater(absl::Time client_deadline, NamespaceRates::Refusal refusal, Done done) const;
  // In the form that the service has for errors.
  absl::Status Phrase(absl::Status status) const;

  const ApiBase& base_;
  const RpcName name_;
  const RpcHeaders& headers_;
  Needs needs_;
  size_t request_bytes_ = 0;
  std::shared_ptr<const storage::AuthBook> book_;  // Of the last decision; null: none was needed.
  std::shared_ptr<const auth::Identity> identity_;
  std::shared_ptr<void> write_in_flight_;  // See HistoryShares.
};

// Returns whose share a call with these headers uses (ClientShares).
std::string HolderOfCall(const ApiBase& base, const RpcHeaders& headers);

// Whether the client of a stream, known as `identity` (null: not yet), has these rights now.
absl::Status AuthorizeRunning(const ApiBase& base, const RpcHeaders& headers, const auth::Identity* identity,
                              const Needs& needs);

}  // namespace keel::server
