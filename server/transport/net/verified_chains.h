#pragma once

#include <openssl/x509_vfy.h>

#include <cstddef>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel::server {

// Client certificate chains that a server has verified, so that a client that connects again costs no signature check
// of its chain. Every handshake still proves that the client holds the private key.
//
// A cache belongs to one TlsContext, whose authorities, revocation lists and allowed names never change; only time can
// make a verified chain invalid. Thread-safe.
class VerifiedChains {
 public:
  static constexpr size_t kChainsMax = 16384;  // An entry takes about 130 bytes. A full cache is emptied.

  // Calls `verify`, unless the same certificates have passed it before and are valid at `now`.
  bool Verify(X509_STORE_CTX* store, absl::Time now, int (*verify)(X509_STORE_CTX*) = X509_verify_cert);

 private:
  struct Validity {
    absl::Time from = absl::InfinitePast();
    absl::Time until = absl::InfiniteFuture();
  };

  absl::Mutex mu_;
  absl::flat_hash_map<std::string, Validity> chains_ ABSL_GUARDED_BY(mu_);  // By SHA-256 of the presented certificates.
};

}  // namespace keel::server
