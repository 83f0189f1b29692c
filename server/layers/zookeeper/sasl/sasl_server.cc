#include "server/layers/zookeeper/sasl/sasl_server.h"

#include "absl/strings/str_cat.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/sasl/digest_md5.h"
#include "server/layers/zookeeper/sasl/kerberos.h"

namespace keel::server::zookeeper {
namespace {

constexpr char kGssTokenTag = 0x60;

absl::StatusOr<JaasSection> ReadJaasFile(const SaslServer::Options& options) {
  if (options.jaas_file.empty()) return JaasSection();
  KEEL_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(options.jaas_file));
  KEEL_ASSIGN_OR_RETURN(JaasSection section, ParseJaas(text, options.jaas_section));
  if (!section.passwords.empty() || !section.keytab.empty() || !options.keytab.empty()) return section;
  return absl::InvalidArgumentError(
      absl::StrCat("its section ", options.jaas_section, " has neither an option user_NAME nor keyTab"));
}

absl::Status AboutSetting(const std::string& setting, const absl::Status& status) {
  return status.ok() ? status : absl::InvalidArgumentError(absl::StrCat(setting, ": ", status.message()));
}

}  // namespace

absl::StatusOr<std::shared_ptr<const SaslServer>> SaslServer::Load(const Options& options) {
  if (options.jaas_file.empty() && options.keytab.empty()) return nullptr;
  absl::StatusOr<JaasSection> logins = ReadJaasFile(options);
  KEEL_RETURN_IF_ERROR(AboutSetting("--zookeeper-jaas-file=" + options.jaas_file, logins.status()));
  if (!options.keytab.empty()) logins->keytab = options.keytab;
  const std::string realm = DefaultRealm();
  if (!logins->keytab.empty()) {
    KEEL_RETURN_IF_ERROR(
        AboutSetting(options.keytab.empty() ? "the keyTab of --zookeeper-jaas-file" : "--zookeeper-keytab",
                     CheckKeytab(logins->keytab)));
    if (realm.empty() && options.names.rules == "DEFAULT" &&
        (options.names.removes_host || options.names.removes_realm))
      return absl::InvalidArgumentError(
          "no principal's name would be shortened; set default_realm in krb5.conf, or --zookeeper-auth-to-local");
  }
  absl::StatusOr<PrincipalNames> names = PrincipalNames::Create(options.names, realm);
  KEEL_RETURN_IF_ERROR(AboutSetting("--zookeeper-auth-to-local", names.status()));
  auto server = std::make_shared<SaslServer>();
  server->logins_ = *std::move(logins);
  server->names_ = *std::move(names);
  return server;
}

absl::StatusOr<std::unique_ptr<Mechanism>> SaslServer::Begin(std::string_view token, std::string nonce) const {
  if (token.starts_with(kGssTokenTag)) {
    if (logins_.keytab.empty())
      return absl::FailedPreconditionError("the client uses Kerberos; set --zookeeper-keytab");
    return NewKerberos(logins_.keytab);
  }
  if (!token.empty())
    return absl::InvalidArgumentError("the first token belongs neither to DIGEST-MD5 nor to Kerberos");
  if (logins_.passwords.empty())
    return absl::FailedPreconditionError("the client uses DIGEST-MD5; list its user in --zookeeper-jaas-file");
  return NewDigestMd5(&logins_.passwords, std::move(nonce));
}

}  // namespace keel::server::zookeeper
