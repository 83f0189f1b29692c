#pragma once

#include <string>

#include "base/status_macros.h"
#include "keel/client.h"
#include "tests/support/members.h"

namespace keel {

// The probe succeeds when the member answers a linearizable read without TLS, which proves that there is a leader. The
// function is inline so that only its callers link the client library.
inline MemberProbe ReadProbe() {
  return [](const std::string& endpoint) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const auto client, Client::Create({.endpoints = {endpoint}}));
    return client->kv().Get("ready", {}, {.timeout = absl::Seconds(2), .wait_for_ready = true}).status();
  };
}

}  // namespace keel
