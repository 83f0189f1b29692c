#pragma once

// OpenSSL's objects, owned as C++ owns things, read out of files, and as text.

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel {

struct OpenSslFree {
  void operator()(BIO* bio) const { BIO_free_all(bio); }
  void operator()(BIGNUM* number) const { BN_free(number); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_STORE* store) const { X509_STORE_free(store); }
  void operator()(X509_STORE_CTX* context) const { X509_STORE_CTX_free(context); }
  void operator()(STACK_OF(X509) * stack) const { sk_X509_pop_free(stack, X509_free); }
  void operator()(X509_CRL* list) const { X509_CRL_free(list); }
  void operator()(X509_EXTENSION* extension) const { X509_EXTENSION_free(extension); }
  void operator()(ASN1_STRING* text) const { ASN1_STRING_free(text); }  // Times and addresses are such, too.
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
};
template <typename Thing>
using OpenSslPtr = std::unique_ptr<Thing, OpenSslFree>;

// What OpenSSL has noted of its last failure, as one line; the notes are gone then.
std::string TakeOpenSslErrors();

// What `write` writes into the BIO that it is given.
template <typename Write>
std::string WrittenBy(Write write) {
  const OpenSslPtr<BIO> bio(BIO_new(BIO_s_mem()));
  write(bio.get());
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &bytes);
  return {bytes, static_cast<size_t>(size)};
}

// For OpenSSL to read; `bytes` outlives it.
OpenSslPtr<BIO> OpenBytes(const std::string& bytes);
// What OpenSSL calls for the passphrase of what is encrypted. It has none: by default, the process would wait at a
// terminal.
int RefusePassphrase(char* out, int size, int for_writing, void* user);

// Removes the indentation, empty lines and byte order marks that OpenSSL's PEM parser stumbles over.
std::string TidyPem(const std::string& pem);
std::string PemOf(const X509* certificate);
std::string PemOf(const EVP_PKEY* key);

// All certificates of a text in PEM format, perhaps none. The error goes on from the name of the file.
absl::StatusOr<std::vector<OpenSslPtr<X509>>> FindCertificates(const std::string& pem);
// The same, at least one: else the error says what the text holds instead.
absl::StatusOr<std::vector<OpenSslPtr<X509>>> ParseCertificates(const std::string& pem);
// The first private key, in any encoding whatever its label says; null: there is none, or it has a passphrase.
OpenSslPtr<EVP_PKEY> FindPrivateKey(const std::string& pem);
// The same; the error, as above, says which.
absl::StatusOr<OpenSslPtr<EVP_PKEY>> ParsePrivateKey(const std::string& pem);

// InfinitePast: it is none.
absl::Time TimeOf(const ASN1_TIME* time);
// "10.0.0.1", "::1"; empty: these are neither four bytes nor sixteen.
std::string AddressOf(const ASN1_OCTET_STRING* bytes);
// Returns the last common name, which is the most specific one, or null.
const ASN1_STRING* LastCommonName(const X509_NAME* name);
// "CN=name" and the like.
std::string TextOf(const X509_NAME* name);

}  // namespace keel
