#include "server/upkeep/archive/age/header.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/upkeep/archive/age/primitives.h"

namespace keel::server::archive::age {
namespace {

constexpr size_t kBodyColumns = 64;
constexpr std::string_view kMacMark = "\n---";

// One recipient's part of the header.
struct Stanza {
  std::string share;  // The sender's ephemeral public key.
  std::string wrapped_key;
};

absl::Status Malformed() { return absl::DataLossError("the age header is damaged or was changed"); }

std::string ToBase64(const std::string& bytes) {
  std::string text = absl::Base64Escape(bytes);
  std::erase(text, '=');
  return text;
}

// Accepts only the canonical encoding without padding.
absl::StatusOr<std::string> FromBase64(std::string_view text) {
  std::string bytes;
  if (!absl::Base64Unescape(ToAbsl(text), &bytes) || ToBase64(bytes) != text) return Malformed();
  return bytes;
}

std::string WrappingKey(const std::string& shared, const std::string& share, const std::string& recipient) {
  return DeriveKey(shared, share + recipient, "age-encryption.org/v1/X25519");
}

std::string MacLineEnd(std::string_view file_key, std::string_view covered) {
  return absl::StrCat(" ", ToBase64(HmacSha256(DeriveKey(file_key, "", "header"), covered)), "\n");
}

absl::StatusOr<std::string_view> TakeLine(std::string_view* text) {
  const size_t end = text->find('\n');
  if (end == std::string_view::npos) return Malformed();
  return std::exchange(*text, text->substr(end + 1)).substr(0, end);
}

// Returns the X25519 stanzas. Those of other types are checked for their syntax and skipped.
absl::StatusOr<std::vector<Stanza>> ParseStanzas(std::string_view text) {
  std::vector<Stanza> stanzas;
  do {
    KEEL_ASSIGN_OR_RETURN(std::string_view line, TakeLine(&text));
    const std::vector<std::string> words = absl::StrSplit(ToAbsl(line), ' ');
    if (words.size() < 2 || words[0] != "->" || std::count(words.begin(), words.end(), "") > 0 ||
        !std::all_of(line.begin(), line.end(), absl::ascii_isprint)) {
      return Malformed();
    }
    std::string body;
    do {
      KEEL_ASSIGN_OR_RETURN(line, TakeLine(&text));
      if (line.size() > kBodyColumns) return Malformed();
      body.append(line);
    } while (line.size() == kBodyColumns);
    Stanza stanza;
    KEEL_ASSIGN_OR_RETURN(stanza.wrapped_key, FromBase64(body));
    if (words[1] != "X25519") continue;
    if (words.size() != 3 || stanza.wrapped_key.size() != kFileKeyBytes + kTagBytes) return Malformed();
    KEEL_ASSIGN_OR_RETURN(stanza.share, FromBase64(words[2]));
    if (stanza.share.size() != kKeyBytes) return Malformed();
    stanzas.push_back(std::move(stanza));
  } while (!text.empty());
  if (stanzas.size() <= kRecipientsMax) return stanzas;
  return absl::DataLossError(absl::StrCat("the age header has more than ", kRecipientsMax, " recipients"));
}

}  // namespace

absl::StatusOr<std::string> WrapFileKey(std::string_view file_key, const std::vector<Recipient>& recipients) {
  if (recipients.empty()) return absl::InvalidArgumentError("encryption needs a recipient");
  std::string header(kVersionLine);
  for (const Recipient& recipient : recipients) {
    KEEL_ASSIGN_OR_RETURN(const std::string ephemeral, RandomBytes(kKeyBytes));
    KEEL_ASSIGN_OR_RETURN(const std::string share, PublicKeyOf(ephemeral));
    KEEL_ASSIGN_OR_RETURN(const std::string shared, SharedSecret(ephemeral, recipient.public_key));
    const std::string key = WrappingKey(shared, share, recipient.public_key);
    KEEL_ASSIGN_OR_RETURN(const std::string wrapped, Seal(key, std::string(kNonceBytes, '\0'), file_key));
    absl::StrAppend(&header, "-> X25519 ", ToBase64(share), "\n", ToBase64(wrapped), "\n");
  }
  header += "---";
  return header + MacLineEnd(file_key, header);
}

size_t HeaderLength(std::string_view bytes) {
  const size_t mark = bytes.find(kMacMark);
  const size_t end = mark == std::string_view::npos ? mark : bytes.find('\n', mark + 1);
  return end == std::string_view::npos ? 0 : end + 1;
}

absl::StatusOr<std::string> UnwrapFileKey(std::string_view header, const std::vector<Identity>& identities) {
  const size_t mark = header.find(kMacMark);
  const std::string_view covered = header.substr(0, mark + kMacMark.size());
  const std::string_view mac = header.substr(covered.size());
  KEEL_ASSIGN_OR_RETURN(const auto stanzas, ParseStanzas(header.substr(0, mark + 1).substr(kVersionLine.size())));
  for (const Stanza& stanza : stanzas) {
    for (const Identity& identity : identities) {
      const absl::StatusOr<std::string> shared = SharedSecret(identity.secret_key, stanza.share);
      if (!shared.ok()) return Malformed();
      absl::StatusOr<std::string> file_key = Unseal(WrappingKey(*shared, stanza.share, identity.public_key),
                                                    std::string(kNonceBytes, '\0'), stanza.wrapped_key);
      if (absl::IsDataLoss(file_key.status())) continue;
      KEEL_RETURN_IF_ERROR(file_key.status());
      const std::string expected = MacLineEnd(*file_key, covered);
      if (mac.size() != expected.size() || CRYPTO_memcmp(mac.data(), expected.data(), mac.size()) != 0) {
        return Malformed();
      }
      return file_key;
    }
  }
  return absl::PermissionDeniedError(
      stanzas.empty() ? "the file is encrypted to a passphrase or a key that is not X25519; decrypt it with `age -d`"
                      : "the file is encrypted to none of the given identities; add the one of its recipient");
}

}  // namespace keel::server::archive::age
