#pragma once

// The TLS settings of one port or of outgoing calls: the certificate, the trusted authorities, and what is negotiated.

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
  kMarked,         // Certificates made by `keelctl cert client`.
  kLikely,         // As kMarked, plus certificates that name no host and are not valid for a server.
  kAllButServers,  // As kMarked, plus all certificates that name no host or are not valid for a server.
};

struct TlsOptions {
  TlsRole role = TlsRole::kServer;
  // Files in PEM format.
  std::string cert_file;  // The certificate, followed by its chain if it has one. It is optional for a client.
  std::string key_file;
  // The authorities that sign the other side's certificates. If this is set, a server demands a client certificate. If
  // it is not, a client trusts the system's authorities.
  std::string trusted_ca_file;
  std::string crl_file;  // The revocation lists: any number in PEM format, or one in DER.

  // Demands a client certificate. Without trusted_ca_file, the system's authorities are trusted.
  bool client_cert_auth = false;
  bool accepts_any_server = false;  // A client with this set does not verify the server's certificate.
  // The other side's certificate must be valid for one of these hosts, and must have one of these common names. An
  // empty list imposes no condition.
  std::vector<std::string> allowed_hostnames;
  std::vector<std::string> allowed_common_names;

  RefusedClients refused_clients = RefusedClients::kNone;
  bool keeps_connections = false;  // Connections stay open when the other side's certificate expires or is revoked.

  TlsVersion min_version = TlsVersion::k12;
  TlsVersion max_version = TlsVersion::kDefault;
  // The IANA names of the TLS 1.2 suites to allow. Empty selects safe defaults.
  std::vector<std::string> cipher_suites;

  bool asks_for_certificate() const {
    return role == TlsRole::kClient ? !accepts_any_server : client_cert_auth || !trusted_ca_file.empty();
  }
};

class CurrentRevocations;
class VerifiedChains;

// A context is immutable, and a session keeps the one that it began with. Thread-safe.
class TlsContext {
 public:
  // Loads the TLS files, and names the bad file in any error. The new revocation lists also apply to connections that
  // were opened with `previous`.
  static absl::StatusOr<std::shared_ptr<const TlsContext>> Create(const TlsOptions& options,
                                                                  const TlsContext* previous = nullptr);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  SSL_CTX* ssl_context() const { return context_; }
  // Returns the earliest expiry time in this side's certificate chain.
  absl::Time expires() const { return expires_; }
  // A hash of the files' content.
  uint64_t fingerprint() const { return fingerprint_; }

  // REQUIRES: asks_for_certificate().
  const TrustStore& trust() const { return *trust_; }
  const CurrentRevocations& revocations() const { return *revocations_; }
  bool keeps_connections() const { return options_.keeps_connections; }
  TlsRole role() const { return options_.role; }
  bool asks_for_certificate() const { return options_.asks_for_certificate(); }
  // Checks a certificate that a trusted authority has signed. `depth` is 0 for the other side's own certificate, and
  // greater for its authorities. Returns kPermissionDenied if it is revoked. Returns kNotFound if it has no allowed
  // host or common name, or is a client's certificate at a peer port.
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
  std::unique_ptr<VerifiedChains> verified_;  // Only a server has this cache.
  absl::Time expires_ = absl::InfiniteFuture();
  uint64_t fingerprint_ = 0;
};

// Parses "TLS1.2", "TLS1.3", or an empty string for the default.
absl::StatusOr<TlsVersion> ParseTlsVersion(std::string_view text);
// Returns kInvalidArgument if no cipher suite has this name.
absl::Status CheckCipherSuite(const std::string& name);

}  // namespace keel::server
