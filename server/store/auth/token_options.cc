#include "server/store/auth/token_options.h"

#include <map>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/duration.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"

namespace keel::server {
namespace {

absl::StatusOr<std::string> ReadKeyFile(const std::string& path) {
  if (path.empty()) return "";
  return ReadPemFile(path);
}

absl::StatusOr<TokenOptions> ReadJwtOptions(const std::string& flag) {
  const std::vector<absl::string_view> words = absl::StrSplit(flag, ',', absl::SkipWhitespace());
  if (words.empty() || absl::StripAsciiWhitespace(words.front()) != "jwt") {
    return absl::InvalidArgumentError("write 'simple', or 'jwt,sign-method=ES256,priv-key=FILE'");
  }
  std::map<std::string, std::string> settings = {
      {"sign-method", ""}, {"priv-key", ""}, {"pub-key", ""}, {"ttl", "5m"}, {"accept-foreign", "false"}};
  for (size_t i = 1; i < words.size(); ++i) {
    const std::pair<std::string, std::string> setting =
        absl::StrSplit(absl::StripAsciiWhitespace(words[i]), absl::MaxSplits('=', 1));
    if (!settings.contains(setting.first)) {
      return absl::InvalidArgumentError(
          absl::StrCat("'", setting.first, "' is not one of sign-method, priv-key, pub-key, ttl, accept-foreign"));
    }
    settings[setting.first] = setting.second;
  }
  TokenOptions options;
  if (!ReadDurationText(settings["ttl"], &options.ttl) || options.ttl <= absl::ZeroDuration()) {
    return absl::InvalidArgumentError(absl::StrCat("ttl '", settings["ttl"], "' is no positive duration such as 10m"));
  }
  if (!absl::SimpleAtob(settings["accept-foreign"], &options.accepts_foreign)) {
    return absl::InvalidArgumentError(
        absl::StrCat("accept-foreign '", settings["accept-foreign"], "' is neither true nor false"));
  }
  WarnIfWorldReadable(settings["priv-key"], "the key that signs tokens");
  KEEL_ASSIGN_OR_RETURN(const std::string private_key, ReadKeyFile(settings["priv-key"]));
  KEEL_ASSIGN_OR_RETURN(const std::string public_key, ReadKeyFile(settings["pub-key"]));
  KEEL_ASSIGN_OR_RETURN(options.jwt_key, SigningKey::Parse(settings["sign-method"], private_key, public_key));
  return options;
}

}  // namespace

absl::StatusOr<TokenOptions> ReadTokenOptions(const std::string& flag, absl::Duration simple_ttl) {
  if (flag.empty() || flag == "simple") {
    return simple_ttl > absl::ZeroDuration() ? TokenOptions{.ttl = simple_ttl} : TokenOptions();
  }
  absl::StatusOr<TokenOptions> options = ReadJwtOptions(flag);
  if (options.ok()) return options;
  return absl::InvalidArgumentError(absl::StrCat("--auth-token=", flag, ": ", options.status().message()));
}

}  // namespace keel::server
