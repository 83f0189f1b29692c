// The global flags that stand for others: --context, --certs-dir, --discovery-srv and --password-file.

#include <unistd.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "server/transport/net/name_lookup.h"
#include "tools/keelctl/context/saved_contexts.h"
#include "tools/keelctl/global_flags.h"

namespace keel::ctl {

std::map<std::string, std::string*> RawFlags::ContextFields() {
  return {{"endpoints", &endpoints_},
          {"discovery-srv", &discovery_srv_},
          {"discovery-srv-name", &discovery_srv_name_},
          {"certs-dir", &certs_dir_},
          {"cacert", &tls_.cacert},
          {"cert", &tls_.cert},
          {"key", &tls_.key},
          {"user", &user_},
          {"password-file", &password_file_},
          {"zone", &zone_}};
}

// The current context applies only if nothing else names a cluster, so that its credentials go to no other one.
absl::Status RawFlags::ApplyContext(GlobalFlags* flags) {
  const bool is_named = app_->count("--context") > 0;
  if (!is_named && (flags->endpoints_given || app_->got_subcommand("context"))) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(SavedContexts saved, SavedContexts::Load());
  const std::string name = is_named || !context_.empty() ? context_ : saved.current;
  if (name.empty() && !is_named) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(saved.CheckHas(name));
  SavedContexts::Flags& kept = saved.contexts[name];
  if (!user_.empty() && user_ != kept["user"] && (!is_named || app_->count("--user") > 0)) kept.erase("password-file");
  for (const auto& [flag, field] : ContextFields()) {
    // Flags overrule a context. Variables overrule only one that the command line does not name.
    if (app_->count("--" + flag) == 0 && (is_named || FromEnvironment(flag).empty())) *field = kept[flag];
  }
  flags->endpoints_given = true;
  return absl::OkStatus();
}

absl::Status RawFlags::ExpandCertsDir() {
  if (tls_.cacert.empty()) tls_.cacert = certs_dir_ + "/ca.crt";
  if (access(tls_.cacert.c_str(), R_OK) != 0) {
    return absl::NotFoundError(absl::StrCat("cannot read ", tls_.cacert, "; `keelctl cert init` fills --certs-dir"));
  }
  if (!tls_.cert.empty() || !tls_.key.empty()) return absl::OkStatus();
  if (const auto pair = FindPair(certs_dir_, {user_.substr(0, user_.find(':')), "client", "root", "tls"});
      pair.has_value()) {
    tls_.cert = pair->cert;
    tls_.key = pair->key;
  }
  return absl::OkStatus();
}

absl::Status RawFlags::DiscoverEndpoints() {
  KEEL_ASSIGN_OR_RETURN(std::vector<Url> urls,
                        server::LookUpServiceUrls("etcd-client", discovery_srv_name_, discovery_srv_));
  // DNS must not talk a client that wants TLS into plain text.
  if (tls_.wanted()) std::erase_if(urls, [](const Url& url) { return !url.is_tls(); });
  if (urls.empty()) return absl::UnavailableError(absl::StrCat("the SRV records of ", discovery_srv_, " offer no TLS"));
  endpoints_ = absl::StrJoin(urls, ",", [](std::string* out, const Url& url) { *out += url.ToString(); });
  return absl::OkStatus();
}

absl::Status RawFlags::ExpandConnection(GlobalFlags* flags) {
  flags->endpoints_given =
      app_->count("--endpoints") > 0 || !FromEnvironment("endpoints").empty() || !discovery_srv_.empty();
  // These commands connect to nobody, and `cert` makes the files that the others need.
  const bool is_local = std::ranges::any_of(std::array{"cert", "version", "man", "completion"},
                                            [this](const char* name) { return app_->got_subcommand(name); });
  if (!is_local) KEEL_RETURN_IF_ERROR(ApplyContext(flags));
  for (const auto& [flag, field] : ContextFields()) {
    if (!field->empty()) flags->for_context[flag] = *field;
  }
  if (is_local) return absl::OkStatus();
  if (!certs_dir_.empty()) KEEL_RETURN_IF_ERROR(ExpandCertsDir());
  const bool has_endpoints =
      app_->count("--endpoints") > 0 || (app_->count("--context") == 0 && !FromEnvironment("endpoints").empty());
  if (!discovery_srv_.empty() && !has_endpoints) KEEL_RETURN_IF_ERROR(DiscoverEndpoints());
  if (password_file_.empty() || app_->count("--password") > 0 || user_.find(':') != std::string::npos)
    return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(flags->password, ReadPasswordFile(password_file_));
  return absl::OkStatus();
}

}  // namespace keel::ctl
