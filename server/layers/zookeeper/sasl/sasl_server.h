#pragma once

#include <memory>
#include "server/layers/zookeeper/sasl/jaas.h"
#include "server/layers/zookeeper/sasl/mechanism.h"
#include "server/layers/zookeeper/sasl/principal_names.h"

namespace keel::server::zookeeper {

// The passwords, keys and naming rules by which clients log in with SASL. Immutable.
class SaslServer {
 public:
  struct Options {
    std::string jaas_file;
    std::string jaas_section = "Server";
    std::string keytab;  // It takes the place of the one in the JAAS file.
    PrincipalNames::Options names;
  };

  // Reads and checks the files. Returns null if the options name none. An error names the flag.
  static absl::StatusOr<std::shared_ptr<const SaslServer>> Load(const Options& options);

  // Returns the exchange that a client's first token asks for, which must not outlive this object. `nonce` is as for
  // NewDigestMd5().
  absl::StatusOr<std::unique_ptr<Mechanism>> Begin(std::string_view token, std::string nonce) const;
  const PrincipalNames& names() const { return names_; }

 private:
  JaasSection logins_;
  PrincipalNames names_;
};

}  // namespace keel::server::zookeeper
