// Input: a letter that chooses the parser, and its text.

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "server/layers/zookeeper/sasl/digest_md5.h"
#include "server/layers/zookeeper/sasl/principal_names.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"
#include "tools/keelctl/import/zookeeper_config.h"

namespace keel::fuzz {
namespace zookeeper_logins_target {

namespace zk = server::zookeeper;

bool RunJaas(const std::string& text) {
  const absl::StatusOr<zk::JaasSection> section = zk::ParseJaas(text, "Server");
  if (!section.ok()) return false;
  std::string again = "Server { Module required";
  for (const auto& [user, password] : section->passwords)
    absl::StrAppend(&again, " 'user_", absl::CEscape(user), "'='", absl::CEscape(password), "'");
  KEEL_CHECK(zk::ParseJaas(again + "; };", "Server").value().passwords == section->passwords);
  return true;
}

bool LogsIn(const std::string& response, const std::string& password) {
  const zk::Passwords passwords = {{"app", password}};
  const std::unique_ptr<zk::Mechanism> exchange = zk::NewDigestMd5(&passwords, "n");
  KEEL_CHECK(exchange->Take("").value().proven_name.empty());
  return exchange->Take(response).ok();
}

bool Run(std::string_view input) {
  const uint8_t kind = TakeByte(&input);
  const std::string text(input);
  if (kind == 'j') return RunJaas(text);
  if (kind == 'd') {
    KEEL_CHECK(!LogsIn(text, "another"));
    return LogsIn(text, "pw");
  }
  if (kind == 'r') {
    const auto names = zk::PrincipalNames::Create({.rules = text.substr(0, text.find('\n'))}, "R");
    KEEL_CHECK(!names.ok() || names->IdOf(text.substr(text.find('\n') + 1) + "@R").ends_with("@R"));
    return names.ok();
  }
  ctl::ZooKeeperSettings settings;
  std::vector<std::string> warnings;
  (kind == 'e' ? ctl::ParseJavaOptions : ctl::ParseZooCfg)(text, &settings, &warnings);
  for (const std::string& flag : ctl::KeeldFlagsFor(settings, &warnings)) KEEL_CHECK(flag.starts_with("--")) << flag;
  return !settings.empty();
}

std::vector<std::string> Seeds() {
  return {
      "j/* a */ Client { a.B optional; }; // b\nServer {\n a.B required user_app=\"p\\101\\\"\" keyTab='/k' x=y; };",
      (R"(dusername="a\pp",realm="zk-sasl-md5",nonce="n",cnonce="c",nc=00000001,qop=auth,)"
       R"(digest-uri="zookeeper/zk-sasl-md5",response=01f58c6ddf67ee9a39557ade32ec7a6c)"),
      "rRULE:[2:$1@$0](.*@R)s/(.*)@.*/$1/g RULE:[1:$1] DEFAULT\napp/host",
      "cclientPort : 2181\n#a\nserver.1=h:1:2;3\ntickTime 2000\nsuperUser.1=a\\\n b\nauthProvider.1=a.B\n",
      "eFLAGS=\"-Djute.maxbuffer=0x400000 -Dzookeeper.skipACL=yes\" # -Da=b\n"};
}

}  // namespace zookeeper_logins_target

Target ZooKeeperLoginsTarget() {
  return {"zookeeper_logins", &zookeeper_logins_target::Seeds, &zookeeper_logins_target::Run};
}

}  // namespace keel::fuzz
