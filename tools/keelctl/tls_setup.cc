#include "tools/keelctl/tls_setup.h"

#include <openssl/ssl.h>
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "certificate/trust.h"

namespace keel::ctl {
namespace {

int VerifyServerChain(X509_STORE_CTX* handshake, void* trust) {
  const TrustStore::Verdict verdict =
      static_cast<const TrustStore*>(trust)->Verify(PresentedIn(handshake), TlsSide::kServer);
  X509_STORE_CTX_set_error(handshake, verdict.error);
  return verdict.ok() ? 1 : 0;
}

CURLcode InstallTrust(CURL*, void* context, void* trust) {
  SSL_CTX_set_cert_verify_callback(static_cast<SSL_CTX*>(context), VerifyServerChain, trust);
  return CURLE_OK;
}

void SetPem(CURL* curl, CURLoption option, std::string pem) {
  curl_blob blob{.data = pem.data(), .len = pem.size(), .flags = CURL_BLOB_COPY};
  curl_easy_setopt(curl, option, &blob);
}

}  // namespace

void SetUpOpenSsl() {
  // Disables OpenSSL's cleanup at exit, because gRPC's threads may still be connecting then.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  // Since 3.2, OpenSSL calls the hook below before the connection is initialised, and using it there crashes.
  if (OpenSSL_version_num() >= 0x30200000) return;
  // Makes each new connection offer more curves. gRPC offers only P-256 and has no option for others, which under TLS
  // 1.2 rules out every server whose key is on another curve.
  const auto offer_curves = [](void* ssl, void*, CRYPTO_EX_DATA*, int, long, void*) {
    SSL_set1_groups_list(static_cast<SSL*>(ssl), "P-256:X25519:P-384:P-521");
  };
  SSL_get_ex_new_index(0, nullptr, offer_curves, nullptr, nullptr);
}

absl::StatusOr<std::shared_ptr<void>> UseTls(CURL* curl, const TlsOptions& tls) {
  if (!tls.cert_file.empty()) {
    KEEL_ASSIGN_OR_RETURN(const std::string chain, ReadPemFile(tls.cert_file));
    KEEL_ASSIGN_OR_RETURN(const std::string key_text, ReadPemFile(tls.key_file));
    KEEL_ASSIGN_OR_RETURN(const OpenSslPtr<EVP_PKEY> key, ParsePrivateKey(key_text));
    SetPem(curl, CURLOPT_SSLCERT_BLOB, TidyPem(chain));
    SetPem(curl, CURLOPT_SSLKEY_BLOB, PemOf(key.get()));
  }
  if (tls.skip_verify) {
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
  }
  if (tls.skip_verify || tls.ca_file.empty()) return std::shared_ptr<void>();
  KEEL_ASSIGN_OR_RETURN(const std::string bundle, ReadPemFile(tls.ca_file));
  KEEL_ASSIGN_OR_RETURN(std::vector<OpenSslPtr<X509>> authorities, ParseCertificates(bundle));
  // Give libcurl one CA certificate, only to keep it from loading the system's. InstallTrust() sets the real ones.
  SetPem(curl, CURLOPT_CAINFO_BLOB, PemOf(authorities.front().get()));
  std::shared_ptr<void> trust = std::make_shared<TrustStore>(std::move(authorities));
  curl_easy_setopt(curl, CURLOPT_SSL_CTX_FUNCTION, InstallTrust);
  curl_easy_setopt(curl, CURLOPT_SSL_CTX_DATA, trust.get());
  return trust;
}

}  // namespace keel::ctl
