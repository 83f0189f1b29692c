#include "server/transport/net/tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <string_view>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "base/log.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "certificate/openssl.h"
#include "certificate/pair_files.h"
#include "server/transport/net/certificate_names.h"
#include "server/transport/net/revocations.h"
#include "server/transport/net/tls_session.h"
#include "server/transport/net/verified_chains.h"

namespace keel::server {
namespace {

// HTTP/2 requires the AEAD suites under TLS 1.2 (RFC 9113, section 9.2.2). The others are for old HTTP/1.1 clients.
constexpr char kCiphers[] = "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:!aNULL";
constexpr char kTls13Ciphers[] = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
// A client can resume its session for this long, without a full handshake.
constexpr long kSessionSeconds = 3600;
constexpr long kCachedSessionsMax = 2048;  // A session takes about 8 KB.
constexpr unsigned char kSessionContext[] = "keel";

using Certificate = OpenSslPtr<X509>;

absl::Status Refused(absl::string_view file, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(file, ": ", why));
}

// Parses the content of the file `path`, which must hold at least one certificate.
absl::StatusOr<std::vector<Certificate>> CertificatesOf(const std::string& path, const std::string& bytes) {
  absl::StatusOr<std::vector<Certificate>> certificates = FindCertificates(bytes);
  if (!certificates.ok()) return Refused(path, certificates.status().message());
  if (certificates->empty()) return Refused(path, "holds no certificate in PEM format");
  return certificates;
}

std::string Day(absl::Time time) { return absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone()); }

// Makes TLS 1.3 clients resume from the session cache instead of stateless tickets. For such a ticket OpenSSL parses
// the client's certificate again, which costs a quarter of the handshake. TLS 1.2 keeps tickets, because some clients
// resume no other way.
int CacheTls13Sessions(SSL* ssl, int*, void*) {
  const unsigned char* versions = nullptr;
  size_t size = 0;
  SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_supported_versions, &versions, &size);
  for (size_t i = 1; i + 1 < size; i += 2) {
    if ((versions[i] << 8 | versions[i + 1]) == TLS1_3_VERSION) SSL_set_options(ssl, SSL_OP_NO_TICKET);
  }
  return SSL_CLIENT_HELLO_SUCCESS;
}

int VerifyChain(X509_STORE_CTX* store, void* cache) {
  if (cache == nullptr) return TlsSession::VerifyPeer(store);
  return static_cast<VerifiedChains*>(cache)->Verify(store, absl::Now(), &TlsSession::VerifyPeer) ? 1 : 0;
}

int ProtocolOf(TlsVersion version) {
  switch (version) {
    case TlsVersion::k12:
      return TLS1_2_VERSION;
    case TlsVersion::k13:
      return TLS1_3_VERSION;
    case TlsVersion::kDefault:
      break;
  }
  return 0;
}

// etcd accepts these suites, which are broken and which most builds of OpenSSL lack. Keel never offers them.
bool IsRetiredSuite(std::string_view name) {
  constexpr std::string_view kRetired[] = {"TLS_RSA_WITH_RC4_128_SHA", "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
                                           "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA", "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
                                           "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA"};
  return std::ranges::count(kRetired, name) > 0;
}

// Returns OpenSSL's cipher for an IANA name, or null if there is none.
const SSL_CIPHER* FindCipher(const std::string& name) {
  static SSL_CTX* const all = [] {
    SSL_CTX* made = SSL_CTX_new(TLS_method());
    KEEL_CHECK(made != nullptr);
    SSL_CTX_set_security_level(made, 0);
    SSL_CTX_set_cipher_list(made, "ALL");
    return made;
  }();
  const STACK_OF(SSL_CIPHER)* ciphers = SSL_CTX_get_ciphers(all);
  for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); ++i) {
    const SSL_CIPHER* const cipher = sk_SSL_CIPHER_value(ciphers, i);
    const char* const standard = SSL_CIPHER_standard_name(cipher);
    // The two ChaCha20 suites also have an older name without the suffix.
    const bool older = absl::EndsWith(name, "_CHACHA20_POLY1305") && standard == name + "_SHA256";
    if (standard != nullptr && (name == standard || older)) return cipher;
  }
  return nullptr;
}

