#include "server/upkeep/archive/age/keys.h"

#include <cstdint>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/upkeep/archive/age/primitives.h"

namespace keel::server::archive::age {
namespace {

constexpr char kIdentityLabel[] = "age-secret-key-";

bool HasSecretKey(const std::string& text) { return absl::StrContains(absl::AsciiStrToLower(text), kIdentityLabel); }

// Adds five bits to a Bech32 checksum (BIP 173).
uint32_t ExtendBech32(uint32_t checksum, uint32_t value) {
  constexpr uint32_t kGenerator[] = {0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3};
  uint32_t next = ((checksum & 0x1ffffff) << 5) ^ value;
  for (int bit = 0; bit < 5; ++bit) {
    if (((checksum >> (25 + bit)) & 1) != 0) next ^= kGenerator[bit];
  }
  return next;
}

// Decodes a key from Bech32. `label` is the human-readable part in lower case.
std::optional<std::string> DecodeKey(const std::string& label, absl::string_view written) {
  constexpr std::string_view kAlphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
  constexpr size_t kKeyDigits = 52;
  constexpr size_t kChecksumDigits = 6;
  const std::string text = absl::AsciiStrToLower(written);
  if (written != text && written != absl::AsciiStrToUpper(written)) return std::nullopt;
  if (!text.starts_with(label + "1") || text.size() != label.size() + 1 + kKeyDigits + kChecksumDigits) {
    return std::nullopt;
  }
  uint32_t checksum = 1;
  for (const char c : label) checksum = ExtendBech32(checksum, c >> 5);
  checksum = ExtendBech32(checksum, 0);
  for (const char c : label) checksum = ExtendBech32(checksum, c & 31);
  std::string key;
  uint32_t pending = 0;
  int pending_bits = 0;
  for (const char c : text.substr(label.size() + 1)) {
    const size_t digit = kAlphabet.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    checksum = ExtendBech32(checksum, digit);
    if (key.size() == kKeyBytes) continue;
    pending = (pending << 5) | digit;
    pending_bits += 5;
    if (pending_bits < 8) continue;
    pending_bits -= 8;
    key.push_back(static_cast<char>(pending >> pending_bits));
    pending &= (1u << pending_bits) - 1;
  }
  return checksum == 1 && pending == 0 ? std::optional(key) : std::nullopt;
}

}  // namespace

absl::StatusOr<std::vector<Recipient>> ParseRecipients(const std::vector<std::string>& texts) {
  if (texts.size() > kRecipientsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(texts.size(), " recipients are named; the most is ", kRecipientsMax));
  }
  std::vector<Recipient> recipients;
  for (const std::string& text : texts) {
    if (HasSecretKey(text)) {
      return absl::InvalidArgumentError("this is a secret key; give the public key, which `age-keygen -y FILE` prints");
    }
    const std::optional<std::string> key = DecodeKey("age", text);
    if (!key.has_value()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "'", text, "' is no age X25519 public key, or is mistyped; `age-keygen -y FILE` prints one (age1...)"));
    }
    // A trial finds a key of low order now, which would otherwise fail every encryption.
    if (const auto tried = SharedSecret(std::string(kKeyBytes, 'x'), *key); !tried.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("'", text, "' cannot be used: ", tried.status().message()));
    }
    recipients.push_back({*key});
  }
  return recipients;
}

absl::StatusOr<std::vector<Identity>> ParseIdentities(std::string_view text) {
  std::vector<Identity> identities;
  int number = 0;
  for (absl::string_view line : absl::StrSplit(ToAbsl(text), '\n')) {
    ++number;
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line.front() == '#') continue;
    const std::optional<std::string> key = DecodeKey(kIdentityLabel, line);
    if (!key.has_value()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "line ", number, " is no whole X25519 secret key (AGE-SECRET-KEY-1...); name a file that age-keygen wrote"));
    }
    Identity& identity = identities.emplace_back(Identity{.secret_key = *key});
    KEEL_ASSIGN_OR_RETURN(identity.public_key, PublicKeyOf(identity.secret_key));
  }
  if (identities.empty()) return absl::InvalidArgumentError("it holds no key; name a file that age-keygen wrote");
  return identities;
}

absl::StatusOr<std::vector<Identity>> ReadIdentities(const std::vector<std::string>& paths) {
  std::vector<Identity> identities;
  for (const std::string& path : paths) {
    if (absl::StrContains(path, "AGE-SECRET-KEY-1")) {
      return absl::InvalidArgumentError("an identity is named by its file, not by the secret key itself");
    }
    const absl::StatusOr<std::string> text = ReadSmallFile(path);
    const absl::StatusOr<std::vector<Identity>> parsed = text.ok() ? ParseIdentities(*text) : text.status();
    if (!parsed.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("the identity file '", path, "': ", parsed.status().message()));
    }
    identities.insert(identities.end(), parsed->begin(), parsed->end());
  }
  return identities;
}

}  // namespace keel::server::archive::age
