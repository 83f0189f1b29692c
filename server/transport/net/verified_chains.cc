#include "server/transport/net/verified_chains.h"

#include <algorithm>
#include <optional>

#include "base/sha256.h"
#include "certificate/openssl.h"
#include "certificate/trust.h"

namespace keel::server {
namespace {

std::optional<std::string> DigestOfPresented(X509_STORE_CTX* store) {
  Sha256 digest;
  const auto add = [&digest](const X509* certificate) {
    unsigned char* der = nullptr;
    const int size = i2d_X509(certificate, &der);
    if (size > 0) digest.Update({reinterpret_cast<const char*>(der), static_cast<size_t>(size)});
    OPENSSL_free(der);
    return size > 0;
  };
  if (!std::ranges::all_of(PresentedIn(store), add)) return std::nullopt;
  return digest.Finish();
}

}  // namespace

bool VerifiedChains::Verify(X509_STORE_CTX* store, absl::Time now, int (*verify)(X509_STORE_CTX*)) {
  const std::optional<std::string> key = DigestOfPresented(store);
  if (key.has_value()) {
    absl::MutexLock lock(&mu_);
    const auto known = chains_.find(*key);
    if (known != chains_.end() && known->second.from <= now && now < known->second.until) return true;
  }
  if (verify(store) != 1) return false;
  if (!key.has_value()) return true;
  Validity validity;
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(store);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    validity.from = std::max(validity.from, TimeOf(X509_get0_notBefore(sk_X509_value(chain, i))));
    validity.until = std::min(validity.until, TimeOf(X509_get0_notAfter(sk_X509_value(chain, i))));
  }
  absl::MutexLock lock(&mu_);
  if (chains_.size() >= kChainsMax) chains_.clear();
  chains_[*key] = validity;
  return true;
}

}  // namespace keel::server