// Returns true if a server with `key` can use `cipher` under TLS 1.2, where the suite names the kind of key.
bool FitsKey(const SSL_CIPHER* cipher, const EVP_PKEY* key) {
  const bool is_rsa = EVP_PKEY_is_a(key, "RSA") == 1 || EVP_PKEY_is_a(key, "RSA-PSS") == 1;
  return SSL_CIPHER_get_auth_nid(cipher) == (is_rsa ? NID_auth_rsa : NID_auth_ecdsa);
}

}  // namespace

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Create(const TlsOptions& options,
                                                                     const TlsContext* previous) {
  std::shared_ptr<TlsContext> context(new TlsContext(options));
  if (previous != nullptr) context->revocations_ = previous->revocations_;
  ERR_clear_error();
  KEEL_RETURN_IF_ERROR(context->Load());
  return context;
}

TlsContext::TlsContext(const TlsOptions& options)
    : options_(options),
      context_(SSL_CTX_new(options.role == TlsRole::kServer ? TLS_server_method() : TLS_client_method())),
      revocations_(std::make_shared<CurrentRevocations>()) {
  KEEL_CHECK(context_ != nullptr) << TakeOpenSslErrors();
  SSL_CTX_set_default_passwd_cb(context_, &RefusePassphrase);
  SSL_CTX_set_options(context_, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE |
                                    SSL_OP_PRIORITIZE_CHACHA | SSL_OP_IGNORE_UNEXPECTED_EOF);
  // NO_AUTO_CHAIN sends the chain as it is in the file. OpenSSL would otherwise build it for each connection.
  SSL_CTX_set_mode(context_, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_read_ahead(context_, 1);
  SSL_CTX_set_alpn_select_cb(context_, &TlsSession::ChooseProtocol, nullptr);
  SSL_CTX_set_ciphersuites(context_, kTls13Ciphers);
  // Tickets and cached sessions end with this context, so every client is verified again after the files change.
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_OFF);
  if (options.role == TlsRole::kServer && options.asks_for_certificate() && options.max_version != TlsVersion::k12) {
    SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_SERVER);
    SSL_CTX_sess_set_cache_size(context_, kCachedSessionsMax);
    SSL_CTX_set_client_hello_cb(context_, &CacheTls13Sessions, nullptr);
  }
  // A client does not cache verified chains, because the verification of a server also depends on the dialled host.
  if (options.role == TlsRole::kServer) verified_ = std::make_unique<VerifiedChains>();
  if (options.asks_for_certificate()) SSL_CTX_set_cert_verify_callback(context_, &VerifyChain, verified_.get());
  SSL_CTX_set_session_id_context(context_, kSessionContext, sizeof kSessionContext - 1);
  SSL_CTX_set_timeout(context_, kSessionSeconds);
  SSL_CTX_set_num_tickets(context_, 1);
}

TlsContext::~TlsContext() { SSL_CTX_free(context_); }

absl::Status TlsContext::Load() {
  KEEL_RETURN_IF_ERROR(LoadCertificate());
  KEEL_RETURN_IF_ERROR(LoadAuthorities());
  KEEL_RETURN_IF_ERROR(LimitVersionsAndCiphers());
  return LoadRevocations();  // This comes last, because it takes effect at once.
}

absl::StatusOr<std::string> TlsContext::ReadFile(const std::string& path) {
  constexpr size_t kBytesMax = 256u << 20;  // A revocation list can have many megabytes.
  absl::StatusOr<std::string> bytes = ReadSmallFile(path, kBytesMax);
  if (bytes.ok() ? bytes->empty() : absl::IsFailedPrecondition(bytes.status()))
    return Refused(path, "is empty, or cannot be read");
  if (!bytes.ok()) return Refused(path, "cannot be read: " + WhyUnreadable(bytes.status()));
  fingerprint_ = std::hash<std::string>()(absl::StrCat(fingerprint_, "/", *bytes));
  return bytes;
}

