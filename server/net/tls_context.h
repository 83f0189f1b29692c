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

namespace keel::server {

enum class TlsVersion { kDefault, k12, k13 };
enum class TlsRole { kServer, kClient };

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

  TlsVersion min_version = TlsVersion::k12;
  TlsVersion max_version = TlsVersion::kDefault;
  std::vector<std::string> cipher_suites;  // By their IANA names; those of TLS 1.2. Empty: a good choice.

  bool asks_for_certificate() const {
    return role == TlsRole::kClient ? !accepts_any_server : client_cert_auth || !trusted_ca_file.empty();
  }
};

class VerifiedChains;

// Immutable; sessions keep the one they began with. Thread-safe.
class TlsContext {
 public:
  // Reads the files. The error names the one that is at fault.
  static absl::StatusOr<std::shared_ptr<const TlsContext>> Create(const TlsOptions& options);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  SSL_CTX* ssl_context() const { return context_; }
  // Until when the own certificate is valid, or the first one of the chain behind it that ends sooner.
  absl::Time expires() const { return expires_; }
  // Differs when the files have.
  uint64_t fingerprint() const { return fingerprint_; }

  TlsRole role() const { return options_.role; }
  bool asks_for_certificate() const { return options_.asks_for_certificate(); }
  // Whether the other side is refused although a trusted authority has signed its certificate. `depth` is 0 for its own
  // certificate, and greater for those of the authorities.
  //   kPermissionDenied  revoked
  //   kNotFound          for none of the allowed names, or with none of the allowed common names
  absl::Status CheckPeer(X509* certificate, int depth) const;

 private:
  struct Revocations;

  explicit TlsContext(const TlsOptions& options);
  absl::Status Load();
  absl::StatusOr<std::string> ReadFile(const std::string& path);
  absl::Status LoadCertificate();
  absl::Status LoadAuthorities();
  absl::Status LoadRevocations();
  absl::Status LimitVersionsAndCiphers();

  const TlsOptions options_;
  SSL_CTX* const context_;
  const std::unique_ptr<Revocations> revocations_;
  std::unique_ptr<VerifiedChains> verified_;  // A server's.
  absl::Time expires_ = absl::InfiniteFuture();
  uint64_t fingerprint_ = 0;
};

// "TLS1.2", "TLS1.3", or empty.
absl::StatusOr<TlsVersion> ParseTlsVersion(std::string_view text);
// kInvalidArgument: no cipher suite of that name is there.
absl::Status CheckCipherSuite(const std::string& name);

}  // namespace keel::server
