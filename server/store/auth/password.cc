#include "server/store/auth/password.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <sys/prctl.h>

#include <cstring>
#include <memory>
#include <mutex>

namespace keel::server {
namespace {

constexpr size_t kPasswordBytesMax = 72;

// Returns the hash, or an empty string if `setting` does not begin with a bcrypt version, cost and salt.
std::string Bcrypt(const std::string& password, const std::string& setting) {
  if (!setting.starts_with("$2")) return "";
  const auto scratch = std::make_unique<crypt_data>();
  // Truncates the password, as did older releases of etcd that accepted longer ones.
  password.copy(scratch->input, kPasswordBytesMax);
  const char* const result = crypt_r(scratch->input, setting.c_str(), scratch.get());
  std::string hash = result == nullptr || result[0] == '*' ? "" : result;
  explicit_bzero(scratch.get(), sizeof(crypt_data));
  return hash;
}

}  // namespace

absl::StatusOr<std::string> HashPassword(const std::string& password, int cost) {
  if (password.size() > kPasswordBytesMax) return absl::UnknownError("bcrypt: password length exceeds 72 bytes");
  if (password.find('\0') != std::string::npos) {
    return absl::InvalidArgumentError("the password holds a zero byte; choose one without");
  }
  char salt[CRYPT_GENSALT_OUTPUT_SIZE] = "";
  crypt_gensalt_rn("$2a$", static_cast<unsigned long>(cost), nullptr, 0, salt, sizeof salt);
  std::string hash = Bcrypt(password, salt);
  if (hash.empty()) return absl::InternalError("this machine's libcrypt cannot make a bcrypt hash");
  return hash;
}

bool MatchesHash(const std::string& password, const std::string& hash) {
  const std::string computed = Bcrypt(password, hash);
  return password.find('\0') == std::string::npos && !hash.empty() && computed.size() == hash.size() &&
         CRYPTO_memcmp(computed.data(), hash.data(), hash.size()) == 0;
}

void Wipe(std::string* secret) {
  secret->resize(secret->capacity());
  explicit_bzero(secret->data(), secret->size());
  secret->clear();
}

void ForbidCoreDumps() {
  static std::once_flag once;
  std::call_once(once, [] { prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); });
}

}  // namespace keel::server