absl::Status TlsContext::LoadCertificate() {
  if (options_.cert_file.empty() && options_.role == TlsRole::kClient) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const std::string certificates, ReadFile(options_.cert_file));
  KEEL_ASSIGN_OR_RETURN(const std::vector<Certificate> chain, CertificatesOf(options_.cert_file, certificates));
  for (const Certificate& certificate : chain) {
    expires_ = std::min(expires_, TimeOf(X509_get0_notAfter(certificate.get())));
    const bool added = certificate == chain.front() ? SSL_CTX_use_certificate(context_, certificate.get()) == 1
                                                    : SSL_CTX_add1_chain_cert(context_, certificate.get()) == 1;
    if (!added) return Refused(options_.cert_file, TakeOpenSslErrors());
  }
  KEEL_ASSIGN_OR_RETURN(const std::string bytes, ReadFile(options_.key_file));
  const OpenSslPtr<EVP_PKEY> key = FindPrivateKey(bytes);
  if (key == nullptr) {
    return Refused(options_.key_file, absl::StrContains(bytes, "ENCRYPTED") ? "the private key has a passphrase"
                                                                            : "holds no private key in PEM format");
  }
  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    TakeOpenSslErrors();
    return Refused(options_.key_file,
                   absl::StrCat("the private key does not belong to the certificate in ", options_.cert_file));
  }
  if (SSL_CTX_use_PrivateKey(context_, key.get()) != 1) return Refused(options_.key_file, TakeOpenSslErrors());
  WarnIfWorldReadable(options_.key_file, "the private key");
  if (expires_ < absl::Now()) {
    KEEL_LOG_WARN("the certificate has expired, and will be refused",
                  {{"file", options_.cert_file}, {"expired", Day(expires_)}});
  }
  return absl::OkStatus();
}

absl::Status TlsContext::LoadAuthorities() {
  if (!options_.asks_for_certificate() && options_.crl_file.empty()) return absl::OkStatus();
  std::vector<Certificate> authorities;
  if (!options_.trusted_ca_file.empty()) {
    KEEL_ASSIGN_OR_RETURN(const std::string bytes, ReadFile(options_.trusted_ca_file));
    KEEL_ASSIGN_OR_RETURN(authorities, CertificatesOf(options_.trusted_ca_file, bytes));
  }
  // Sends the authorities' names to clients, so that they can choose the right certificate.
  for (const Certificate& authority : authorities) SSL_CTX_add_client_CA(context_, authority.get());
  trust_ = std::make_unique<TrustStore>(std::move(authorities));
  return absl::OkStatus();
}

absl::Status TlsContext::LoadRevocations() {
  if (options_.crl_file.empty()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const std::string bytes, ReadFile(options_.crl_file));
  const auto parsed = Revocations::Parse(bytes, *trust_);
  if (!parsed.ok()) return Refused(options_.crl_file, parsed.status().message());
  revocations_->Set(*parsed);
  return absl::OkStatus();
}

