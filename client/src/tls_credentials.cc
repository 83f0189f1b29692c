#include "client/src/tls_credentials.h"

#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "base/system_authorities.h"
#include "certificate/certificate_maker.h"
#include "client/src/server_verifier.h"

namespace keel::client {
namespace {

// What goes wrong here must not stay in OpenSSL's queue of this thread, where the next connection would find it.
struct ErrorsStayHere {
  ErrorsStayHere() { ERR_set_mark(); }
  ~ErrorsStayHere() { ERR_pop_to_mark(); }
};

absl::StatusOr<std::string> ReadFile(const std::string& path) {
  absl::StatusOr<std::string> text = ReadSmallFile(path, /*bytes_max=*/16u << 20);
  if (absl::IsInvalidArgument(text.status()) || (text.ok() && !text->empty())) return text;
  return absl::NotFoundError(absl::StrCat("cannot read file ", path));
}

// The first one in a file.
absl::StatusOr<OpenSslPtr<X509>> ReadCertificate(const std::string& pem, const std::string& path) {
  auto certificates = FindCertificates(pem);
  if (!certificates.ok())
    return absl::InvalidArgumentError(absl::StrCat("file ", path, " ", certificates.status().message()));
  if (certificates->empty()) {
    return absl::InvalidArgumentError(absl::StrCat("file ", path, " holds no certificate in PEM form"));
  }
  return std::move(certificates->front());
}

absl::StatusOr<OpenSslPtr<EVP_PKEY>> ReadKey(const std::string& pem, const std::string& path) {
  OpenSslPtr<EVP_PKEY> key = FindPrivateKey(pem);
  if (key == nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat("file ", path, " holds no private key in PEM form without a password"));
  }
  return key;
}

// Parses the file only if it differs from what `pem` holds, because a bundle may be large.
absl::Status ReadAuthorities(const TlsOptions& options, grpc::SslCredentialsOptions* pem) {
  if (options.ca_file.empty()) return absl::OkStatus();
  const ErrorsStayHere errors_stay_here;
  KEEL_ASSIGN_OR_RETURN(const std::string text, ReadFile(options.ca_file));
  if (std::exchange(pem->pem_root_certs, text) == text) return absl::OkStatus();
  return ReadCertificate(pem->pem_root_certs, options.ca_file).status();
}

absl::Status ReadKeyPair(const TlsOptions& options, grpc::SslCredentialsOptions* pem) {
  if (options.cert_file.empty() != options.key_file.empty()) {
    return absl::InvalidArgumentError("a client certificate needs its key, and a key its certificate");
  }
  if (options.cert_file.empty()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(pem->pem_cert_chain, ReadFile(options.cert_file));
  KEEL_ASSIGN_OR_RETURN(pem->pem_private_key, ReadFile(options.key_file));
  return absl::OkStatus();
}

absl::Status CheckKeyPair(const TlsOptions& options, const grpc::SslCredentialsOptions& pem) {
  if (options.cert_file.empty()) return absl::OkStatus();
  const ErrorsStayHere errors_stay_here;
  KEEL_ASSIGN_OR_RETURN(const auto certificate, ReadCertificate(pem.pem_cert_chain, options.cert_file));
  KEEL_ASSIGN_OR_RETURN(const auto key, ReadKey(pem.pem_private_key, options.key_file));
  if (X509_check_private_key(certificate.get(), key.get()) != 1) {
    return absl::InvalidArgumentError(absl::StrCat("the private key in file ", options.key_file,
                                                   " does not belong to the certificate in file ", options.cert_file));
  }
  return absl::OkStatus();
}

// REQUIRES: the texts have passed the checks above.
std::shared_ptr<grpc::ChannelCredentials> MakeCredentials(grpc::SslCredentialsOptions pem, bool skip_verify) {
  std::vector<grpc::experimental::IdentityKeyCertPair> identity;
  if (!pem.pem_cert_chain.empty()) {
    pem.pem_cert_chain = TidyPem(pem.pem_cert_chain);
    pem.pem_private_key = PemOf(FindPrivateKey(pem.pem_private_key).get());
    identity.push_back({pem.pem_private_key, pem.pem_cert_chain});
  }
  const SystemAuthorities named;
  const bool grpc_finds_authorities = named.file == nullptr && named.directory == nullptr;
  if (!skip_verify && pem.pem_root_certs.empty() && grpc_finds_authorities) return grpc::SslCredentials(pem);

  grpc::experimental::TlsChannelCredentialsOptions options;
  options.set_verify_server_certs(false);  // The verifier below decides alone.
  options.set_check_call_host(false);
  std::string root;
  if (skip_verify) {
    // Unless it is told otherwise, gRPC looks at the name all the same.
    options.set_certificate_verifier(std::make_shared<grpc::experimental::NoOpCertificateVerifier>());
  } else if (pem.pem_root_certs.empty()) {
    options.set_certificate_verifier(NewServerVerifier({}));  // OpenSSL reads the variables.
  } else {
    std::vector<OpenSslPtr<X509>> authorities = FindCertificates(pem.pem_root_certs).value();
    root = PemOf(authorities.front().get());
    options.set_certificate_verifier(NewServerVerifier(std::move(authorities)));
  }
  // Without any root, gRPC would insist on loading the system's, which may be missing. This one's key is thrown away.
  if (root.empty()) {
    const CertificateRequest unused = {
        .common_name = "unused", .is_authority = true, .not_before = kDerivedFrom, .not_after = kDerivedUntil};
    root = MakeCertificate(unused, nullptr).value_or(KeyPair()).certificate;
  }
  if (!root.empty()) options.watch_root_certs();
  if (!identity.empty()) options.watch_identity_key_cert_pairs();
  if (!identity.empty() || !root.empty()) {
    options.set_certificate_provider(
        std::make_shared<grpc::experimental::StaticDataCertificateProvider>(root, identity));
  }
  return grpc::experimental::TlsCredentials(options);
}

}  // namespace

absl::StatusOr<std::unique_ptr<TlsCredentials>> TlsCredentials::Create(const TlsOptions& options) {
  // OpenSSL must not free its tables at exit, because gRPC's threads may still be connecting then.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  grpc::SslCredentialsOptions pem;
  KEEL_RETURN_IF_ERROR(ReadAuthorities(options, &pem));
  KEEL_RETURN_IF_ERROR(ReadKeyPair(options, &pem));
  KEEL_RETURN_IF_ERROR(CheckKeyPair(options, pem));
  return std::unique_ptr<TlsCredentials>(new TlsCredentials(options, pem));
}

TlsCredentials::TlsCredentials(const TlsOptions& options, const grpc::SslCredentialsOptions& pem)
    : options_(options), pem_(pem) {}

std::shared_ptr<grpc::ChannelCredentials> TlsCredentials::Current() {
  grpc::SslCredentialsOptions now;
  {
    absl::MutexLock lock(&mu_);
    now.pem_root_certs = pem_.pem_root_certs;
  }
  const bool has_authorities = ReadAuthorities(options_, &now).ok();
  // While only one of its files has been replaced the pair does not fit.
  const bool has_pair = ReadKeyPair(options_, &now).ok() && CheckKeyPair(options_, now).ok();
  absl::MutexLock lock(&mu_);
  if (!has_authorities) now.pem_root_certs = pem_.pem_root_certs;
  if (!has_pair) {
    now.pem_cert_chain = pem_.pem_cert_chain;
    now.pem_private_key = pem_.pem_private_key;
  }
  const bool is_same = now.pem_root_certs == pem_.pem_root_certs && now.pem_cert_chain == pem_.pem_cert_chain &&
                       now.pem_private_key == pem_.pem_private_key;
  if (is_same && current_ != nullptr) return current_;
  pem_ = std::move(now);
  current_ = MakeCredentials(pem_, options_.skip_verify);
  return current_;
}

}  // namespace keel::client
