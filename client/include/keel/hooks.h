#pragma once

// Hooks connect a Client to the application's logs, metrics and traces.
//
//   keel::Hooks hooks;
//   hooks.log = [](absl::LogSeverity level, std::string_view text) { std::cerr << level << " " << text << "\n"; };
//   hooks.on_call = [](const keel::CallReport& call) { std::cerr << call.method << ": " << call.duration << "\n"; };
//   auto observed = keel::Client::Create({.endpoints = {"10.0.0.1:2379"}, .hooks = hooks});
//   if (!observed.ok()) return observed.status();
//   return (*observed)->kv().Put("greeting", "hello").status();

#include <functional>
#include <string>
#include <string_view>

#include "absl/base/log_severity.h"
#include "absl/status/status.h"
#include "absl/time/time.h"

namespace keel {

// Describes one finished call, over all its attempts. The views are valid only while the hook runs.
struct CallReport {
  std::string_view method = {};    // The RPC, such as "etcdserverpb.KV/Put".
  std::string_view endpoint = {};  // The endpoint of the last attempt. It is empty if there was no attempt.
  absl::Status status = {};        // The outcome of the RPC.
  absl::Duration duration = {};    // The time from start to end, including the pauses between attempts.
  int attempts = 0;                // The number of attempts. It is 0 if the client itself refused the call.
};

// The trace context of one call. A header is not sent if it is empty, exceeds 512 bytes or is not printable ASCII.
struct CallSpan {
  std::string traceparent = {};                             // The W3C header that names the span.
  std::string tracestate = {};                              // The W3C header with vendors' data.
  std::function<void(const CallReport&)> on_end = nullptr;  // Runs once when the call ends, to end the span.
};

// Each hook is optional. Hooks run on any thread, also concurrently and under the library's locks. They must be quick,
// and must neither throw nor call the library. None runs after the Client has been destroyed.
//
// `on_call` and `start_span` see every call, including logins and the calls of recipes. They do not see the long-lived
// streams of watches and session renewals.
struct Hooks {
  // Receives retries, broken watch streams, and changes of a session's state.
  std::function<void(absl::LogSeverity severity, std::string_view text)> log = nullptr;
  // Runs once for each call, before the caller gets the result.
  std::function<void(const CallReport& call)> on_call = nullptr;
  // Runs on the thread that starts a call, so it can read a thread-local context. `parent` is CallOptions::traceparent,
  // which is sent if the result has no `traceparent`.
  std::function<CallSpan(std::string_view method, std::string_view parent)> start_span = nullptr;
};

}  // namespace keel
