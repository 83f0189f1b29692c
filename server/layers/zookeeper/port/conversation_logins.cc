// Takes the logins of a conversation. They belong to its connection, and not to its session.

#include <openssl/evp.h>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/port/conversation.h"

namespace keel::server::zookeeper {
namespace {

constexpr size_t kIdentitiesMax = 32;
constexpr size_t kSaslTokenBytesMax = 64 << 10;  // The tickets of Active Directory can be nearly this large.

// `credentials` are "user:password".
std::optional<Identity> DigestOf(const std::string& credentials, const std::string& algorithm) {
  std::string hash(EVP_MAX_MD_SIZE, '\0');
  size_t size = 0;
  if (EVP_Q_digest(nullptr, algorithm.c_str(), nullptr, credentials.data(), credentials.size(),
                   reinterpret_cast<unsigned char*>(hash.data()), &size) != 1)
    return std::nullopt;
  return Identity{"digest",
                  credentials.substr(0, credentials.find(':')) + ":" + absl::Base64Escape(hash.substr(0, size))};
}

bool IsSuperuser(const Identity& who, const Options& options) {
  if (who.scheme == kSaslScheme) return std::ranges::count(options.super_users, who.id) > 0;
  return !who.id.empty() &&
         (who == Identity{"digest", options.super_digest} || who == Identity{"x509", options.super_certificate});
}

}  // namespace

bool Conversation::AddIdentity(const Identity& proven) {
  if (std::ranges::count(identities_, proven) > 0) return true;
  identities_.push_back(proven);
  if (service_.options_.skips_acls || IsSuperuser(proven, service_.options_))
    AddIdentity({std::string(kSuperScheme), ""});
  if (identities_.size() > kIdentitiesMax || Encode(identities_).size() > kAclBytesMax) return false;
  // A name must not pass for two logins.
  if (proven.scheme != "ip" && proven.scheme != kSuperScheme)
    handle_->NoteLogin(proven.scheme + ":" + absl::StrReplaceAll(UserOf(proven), {{"%", "%25"}, {" ", "%20"}}));
  return true;
}

void Conversation::LogIn(const Frame& frame) {
  int32_t unused = 0;
  std::string scheme, credentials;
  if (!JuteReader(frame.body()).Read(unused, scheme, credentials)) return Drain();
  const std::optional<Identity> digest =
      scheme == "digest" ? DigestOf(credentials, service_.options_.digest_algorithm) : std::nullopt;
  // The connection itself has proven an address or a certificate.
  const bool is_proven =
      (scheme == "ip" || scheme == "x509") && std::ranges::count(identities_, scheme, &Identity::scheme) > 0;
  if (is_proven || (digest.has_value() && AddIdentity(*digest))) return Answer(frame.xid, {});
  AuditLogin(errors::kLoginFailed());
  Answer(frame.xid, {.error = Error::kAuthFailed});
  Refuse(absl::InvalidArgumentError(digest.has_value()
                                        ? "the connection has too many logins, or too long ones"
                                        : "a login has neither the scheme digest nor ip, nor x509 with a certificate"));
}

void Conversation::TakeSaslToken(const Frame& frame) {
  const auto fail = [&](const char* why) { AnswerSasl(frame.xid, absl::InvalidArgumentError(why)); };
  const SaslServer* const server = service_.options_.sasl.get();
  std::string token;
  if (server == nullptr) return fail("SASL is off; set --zookeeper-jaas-file or --zookeeper-keytab");
  if (!JuteReader(frame.body()).Read(token) || token.size() > kSaslTokenBytesMax)
    return fail("a token is cut, or larger than 64 KiB");
  if (!std::exchange(has_begun_sasl_, true)) {
    const auto& random = service_.host_.random;
    absl::StatusOr<std::unique_ptr<Mechanism>> begun =
        server->Begin(token, absl::Base64Escape(Encode(random(), random(), random())));
    if (!begun.ok()) return AnswerSasl(frame.xid, begun.status());
    sasl_ = *std::move(begun);
  }
  if (sasl_ == nullptr) return fail("the connection has had its one exchange");
  // Kerberos reads and writes files, for which the pings of others must not wait.
  is_waiting_ = true;
  service_.logins_.Run(
      [this, handle = handle_, weak = std::weak_ptr(sasl_), token = std::move(token), xid = frame.xid] {
        if (const std::shared_ptr<Mechanism> mechanism = weak.lock())
          handle->Resume(0, [this, xid, step = mechanism->Take(token)](const TreeView&) { AnswerSasl(xid, step); });
      });
}

void Conversation::AnswerSasl(int32_t xid, const absl::StatusOr<Mechanism::Step>& step) {
  if (step.ok() && step->proven_name.empty()) return Answer(xid, {.body = Encode(step->token)});
  const Options& options = service_.options_;
  sasl_ = nullptr;
  if (step.ok() && AddIdentity({std::string(kSaslScheme), options.sasl->names().IdOf(step->proven_name)})) {
    AuditLogin(absl::OkStatus());
    return Answer(xid, {.body = Encode(step->token)});
  }
  AuditLogin(errors::kLoginFailed());
  service_.NoteRefusal(
      handle_->address(),
      absl::UnauthenticatedError(absl::StrCat(
          "its SASL login has failed: ", step.ok() ? "the connection has too many logins" : step.status().message())));
  const bool is_required = std::ranges::count(options.required_logins, kSaslScheme) > 0;
  const bool goes_on = options.allows_failed_sasl && !is_required && !step.ok();
  // Java's client reads the token whatever the error, and reconnects for ever if there is none.
  Answer(xid, {.error = goes_on ? Error::kOk : Error::kAuthFailed, .body = Encode(Data())});
  if (!goes_on) Drain();
}

void Conversation::AuditLogin(const absl::Status& outcome) {
  if (!outcome.ok()) ++service_.counts_.failed_logins;
  store_.Guard(
      handle_->CallerOf("login"), {.needs = {.who = Needs::Who::kAnyUser}},
      [outcome](const Caller&, Done done) { done(outcome); }, [handle = handle_](const absl::Status&) {});
}

bool Conversation::RefusesWithoutLogin(const Frame& frame) {
  const std::vector<std::string>& schemes = service_.options_.required_logins;
  if (schemes.empty() || frame.type == Op::kSasl || frame.type == Op::kAuth || frame.type == Op::kCloseSession)
    return false;
  if (std::ranges::find_first_of(identities_, schemes, {}, &Identity::scheme) != identities_.end()) return false;
  AuditLogin(errors::kLoginFailed());
  Answer(frame.xid, {.error = Error::kLoginRequired});
  Refuse(absl::UnauthenticatedError(
      "it has not logged in, which --zookeeper-required-logins=" + absl::StrJoin(schemes, ",") + " demands"));
  return true;
}

}  // namespace keel::server::zookeeper
