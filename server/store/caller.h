#pragma once

// What a handler knows of the call it serves, whatever transport it came by.

#include <atomic>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "proto/keel_auth.pb.h"
#include "server/transport/net/client_origin.h"

namespace keel::server {

struct RequestTimeline;

// An RPC's name as metrics and the audit log know it; string literals.
struct RpcName {
  const char* service;       // "etcdserverpb.KV"
  const char* method;        // "Put"
  bool hides_codes = false;  // Errors from below keep their text, and come as kUnknown.
};

struct Call {
  // When the caller gives up, by Member::clock; InfiniteFuture: never. Bounds only what may wait for ever.
  absl::Time client_deadline = absl::InfiniteFuture();
  // The sooner of it and the server's own request timeout, counted from the start of the call.
  absl::Time deadline = absl::InfiniteFuture();

  bool requires_leader = false;    // Metadata "hasleader: true".
  bool sends_tails = false;        // See ServerCall.
  std::string client_api_version;  // Metadata "client-api-version"; empty: not said.

  std::shared_ptr<const auth::Identity> identity;  // Null: nobody has said who calls.
  const ClientOrigin* origin = nullptr;            // Valid until the call ends; null: not known.
  // For the slow log and traces. May be written only by whoever holds the call's Done; null: stages are not recorded.
  RequestTimeline* timeline = nullptr;

  // Turns true when the caller has gone; null: nobody will tell. Long work looks at it between steps.
  std::shared_ptr<const std::atomic<bool>> cancelled;

  const auth::Identity& caller() const { return identity != nullptr ? *identity : auth::Identity::default_instance(); }
  bool is_cancelled() const { return cancelled != nullptr && cancelled->load(std::memory_order_acquire); }
};

// Ends a call: exactly once, on any thread, possibly before the handler returns. Must not block. With OK the response
// has been filled in; the request and the response of a call live until then.
using Done = absl::AnyInvocable<void(absl::Status)>;

}  // namespace keel::server