absl::Status TlsContext::LimitVersionsAndCiphers() {
  SSL_CTX_set_min_proto_version(context_, ProtocolOf(options_.min_version));
  SSL_CTX_set_max_proto_version(context_, ProtocolOf(options_.max_version));
  if (!options_.cipher_suites.empty() && std::ranges::all_of(options_.cipher_suites, IsRetiredSuite)) {
    return absl::InvalidArgumentError("--cipher-suites names only retired suites; add one with AES-GCM or ChaCha20");
  }
  const EVP_PKEY* const key = options_.role == TlsRole::kServer ? SSL_CTX_get0_privatekey(context_) : nullptr;
  bool fits_key = key == nullptr;
  std::vector<std::string> ciphers;
  for (const std::string& name : options_.cipher_suites) {
    KEEL_RETURN_IF_ERROR(CheckCipherSuite(name));
    if (IsRetiredSuite(name)) {
      KEEL_LOG_WARN("a retired suite of --cipher-suites is not offered", {{"suite", name}});
      continue;
    }
    const SSL_CIPHER* const cipher = FindCipher(name);
    fits_key = fits_key || FitsKey(cipher, key);
    // Skips TLS 1.3 suites, which are all safe and always enabled.
    if (absl::string_view(SSL_CIPHER_get_version(cipher)) != "TLSv1.3")
      ciphers.emplace_back(SSL_CIPHER_get_name(cipher));
  }
  if (ciphers.empty() && !options_.cipher_suites.empty()) {
    if (options_.max_version == TlsVersion::k12) {
      return absl::InvalidArgumentError(
          "--cipher-suites names only suites of TLS 1.3, which --tls-max-version rules out");
    }
    SSL_CTX_set_min_proto_version(context_, TLS1_3_VERSION);
  }
  if (!ciphers.empty() && !fits_key) {
    constexpr char kUnfit[] =
        "no suite of --cipher-suites fits the key, so TLS 1.2 fails; add one for RSA and one for ECDSA";
    if (options_.max_version == TlsVersion::k12) return Refused(options_.key_file, kUnfit);
    KEEL_LOG_WARN(kUnfit, {{"key-file", options_.key_file}});
  }
  const std::string list = ciphers.empty() ? kCiphers : absl::StrJoin(ciphers, ":");
  if (SSL_CTX_set_cipher_list(context_, list.c_str()) != 1) {
    return absl::InvalidArgumentError(absl::StrCat("--cipher-suites: none of them can be used: ", TakeOpenSslErrors()));
  }
  return absl::OkStatus();
}

absl::Status TlsContext::CheckPeer(X509* certificate, int depth) const {
  if (revocations_->Contains(certificate)) return absl::PermissionDeniedError("the certificate is revoked");
  if (depth > 0) return absl::OkStatus();
  const RefusedClients refused = options_.refused_clients;
  const bool serves = MayBeUsedAs(certificate, TlsSide::kServer);
  if ((refused != RefusedClients::kNone && HasClientMark(certificate)) ||
      (refused == RefusedClients::kLikely && !serves && NamesOf(certificate).empty()) ||
      (refused == RefusedClients::kAllButServers && (!serves || NamesOf(certificate).empty()))) {
    return absl::NotFoundError(
        "the certificate is a client's, not a member's; make one with `keelctl cert member`, or set "
        "--peer-accept-client-certificates");
  }
  const std::vector<std::string>& hosts = options_.allowed_hostnames;
  if (!hosts.empty() &&
      std::none_of(hosts.begin(), hosts.end(), [&](const std::string& name) { return IsFor(certificate, name); })) {
    return absl::NotFoundError(
        absl::StrCat("the certificate is for none of the allowed names ", absl::StrJoin(hosts, ", ")));
  }
  const std::vector<std::string>& names = options_.allowed_common_names;
  if (!names.empty() && std::find(names.begin(), names.end(), CommonNameOf(certificate)) == names.end()) {
    return absl::NotFoundError(
        absl::StrCat("the certificate has none of the allowed common names ", absl::StrJoin(names, ", ")));
  }
  return absl::OkStatus();
}

absl::StatusOr<TlsVersion> ParseTlsVersion(std::string_view text) {
  if (text.empty()) return TlsVersion::kDefault;
  if (text == "TLS1.2") return TlsVersion::k12;
  if (text == "TLS1.3") return TlsVersion::k13;
  return absl::InvalidArgumentError(absl::StrCat("'", ToAbsl(text), "' is no version of TLS; use TLS1.2 or TLS1.3"));
}

absl::Status CheckCipherSuite(const std::string& name) {
  if (IsRetiredSuite(name) || FindCipher(name) != nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("unexpected TLS cipher suite \"", name, "\""));
}

}  // namespace keel::server
