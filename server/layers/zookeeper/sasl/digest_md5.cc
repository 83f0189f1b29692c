#include "server/layers/zookeeper/sasl/digest_md5.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace keel::server::zookeeper {
namespace {

constexpr char kDigestRealm[] = "zk-sasl-md5";
constexpr size_t kDigestResponseBytesMax = 4096;

using Directives = std::map<std::string, std::string>;

// Returns an empty string if OpenSSL forbids MD5.
std::string Md5(const std::string& text) {
  std::string hash(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  if (EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(hash.data()), &size, EVP_md5(), nullptr) !=
      1)
    return "";
  return hash.substr(0, size);
}

std::string HexMd5(const std::string& text) { return absl::BytesToHexString(Md5(text)); }

// Returns the text itself if it has other characters.
std::string InLatin1(const std::string& utf8) {
  std::string latin;
  for (size_t i = 0; i < utf8.size(); ++i) {
    const auto first = static_cast<unsigned char>(utf8[i]);
    if (first >= 0x80 && ((first != 0xc2 && first != 0xc3) || i + 1 == utf8.size())) return utf8;
    latin += static_cast<char>(first < 0x80 ? first : (first & 3) << 6 | (utf8[++i] & 0x3f));
  }
  return latin;
}

// Parses `name=value,name="value"`. Returns nullopt if that is malformed, or has a name twice.
std::optional<Directives> ParseDirectives(const std::string& text) {
  constexpr char kSeparators[] = ", \t\r\n";
  Directives directives;
  for (size_t at = text.find_first_not_of(kSeparators); at < text.size();
       at = text.find_first_not_of(kSeparators, at)) {
    const size_t equals = text.find('=', at);
    if (equals == std::string::npos) return std::nullopt;
    const auto [directive, is_new] =
        directives.try_emplace(absl::AsciiStrToLower(absl::StripAsciiWhitespace(text.substr(at, equals - at))));
    at = text.find_first_not_of(" \t", equals + 1);
    if (!is_new || at == std::string::npos) return std::nullopt;
    if (text[at] != '"') {
      const size_t begin = std::exchange(at, text.find_first_of(kSeparators, at));
      directive->second = text.substr(begin, at - begin);
      continue;
    }
    for (++at; at < text.size() && text[at] != '"'; ++at) {
      if (text[at] == '\\') ++at;
      directive->second += text[at];
    }
    if (at++ >= text.size()) return std::nullopt;
  }
  return directives;
}

class DigestMd5 final : public Mechanism {
 public:
  DigestMd5(const Passwords* passwords, std::string nonce) : passwords_(*passwords), nonce_(std::move(nonce)) {}

  absl::StatusOr<Step> Take(const std::string& token) override {
    if (Md5("").empty()) return absl::FailedPreconditionError("this system's OpenSSL forbids MD5; use Kerberos");
    if (!std::exchange(has_challenged_, true))
      return Step{absl::StrCat("realm=\"", kDigestRealm, "\",nonce=\"", nonce_, "\",charset=utf-8,algorithm=md5-sess")};
    if (token.size() <= kDigestResponseBytesMax) sent_ = ParseDirectives(token).value_or(Directives());
    if (sent_["nonce"] != nonce_ || sent_["nc"] != "00000001" || sent_["cnonce"].empty() ||
        sent_["realm"] != kDigestRealm || sent_.try_emplace("qop", "auth").first->second != "auth" ||
        !absl::EqualsIgnoreCase(sent_["digest-uri"], absl::StrCat("zookeeper/", kDigestRealm))) {
      return absl::InvalidArgumentError("the DIGEST-MD5 response is malformed, or does not fit the challenge");
    }
    const auto known = passwords_.find(sent_["username"]);
    // An unknown name is not logged, because it may be a password.
    if (known == passwords_.end() || known->first.empty())
      return absl::UnauthenticatedError("--zookeeper-jaas-file does not list the user");
    const auto& [user, password] = *known;
    // The RFC asks for Latin-1 where that fits, but some clients always hash UTF-8.
    for (const std::string& secret : {absl::StrCat(InLatin1(user), ":", kDigestRealm, ":", InLatin1(password)),
                                      absl::StrCat(user, ":", kDigestRealm, ":", password)}) {
      const std::string right = Proof(secret, "AUTHENTICATE");
      const std::string& given = sent_["response"];
      if (given.size() == right.size() && CRYPTO_memcmp(given.data(), right.data(), right.size()) == 0)
        return Step{"rspauth=" + Proof(secret, ""), user};
    }
    return absl::UnauthenticatedError("the password of " + user + " is wrong");
  }

 private:
  std::string Proof(const std::string& secret, const char* method) {
    const std::string a1 = absl::StrCat(Md5(secret), ":", nonce_, ":", sent_["cnonce"],
                                        sent_.contains("authzid") ? ":" + sent_["authzid"] : "");
    const std::string a2 = absl::StrCat(method, ":", sent_["digest-uri"]);
    return HexMd5(absl::StrCat(HexMd5(a1), ":", nonce_, ":", sent_["nc"], ":", sent_["cnonce"], ":auth:", HexMd5(a2)));
  }

  const Passwords& passwords_;
  const std::string nonce_;
  bool has_challenged_ = false;
  Directives sent_;
};

}  // namespace

std::unique_ptr<Mechanism> NewDigestMd5(const Passwords* passwords, std::string nonce) {
  return std::make_unique<DigestMd5>(passwords, std::move(nonce));
}

}  // namespace keel::server::zookeeper
