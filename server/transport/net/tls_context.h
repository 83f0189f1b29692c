#pragma once

// How one port, or who calls others, speaks TLS: with which certificate, whom it trusts, and what it negotiates.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

using SSL = struct ssl_st;
using SSL_CTX = struct ssl_ctx_st;
using X509 = struct x509_st;

namespace keel {
class TrustStore;
}

namespace keel::server {

enum class TlsVersion { kDefault, k12, k13 };
enum class TlsRole { kServer, kClient };

// Which certificates a peer port refuses because they belong to clients of the store.
enum class RefusedClients {
  kNone,
  kMarked,  // `keelctl cert client` has made them.
  kLikely,  // These also include certificates that name no host and cannot serve.
};

struct TlsOptions {
  TlsRole role = TlsRole::kServer;
  // Files in PEM format.
  std::string cert_file;  // With the chain behind it, if there is one. A client may do without.
  std::string key_file;
  // Who signs the certificates of the other side. A server demands one of them as soon as it is set; to a client that
  // has none the system's authorities are good.
  std::string trusted_ca_file;
  std::string crl_file;  // Which of those are revoked; PEM, several one behind the other, or one as DER.

  bool client_cert_auth = false;  // Demands a certificate; without trusted_ca_file, of one of the system's authorities.
  bool accepts_any_server = false;  // A client's: certificates that nobody has signed are good, too.
  // The certificate of the other side has to be for one of these names or addresses, or to have one of these common
  // names. Empty: it does not matter.
  std::vector<std::string> allowed_hostnames;
  std::vector<std::string> allowed_common_names;

  RefusedClients refused_clients = RefusedClients::kNone;
  bool keeps_connections =
      false;  // A connection outlives the expiry and the revocation of the other side's certificate.

  TlsVersion min_version = TlsVersion::k12;
  TlsVersion max_version = TlsVersion::kDefault;
  std::vector<std::string> cipher_suites;  // By their IANA names; those of TLS 1.2. Empty: a good choice.

  bool asks_for_certificate() const {
    return role == TlsRole::kClient ? !accepts_any_server : client_cert_auth || !trusted_ca_file.empty();
  }
};

class CurrentRevocations;
class VerifiedChains;

// Immutable; sessions keep the one they began with. Thread-safe.
class TlsContext {
 public:
  // Reads the files. The error names the one that is at fault.
  // The new revocations also apply to the connections of `previous`.
  static absl::StatusOr<std::shared_ptr<const TlsContext>> Create(const TlsOptions& options,
                                                                  const TlsContext* previous = nullptr);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  SSL_CTX* ssl_context() const { return context_; }
  // Until when the own certificate is valid, or the first one of the chain behind it that ends sooner.
  absl::Time expires() const { return expires_; }
  // Differs when the files have.
  uint64_t fingerprint() const { return fingerprint_; }

  // REQUIRES: asks_for_certificate().
  const TrustStore& trust() const { return *trust_; }
  const CurrentRevocations& revocations() const { return *revocations_; }
  bool keeps_connections() const { return options_.keeps_connections; }
  TlsRole role() const { return options_.role; }
  bool asks_for_certificate() const { return options_.asks_for_certificate(); }
  // Whether the other side is refused although a trusted authority has signed its certificate. `depth` is 0 for its own
  // certificate, and greater for those of the authorities.
  //   kPermissionDenied  revoked
  //   kNotFound          for none of the allowed names, or with none of the allowed common names, or a client's at a
  //   peer port
  absl::Status CheckPeer(X509* certificate, int depth) const;

 private:
  explicit TlsContext(const TlsOptions& options);
  absl::Status Load();
  absl::StatusOr<std::string> ReadFile(const std::string& path);
  absl::Status LoadCertificate();
  absl::Status LoadAuthorities();
  absl::Status LoadRevocations();
  absl::Status LimitVersionsAndCiphers();

  const TlsOptions options_;
  SSL_CTX* const context_;
  std::unique_ptr<const TrustStore> trust_;
  std::shared_ptr<CurrentRevocations> revocations_;
  std::unique_ptr<VerifiedChains> verified_;  // A server's.
  absl::Time expires_ = absl::InfiniteFuture();
  uint64_t fingerprint_ = 0;
};

// "TLS1.2", "TLS1.3", or empty.
absl::StatusOr<TlsVersion> ParseTlsVersion(std::string_view text);
// kInvalidArgument: no cipher suite of that name is there.
absl::Status CheckCipherSuite(const std::string& name);

}  // namespace keel::server
