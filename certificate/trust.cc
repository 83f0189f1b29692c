#include "certificate/trust.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace keel {
namespace {

constexpr int kSignatureChecksMax = 32;

// Returns the system's OpenSSL security level, which sets the minimum strength of keys and digests.
int SecurityLevel() {
  static const int level = [] {
    const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
    KEEL_CHECK(context != nullptr);
    return SSL_CTX_get_security_level(context.get());
  }();
  return level;
}

OpenSslPtr<STACK_OF(X509)> StackOf(std::span<X509* const> certificates) {
  OpenSslPtr<STACK_OF(X509)> stack(sk_X509_new_null());
  for (X509* const each : certificates) KEEL_CHECK(X509_add_cert(stack.get(), each, X509_ADD_FLAG_UP_REF) == 1);
  return stack;
}

TrustStore::Verdict Refusal(int error, const X509* culprit) {
  TrustStore::Verdict verdict;
  if (error != X509_V_OK) verdict.error = error;
  verdict.reason =
      absl::StrCat(TextOf(X509_get_subject_name(culprit)), ": ", X509_verify_cert_error_string(verdict.error));
  if (error == X509_V_ERR_CERT_HAS_EXPIRED) {
    verdict.reason +=
        absl::FormatTime(" on %Y-%m-%d %H:%M UTC", TimeOf(X509_get0_notAfter(culprit)), absl::UTCTimeZone());
  }
  return verdict;
}

// A verification callback that checks the signature of the original leaf certificate, because the modified copy from
// WithIssuerSerial() has no valid signature.
int CheckOriginalSignature(int is_valid, X509_STORE_CTX* context) {
  if (is_valid == 1 || X509_STORE_CTX_get_error(context) != X509_V_ERR_CERT_SIGNATURE_FAILURE ||
      X509_STORE_CTX_get_error_depth(context) != 0) {
    return is_valid;
  }
  const X509* const issuer = sk_X509_value(X509_STORE_CTX_get0_chain(context), 1);
  auto* const original = static_cast<X509*>(X509_STORE_CTX_get_app_data(context));
  return issuer != nullptr && X509_verify(original, X509_get0_pubkey(issuer)) == 1 ? 1 : 0;
}

// Builds and validates a chain with OpenSSL. `stand_in` is the leaf certificate, or its copy from WithIssuerSerial().
TrustStore::Verdict Validate(X509_STORE* store, std::span<X509* const> presented, X509* stand_in, TlsSide side) {
  const OpenSslPtr<STACK_OF(X509)> intermediates = StackOf(presented.subspan(1));
  const OpenSslPtr<X509_STORE_CTX> context(X509_STORE_CTX_new());
  KEEL_CHECK(context != nullptr && X509_STORE_CTX_init(context.get(), store, stand_in, intermediates.get()) == 1);
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(context.get());
  X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN);  // A trusted intermediate authority is enough.
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  X509_VERIFY_PARAM_set_auth_level(rules, SecurityLevel());
  X509_VERIFY_PARAM_set_trust(rules, side == TlsSide::kServer ? X509_TRUST_SSL_SERVER : X509_TRUST_SSL_CLIENT);
  X509_STORE_CTX_set_app_data(context.get(), presented[0]);
  if (stand_in != presented[0]) X509_STORE_CTX_set_verify_cb(context.get(), CheckOriginalSignature);
  if (X509_verify_cert(context.get()) != 1) {
    const X509* const culprit = X509_STORE_CTX_get_current_cert(context.get());
    return Refusal(X509_STORE_CTX_get_error(context.get()), culprit != nullptr ? culprit : stand_in);
  }
  OpenSslPtr<STACK_OF(X509)> chain(X509_STORE_CTX_get1_chain(context.get()));
  for (int i = 0; i < sk_X509_num(chain.get()); ++i) {
    if (MayBeUsedAs(sk_X509_value(chain.get(), i), side)) continue;
    TrustStore::Verdict verdict = Refusal(X509_V_ERR_INVALID_PURPOSE, sk_X509_value(chain.get(), i));
    absl::StrAppend(&verdict.reason, "; its extended key usage lacks ",
                    side == TlsSide::kServer ? "serverAuth" : "clientAuth");
    return verdict;
  }
  return {.error = X509_V_OK, .reason = "", .chain = std::move(chain)};
}

