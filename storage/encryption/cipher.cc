#include "storage/encryption/cipher.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/sha256.h"
#include "base/string_view.h"

namespace keel::storage {
namespace {

constexpr size_t kAesBlockBytes = 16;
constexpr size_t kCipherStepBytes = size_t{1} << 30;  // OpenSSL takes lengths as int.

using CipherContext = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;

CipherContext StartCipher(const EVP_CIPHER* cipher, const unsigned char* key, const unsigned char* iv, bool encrypts) {
  CipherContext context(EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  KEEL_CHECK(context != nullptr && EVP_CipherInit_ex2(context.get(), cipher, key, iv, encrypts, nullptr) == 1)
      << "OpenSSL cannot set up AES-256";
  return context;
}

bool RunCipher(const CipherContext& context, const void* in, size_t size, void* out) {
  int written = 0;
  return EVP_CipherUpdate(context.get(), static_cast<unsigned char*>(out), &written,
                          static_cast<const unsigned char*>(in), static_cast<int>(size)) == 1 &&
         written > 0;
}

absl::Status NotAKey(const std::string& what) {
  return absl::InvalidArgumentError(
      absl::StrCat(what, "; a key is 32 random bytes, raw or in base64, as from `openssl rand -base64 32`"));
}

}  // namespace

DataKey DataKey::Generate() {
  DataKey key;
  KEEL_CHECK(RAND_priv_bytes(key.bytes_.data(), kEncryptionKeyBytes) == 1) << "OpenSSL has no random bytes";
  return key;
}

void DataKey::Apply(uint64_t offset, char* bytes, size_t size) const {
  // The cipher is fetched once, because OpenSSL would otherwise look it up under a lock at every call.
  static const EVP_CIPHER* const kCipher = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
  unsigned char block[kAesBlockBytes] = {};
  const uint64_t counter = __builtin_bswap64(offset / kAesBlockBytes);
  std::memcpy(block + kAesBlockBytes - sizeof counter, &counter, sizeof counter);
  const CipherContext context = StartCipher(kCipher, bytes_.data(), block, /*encrypts=*/true);
  const size_t skipped = offset % kAesBlockBytes;
  KEEL_CHECK(skipped == 0 || RunCipher(context, block, skipped, block));
  for (size_t done = 0; done < size; done += kCipherStepBytes) {
    KEEL_CHECK(RunCipher(context, bytes + done, std::min(kCipherStepBytes, size - done), bytes + done));
  }
}

MasterKey::MasterKey(std::string_view bytes) {
  std::ranges::copy(bytes, bytes_.begin());
  Sha256 digest;
  digest.Update("keel key id");
  digest.Update(bytes);
  id_ = absl::BytesToHexString(digest.Finish().substr(0, kKeyIdBytes));
}

absl::StatusOr<MasterKey> MasterKey::Parse(std::string_view text) {
  const absl::string_view trimmed = absl::StripAsciiWhitespace(ToAbsl(text));
  if (trimmed.empty()) return NotAKey("is empty");
  // Fewer than one in 10^13 random keys looks like text. So 32 characters are a password, or a short key in base64.
  const bool is_text =
      std::ranges::all_of(text, [](char c) { return absl::ascii_isprint(c) || absl::ascii_isspace(c); });
  std::string bytes(text);
  if (is_text && !absl::Base64Unescape(trimmed, &bytes)) return NotAKey("is text, but not base64");
  if (bytes.size() != kEncryptionKeyBytes) {
    return NotAKey(absl::StrCat("holds ", bytes.size(), " bytes", is_text ? " in base64" : ""));
  }
  if (bytes.find_first_not_of(bytes.front()) == std::string::npos) return NotAKey("repeats a single byte");
  return MasterKey(bytes);
}

std::string MasterKey::Wrap(const DataKey& key) const {
  std::string wrapped(kWrappedKeyBytes, '\0');
  const CipherContext context = StartCipher(EVP_aes_256_wrap(), bytes_.data(), nullptr, /*encrypts=*/true);
  KEEL_CHECK(RunCipher(context, key.bytes_.data(), key.bytes_.size(), wrapped.data()));
  return wrapped;
}

std::optional<DataKey> MasterKey::Unwrap(std::string_view wrapped) const {
  const CipherContext context = StartCipher(EVP_aes_256_wrap(), bytes_.data(), nullptr, /*encrypts=*/false);
  unsigned char unwrapped[kWrappedKeyBytes + kAesBlockBytes];
  if (wrapped.size() != kWrappedKeyBytes || !RunCipher(context, wrapped.data(), wrapped.size(), unwrapped)) {
    ERR_clear_error();  // TLS on this thread would otherwise report the error as its own.
    return std::nullopt;
  }
  DataKey key;
  std::copy_n(unwrapped, kEncryptionKeyBytes, key.bytes_.begin());
  return key;
}

std::string MasterKey::Hmac(std::string_view message) const {
  return HmacSha256({reinterpret_cast<const char*>(bytes_.data()), bytes_.size()}, message);
}

}  // namespace keel::storage
