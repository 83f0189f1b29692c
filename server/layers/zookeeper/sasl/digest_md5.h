#pragma once

#include <memory>
#include "server/layers/zookeeper/sasl/jaas.h"
#include "server/layers/zookeeper/sasl/mechanism.h"

namespace keel::server::zookeeper {

// Returns an exchange of DIGEST-MD5 (RFC 2831). `passwords` outlives it, and `nonce` is unpredictable text without
// quotes.
std::unique_ptr<Mechanism> NewDigestMd5(const Passwords* passwords, std::string nonce);

}  // namespace keel::server::zookeeper
