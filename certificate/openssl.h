#pragma once

// Smart pointers for OpenSSL's objects, and functions that parse and print them.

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
  // Also frees ASN1_TIME and ASN1_OCTET_STRING, which are aliases of ASN1_STRING.
  void operator()(ASN1_STRING* text) const { ASN1_STRING_free(text); }
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
};
template <typename Thing>
using OpenSslPtr = std::unique_ptr<Thing, OpenSslFree>;

// Empties OpenSSL's error queue and returns its content as one line.
std::string TakeOpenSslErrors();

// Returns the bytes that `write` writes into a memory BIO.
template <typename Write>
std::string WrittenBy(Write write) {
  const OpenSslPtr<BIO> bio(BIO_new(BIO_s_mem()));
  write(bio.get());
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &bytes);
  return {bytes, static_cast<size_t>(size)};
}

// Returns a BIO that reads `bytes`, which must outlive it.
OpenSslPtr<BIO> OpenBytes(const std::string& bytes);
// A passphrase callback that always fails. OpenSSL's default would wait for input at a terminal.
int RefusePassphrase(char* out, int size, int for_writing, void* user);

// Removes the indentation, empty lines and byte order marks that OpenSSL's PEM parser stumbles over.
std::string TidyPem(const std::string& pem);
std::string PemOf(const X509* certificate);
std::string PemOf(const EVP_PKEY* key);

// Returns all certificates in `pem`, or an empty list. Callers should prefix error messages with the file name.
absl::StatusOr<std::vector<OpenSslPtr<X509>>> FindCertificates(const std::string& pem);
// Like FindCertificates(), but fails if `pem` has no certificate. The error says what it contains instead.
absl::StatusOr<std::vector<OpenSslPtr<X509>>> ParseCertificates(const std::string& pem);
// Returns the first private key, even if its PEM label names the wrong encoding. Returns null if the key is missing or
// encrypted.
OpenSslPtr<EVP_PKEY> FindPrivateKey(const std::string& pem);
// Like FindPrivateKey(), but returns an error if the key is missing or encrypted. Callers should prefix the message
// with the file name.
absl::StatusOr<OpenSslPtr<EVP_PKEY>> ParsePrivateKey(const std::string& pem);

// Returns InfinitePast for an invalid time.
absl::Time TimeOf(const ASN1_TIME* time);
// Formats a binary IP address, as in "10.0.0.1" or "::1". Returns an empty string if it is not 4 or 16 bytes long.
std::string AddressOf(const ASN1_OCTET_STRING* bytes);
// Returns the last common name, which is the most specific one, or null.
const ASN1_STRING* LastCommonName(const X509_NAME* name);
// Returns the name in the form "CN=name".
std::string TextOf(const X509_NAME* name);

}  // namespace keel
