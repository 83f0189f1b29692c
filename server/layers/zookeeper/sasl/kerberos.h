#pragma once

#include <memory>
#include "server/layers/zookeeper/sasl/mechanism.h"

namespace keel::server::zookeeper {

// Returns an exchange of GSSAPI (RFC 4752) that accepts a ticket for any key of the keytab. It reads the file anew, and
// never calls the KDC.
std::unique_ptr<Mechanism> NewKerberos(std::string keytab);

// Returns an error unless the file holds a key.
absl::Status CheckKeytab(const std::string& keytab);

// Returns the default realm of this machine's krb5.conf, or an empty string.
std::string DefaultRealm();

}  // namespace keel::server::zookeeper
