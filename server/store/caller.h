#pragma once

// What the store knows of a call, whatever protocol it came by.

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "proto/keel_auth.pb.h"
#include "server/transport/net/client_origin.h"

namespace keel::server {

struct RequestTimeline;

// An RPC's name as metrics and the audit log know it; string literals.
struct RpcName {
  const char* service = "";  // "etcdserverpb.KV"
  const char* method = "";   // "Put"
  bool hides_codes = false;  // Errors from below keep their text, and come as kUnknown.
};

// Tells the work on a request that its caller has gone. Thread-safe.
class Cancellation {
 public:
  bool is_cancelled() const { return is_cancelled_.load(std::memory_order_acquire); }

  void Cancel() {
    std::unique_lock<std::mutex> lock(mu_);
    is_cancelled_ = true;
    absl::AnyInvocable<void()> listener = std::exchange(listener_, nullptr);
    lock.unlock();
    if (listener) listener();
  }

  // Sets the one listener, which is called at once if the caller has gone already.
  void OnCancel(absl::AnyInvocable<void()> listener) {
    std::unique_lock<std::mutex> lock(mu_);
    listener_ = std::move(listener);
    lock.unlock();
    if (is_cancelled()) Cancel();
  }

 private:
  std::atomic<bool> is_cancelled_ = false;
  std::mutex mu_;
  absl::AnyInvocable<void()> listener_;
};

// What the views and pointers refer to stays valid until the call ends.
struct Caller {
  // Stands for the member's own work, which is neither checked nor audited. Never use it for a client's request.
  static Caller Internal() { return {.is_internal = true}; }

  RpcName name = {};
  std::string_view token = {};           // Empty: the caller has sent none.
  const ClientOrigin* origin = nullptr;  // Null: not known.
  size_t request_bytes = 0;
  // A protocol without credentials sets this to the user that the operator has assigned to its port, or to "" for none.
  // Store::Guard() then admits or refuses a read before it returns, so that such callers cannot fill a queue.
  const std::string* port_user = nullptr;

  // When the caller gives up, by Store::clock(); InfiniteFuture: never. Bounds only what may wait for ever.
  absl::Time client_deadline = absl::InfiniteFuture();
  // The store sets this to the sooner of `client_deadline` and the end of its own request timeout.
  absl::Time deadline = absl::InfiniteFuture();

  bool requires_leader = false;  // Metadata "hasleader: true".
  bool sends_tails = false;      // See ServerCall.
  bool waits = false;            // The request may last as long as its caller likes, and counts as a waiter.
  bool is_internal = false;
  // The call reads a few keys to find the lease that it renews. Those reads pass every rate, and wait for no others.
  bool is_renewal = false;
  std::string_view client_api_version = {};  // Metadata "client-api-version"; empty: not said.

  // The store derives this from the token or the certificate. Null: nobody has said who calls.
  std::shared_ptr<const auth::Identity> identity = nullptr;
  // For the slow log and traces. May be written only by whoever holds the call's Done; null: stages are not recorded.
  RequestTimeline* timeline = nullptr;
  // Null: nobody will tell. Long work looks at it between steps.
  std::shared_ptr<Cancellation> cancellation = nullptr;
  // The transport sets this when the client leaves, also for short calls. A request that is held back looks at it.
  const std::atomic<bool>* has_left = nullptr;
  bool waits_for_grace = true;  // Otherwise a lock is refused at once while the --lock-grace runs.

  const auth::Identity& who() const { return identity != nullptr ? *identity : auth::Identity::default_instance(); }
  bool is_cancelled() const { return cancellation != nullptr && cancellation->is_cancelled(); }
};

// Ends a call: exactly once, on any thread, possibly before the handler returns. Must not block. With OK the response
// has been filled in; the request and the response of a call live until then.
using Done = absl::AnyInvocable<void(absl::Status)>;

}  // namespace keel::server
