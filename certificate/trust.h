#pragma once

// Decides whether a certificate chains to a trusted authority. OpenSSL validates every chain, with its rules relaxed to
// match etcd: every authority with the right name is tried, the leaf's key usage is ignored, and name constraints do
// not apply to the common name.

#include <cstdint>
#include <span>
#include <string>
#include <vector>
#include "certificate/openssl.h"

namespace keel {

enum class TlsSide : uint8_t { kClient, kServer };

// Returns true if the extended key usage is absent or allows that side.
bool MayBeUsedAs(const X509* certificate, TlsSide side);

// `keelctl cert client` puts this comment into its certificates, so that a peer port can tell a client from a member.
inline constexpr char kClientMark[] = "Keel client; not valid for a member";
bool HasClientMark(const X509* certificate);

// Returns the certificate chain that the TLS peer sent, leaf first.
std::vector<X509*> PresentedIn(X509_STORE_CTX* handshake);

// Immutable and thread-safe.
class TrustStore {
 public:
  struct Verdict {
    bool ok() const { return error == X509_V_OK; }

    int error = X509_V_ERR_UNSPECIFIED;
    std::string reason;                // Names the certificate at fault: "CN=alice: certificate has expired".
    OpenSslPtr<STACK_OF(X509)> chain;  // If ok(), the chain from the leaf to a trusted certificate.
  };

  // If `authorities` is empty, the system's CAs are trusted.
  explicit TrustStore(std::vector<OpenSslPtr<X509>> authorities);

  const std::vector<OpenSslPtr<X509>>& authorities() const { return authorities_; }

  // Verifies the chain that `side` has presented, leaf first. The caller must check host names.
  Verdict Verify(std::span<X509* const> presented, TlsSide side) const;

 private:
  const std::vector<OpenSslPtr<X509>> authorities_;
  const OpenSslPtr<X509_STORE> store_;
};

}  // namespace keel
