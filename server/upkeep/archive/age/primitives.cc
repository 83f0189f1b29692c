#include "server/upkeep/archive/age/primitives.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace keel::server::archive::age {
namespace {

template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

const unsigned char* In(std::string_view bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); }
unsigned char* Out(std::string& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

absl::Status Failed(const char* what) {
  ERR_clear_error();  // A TLS connection on this thread would take the error for its own.
  return absl::InternalError(absl::StrCat("OpenSSL cannot compute ", what));
}

Owned<EVP_PKEY> SecretKey(std::string_view bytes) {
  return {EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, In(bytes), bytes.size()), EVP_PKEY_free};
}

}  // namespace

absl::StatusOr<std::string> RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  if (RAND_bytes(Out(bytes), static_cast<int>(count)) != 1) return Failed("random bytes");
  return bytes;
}

std::string DeriveKey(std::string_view secret, std::string_view salt, std::string_view info) {
  // The key is as long as the hash, so the expansion has only its first block.
  return HmacSha256(HmacSha256(salt, secret), std::string(info) + '\x01');
}

absl::StatusOr<std::string> PublicKeyOf(std::string_view secret_key) {
  const Owned<EVP_PKEY> key = SecretKey(secret_key);
  std::string bytes(kKeyBytes, '\0');
  size_t size = bytes.size();
  if (key == nullptr || EVP_PKEY_get_raw_public_key(key.get(), Out(bytes), &size) != 1) return Failed("X25519");
  return bytes;
}

absl::StatusOr<std::string> SharedSecret(std::string_view secret_key, std::string_view public_key) {
  const Owned<EVP_PKEY> own = SecretKey(secret_key);
  const Owned<EVP_PKEY> peer(EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, nullptr, In(public_key), public_key.size()),
                             EVP_PKEY_free);
  if (own == nullptr || peer == nullptr) return Failed("X25519");
  const Owned<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new(own.get(), nullptr), EVP_PKEY_CTX_free);
  std::string shared(kKeyBytes, '\0');
  size_t size = shared.size();
  if (context == nullptr || EVP_PKEY_derive_init(context.get()) != 1 ||
      EVP_PKEY_derive_set_peer(context.get(), peer.get()) != 1 ||
      EVP_PKEY_derive(context.get(), Out(shared), &size) != 1) {
    return Failed("X25519 with this public key");
  }
  return shared;
}

absl::StatusOr<std::string> Seal(std::string_view key, std::string_view nonce, std::string_view plain) {
  const Owned<EVP_CIPHER_CTX> context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  std::string sealed(plain.size() + kTagBytes, '\0');
  int size = 0;
  if (context == nullptr ||
      EVP_EncryptInit_ex(context.get(), EVP_chacha20_poly1305(), nullptr, In(key), In(nonce)) != 1 ||
      EVP_EncryptUpdate(context.get(), Out(sealed), &size, In(plain), static_cast<int>(plain.size())) != 1 ||
      EVP_EncryptFinal_ex(context.get(), Out(sealed) + plain.size(), &size) != 1 ||
      EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, Out(sealed) + plain.size()) != 1) {
    return Failed("ChaCha20-Poly1305");
  }
  return sealed;
}

absl::StatusOr<std::string> Unseal(std::string_view key, std::string_view nonce, std::string_view sealed) {
  if (sealed.size() < kTagBytes) return absl::DataLossError("the authentication tag is missing");
  const Owned<EVP_CIPHER_CTX> context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  std::string plain(sealed.size() - kTagBytes, '\0');
  std::string tag(sealed.substr(plain.size()));
  int size = 0;
  if (context == nullptr ||
      EVP_DecryptInit_ex(context.get(), EVP_chacha20_poly1305(), nullptr, In(key), In(nonce)) != 1 ||
      EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) != 1 ||
      EVP_DecryptUpdate(context.get(), Out(plain), &size, In(sealed), static_cast<int>(plain.size())) != 1) {
    return Failed("ChaCha20-Poly1305");
  }
  if (EVP_DecryptFinal_ex(context.get(), Out(plain) + plain.size(), &size) == 1) return plain;
  ERR_clear_error();
  return absl::DataLossError("the authentication tag does not match");
}

}  // namespace keel::server::archive::age
