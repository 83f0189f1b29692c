#pragma once

// Decides whether a certificate leads to a trusted authority. OpenSSL validates every chain. The rules differ from its
// defaults where etcd accepts more: every authority with the right name is tried, an owner's key usage is ignored, and
// a common name is not a host name to which name constraints apply.

#include <cstdint>
#include <span>
#include <string>
#include <vector>
#include "certificate/openssl.h"

namespace keel {

enum class TlsSide : uint8_t { kClient, kServer };

// Returns true if the extended key usage is absent or allows that side.
bool MayBeUsedAs(const X509* certificate, TlsSide side);

// `keelctl cert client` puts this comment into its certificates, so that a peer port can tell them from members'.
inline constexpr char kClientMark[] = "Keel client; not valid for a member";
bool HasClientMark(const X509* certificate);

// Returns the certificates that the other side of a handshake has sent, its own first.
std::vector<X509*> PresentedIn(X509_STORE_CTX* handshake);

// Immutable and thread-safe.
class TrustStore {
 public:
  struct Verdict {
    bool ok() const { return error == X509_V_OK; }

    int error = X509_V_ERR_UNSPECIFIED;
    std::string reason;                // It names the certificate at fault: "CN=alice: certificate has expired".
    OpenSslPtr<STACK_OF(X509)> chain;  // If ok(), it leads from the owner's certificate to a trusted one.
  };

  // An empty list stands for the system's authorities.
  explicit TrustStore(std::vector<OpenSslPtr<X509>> authorities);

  const std::vector<OpenSslPtr<X509>>& authorities() const { return authorities_; }

  // `presented` begins with the owner's certificate, and `side` is the owner's. Host names are left to the caller.
  Verdict Verify(std::span<X509* const> presented, TlsSide side) const;

 private:
  const std::vector<OpenSslPtr<X509>> authorities_;
  const OpenSslPtr<X509_STORE> store_;
};

}  // namespace keel