// Returns a copy of `certificate` whose authority key identifier holds the issuer's serial number. Without such an
// identifier, OpenSSL treats a certificate as self-signed if its subject and issuer names are equal.
OpenSslPtr<X509> WithIssuerSerial(const X509* certificate, X509* issuer) {
  OpenSslPtr<X509> copy(X509_dup(certificate));
  if (copy == nullptr) return nullptr;
  AUTHORITY_KEYID identifier{.keyid = nullptr, .issuer = nullptr, .serial = X509_get_serialNumber(issuer)};
  X509_add1_ext_i2d(copy.get(), NID_authority_key_identifier, &identifier, /*crit=*/0, X509V3_ADD_REPLACE);
  return copy;
}

// Finds chains by following signatures, and validates each separately. OpenSSL's own search tries only the first issuer
// with a matching name.
struct PathSearch {
  bool HasSignedLast(X509* issuer) {
    return X509_NAME_cmp(X509_get_issuer_name(path.back()), X509_get_subject_name(issuer)) == 0 && checks_left-- > 0 &&
           X509_verify(path.back(), X509_get0_pubkey(issuer)) == 1;
  }

  void Extend() {
    for (const OpenSslPtr<X509>& authority : authorities) {
      if (verdict.ok() || !HasSignedLast(authority.get())) continue;
      const OpenSslPtr<X509_STORE> store(X509_STORE_new());
      KEEL_CHECK(X509_STORE_add_cert(store.get(), authority.get()) == 1);
      OpenSslPtr<X509> copy;
      if (X509_self_signed(path[0], /*verify_signature=*/0) == 1 && X509_cmp(path[0], authority.get()) != 0) {
        copy = WithIssuerSerial(path[0], path.size() > 1 ? path[1] : authority.get());
      }
      verdict = Validate(store.get(), path, copy != nullptr ? copy.get() : path[0], side);
    }
    for (X509* const intermediate : presented) {
      if (verdict.ok() || std::ranges::count(path, intermediate) > 0 || !HasSignedLast(intermediate)) continue;
      path.push_back(intermediate);
      Extend();
      path.pop_back();
    }
  }

  const std::vector<OpenSslPtr<X509>>& authorities;
  std::span<X509* const> presented;
  TlsSide side;
  TrustStore::Verdict verdict;
  std::vector<X509*> path = {presented[0]};
  int checks_left = kSignatureChecksMax;
};

}  // namespace

bool MayBeUsedAs(const X509* certificate, TlsSide side) {
  const uint32_t wanted = XKU_ANYEKU | (side == TlsSide::kServer ? XKU_SSL_SERVER | XKU_SGC : XKU_SSL_CLIENT);
  return (X509_get_extended_key_usage(const_cast<X509*>(certificate)) & wanted) != 0;
}

bool HasClientMark(const X509* certificate) {
  const OpenSslPtr<ASN1_STRING> comment(
      static_cast<ASN1_STRING*>(X509_get_ext_d2i(certificate, NID_netscape_comment, nullptr, nullptr)));
  return comment != nullptr && WrittenBy([&](BIO* bio) { ASN1_STRING_print(bio, comment.get()); }) == kClientMark;
}

std::vector<X509*> PresentedIn(X509_STORE_CTX* handshake) {
  std::vector<X509*> presented = {X509_STORE_CTX_get0_cert(handshake)};
  const STACK_OF(X509)* const others = X509_STORE_CTX_get0_untrusted(handshake);
  for (int i = 0; i < sk_X509_num(others); ++i) {
    if (sk_X509_value(others, i) != presented[0]) presented.push_back(sk_X509_value(others, i));
  }
  return presented;
}

TrustStore::TrustStore(std::vector<OpenSslPtr<X509>> authorities)
    : authorities_(std::move(authorities)), store_(X509_STORE_new()) {
  KEEL_CHECK(store_ != nullptr);
  if (authorities_.empty()) X509_STORE_set_default_paths(store_.get());
  for (const OpenSslPtr<X509>& each : authorities_) KEEL_CHECK(X509_STORE_add_cert(store_.get(), each.get()) == 1);
}

TrustStore::Verdict TrustStore::Verify(std::span<X509* const> presented, TlsSide side) const {
  KEEL_CHECK(!presented.empty());
  ERR_set_mark();  // Lets ERR_pop_to_mark() discard the errors from rejected candidate chains.
  PathSearch search{authorities_, presented, side, Validate(store_.get(), presented, presented[0], side)};
  search.Extend();
  ERR_pop_to_mark();
  return std::move(search.verdict);
}

}  // namespace keel
