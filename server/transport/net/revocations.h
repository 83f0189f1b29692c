#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>
#include "absl/synchronization/mutex.h"
#include "certificate/trust.h"

namespace keel::server {

// The contents of a file of certificate revocation lists. Immutable.
class Revocations {
 public:
  // Parses PEM or DER. The caller puts the file's name in front of an error's text.
  static absl::StatusOr<std::shared_ptr<const Revocations>> Parse(const std::string& bytes, const TrustStore& trust);

  bool Contains(X509* certificate) const;

 private:
  struct List {
    OpenSslPtr<X509_CRL> list;
    bool is_issuer_trusted = false;
  };
  std::vector<List> lists_;
};

// Holds one port's current revocation lists. Old and new TlsContexts share it, so a reload affects open connections.
class CurrentRevocations {
 public:
  void Set(std::shared_ptr<const Revocations> revocations);
  bool Contains(X509* certificate) const;
  // The value grows with each Set().
  uint64_t version() const { return version_.load(std::memory_order_acquire); }

 private:
  mutable absl::Mutex mu_;
  std::shared_ptr<const Revocations> revocations_ ABSL_GUARDED_BY(mu_);
  std::atomic<uint64_t> version_{0};
};

}  // namespace keel::server
