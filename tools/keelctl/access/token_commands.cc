// The commands `token create`, `token list` and `token revoke`.

#include <openssl/rand.h>
#include <algorithm>
#include <memory>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/store/rights/static_tokens.h"
#include "tools/keelctl/access/password_prompt.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/keel_calls.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

// A token is stored as a plain hash and guesses are not slowed down, so it must be too long to guess.
constexpr size_t kSecretBytesMin = 32;

struct TokenFlags {
  std::string subject;
  std::string note;
  bool reads_secret = false;
};

std::string IdOf(const auth::StaticToken& token) { return absl::BytesToHexString(token.hash().substr(0, 8)); }

nlohmann::ordered_json TokenJson(const auth::StaticToken& token) {
  return {{"id", IdOf(token)}, {"user", token.user()}, {"note", token.note()}};
}

absl::StatusOr<std::string> ChooseSecret(Context& context, const TokenFlags& flags) {
  if (flags.reads_secret) {
    KEEL_ASSIGN_OR_RETURN(std::string secret, ReadPassword("Secret: ", context.in, context.err));
    absl::StripAsciiWhitespace(&secret);
    if (secret.size() >= kSecretBytesMin && std::ranges::all_of(secret, absl::ascii_isgraph)) return secret;
    return absl::InvalidArgumentError(absl::StrCat("the secret must be ", kSecretBytesMin,
                                                   " or more random ASCII characters without spaces, such as a UUID"));
  }
  unsigned char bytes[24];
  if (RAND_bytes(bytes, sizeof bytes) != 1) return absl::InternalError("the system gives no random bytes");
  return "keel-" + absl::BytesToHexString({reinterpret_cast<const char*>(bytes), sizeof bytes});
}

absl::Status CreateToken(Context& context, Client& client, const TokenFlags& flags) {
  KEEL_ASSIGN_OR_RETURN(const std::string secret, ChooseSecret(context, flags));
  api::TokenChangeRequest request;
  auth::StaticToken& token = *request.mutable_token();
  token.set_hash(server::HashOfToken(secret));
  token.set_user(flags.subject);
  token.set_note(flags.note);
  KEEL_RETURN_IF_ERROR(CallTokenChange(client, request).status());
  if (context.flags.format == Format::kJson) {
    nlohmann::ordered_json json = TokenJson(token);
    if (!flags.reads_secret) json["secret"] = secret;
    context.out << JsonLine(json);
    return absl::OkStatus();
  }
  context.err << "Token " << IdOf(token) << " stands for " << Printable(token.user())
              << ". Its secret cannot be shown again.\n";
  if (!flags.reads_secret) context.out << secret << "\n";
  return absl::OkStatus();
}

absl::Status ListTokens(Context& context, Client& client, const TokenFlags&) {
  KEEL_ASSIGN_OR_RETURN(const api::TokenResponse listed, CallTokenList(client));
  nlohmann::ordered_json json = nlohmann::ordered_json::array();
  Table table({"id", "user", "note"});
  for (const auth::StaticToken& token : listed.tokens()) {
    json.push_back(TokenJson(token));
    table.AddRow({IdOf(token), Printable(token.user()), Printable(token.note())});
  }
  context.out << (context.flags.format == Format::kJson ? JsonLine(json) : table.ToString());
  return absl::OkStatus();
}

absl::Status RevokeToken(Context& context, Client& client, const TokenFlags& flags) {
  KEEL_ASSIGN_OR_RETURN(const api::TokenResponse listed, CallTokenList(client));
  for (const auth::StaticToken& token : listed.tokens()) {
    if (IdOf(token) != flags.subject) continue;
    api::TokenChangeRequest request;
    *request.mutable_token() = token;
    request.set_revoke(true);
    KEEL_RETURN_IF_ERROR(CallTokenChange(client, request).status());
    context.out << (context.flags.format == Format::kJson ? JsonLine(TokenJson(token))
                                                          : "Token " + IdOf(token) + " revoked\n");
    return absl::OkStatus();
  }
  // The argument is not repeated, because it may be the secret.
  return absl::NotFoundError("no token has this id; `keelctl token list` shows the ids");
}

}  // namespace

void AddTokenCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* group = AddGroup(app, "token", "static tokens, which stand for a user until they are revoked");
  const auto flags = std::make_shared<TokenFlags>();
  const auto add = [&](const char* name, const char* help, absl::Status (*body)(Context&, Client&, const TokenFlags&)) {
    return AddCommand(*group, name, help, Formats::kTextOrJson, context, outcome, [&context, flags, body] {
      const auto client = context.client();
      return client.ok() ? Outcome::Of(body(context, **client, *flags))
                         : Outcome::Of(client.status(), kExitBadConnection);
    });
  };
  CLI::App* create = add("create", "make a token for a user, and print its secret", CreateToken);
  create->add_option("name", flags->subject, "name of the user")->required();
  create->add_option("--note", flags->note, "what the token is for");
  create->add_flag("--read-secret", flags->reads_secret,
                   "take the secret from standard input, such as a token that Consul's clients have");
  add("list", "list the tokens, without their secrets", ListTokens);
  add("revoke", "end a token, also for the requests that are waiting", RevokeToken)
      ->add_option("id", flags->subject, "id of the token")
      ->required();
}

}  // namespace keel::ctl
