#pragma once

#include <cstdint>
#include <string>
#include "absl/time/time.h"
#include "server/layers/zookeeper/sasl/sasl_server.h"

namespace keel::server::zookeeper {

// What the operator decides about the port.
struct Options {
  std::string user;          // The user whose rights all clients have while authentication is on.
  std::string super_digest;  // A login with this digest passes every ACL. Empty if there is none.
  absl::Duration session_timeout_min = absl::Seconds(4);
  absl::Duration session_timeout_max = absl::Seconds(40);
  uint32_t frame_bytes_max = (1 << 20) - 1;
  uint64_t memory_bytes_max = 1 << 30;  // This limits the buffers and watches of all connections.
  uint32_t ephemerals_max = 20'000;     // This limits the nodes of one session.
  bool lists_sessions = false;          // The words `cons` and `dump` are answered.
  std::string digest_algorithm = "SHA1";
  std::shared_ptr<const SaslServer> sasl;    // It is null if SASL is off.
  std::vector<std::string> super_users;      // SASL logins with these ids pass every ACL.
  std::string super_certificate;             // So does a certificate with this subject.
  std::vector<std::string> required_logins;  // A connection needs a login of one of these schemes, if there are any.
  bool allows_failed_sasl = false;
  bool skips_acls = false;
};

}  // namespace keel::server::zookeeper
