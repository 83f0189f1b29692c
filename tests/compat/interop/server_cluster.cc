#include "tests/compat/interop/server_cluster.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "certificate/authority.h"
#include "tests/support/members.h"

namespace keel::interop {
namespace {

constexpr absl::Duration kPatience = absl::Seconds(60);
constexpr absl::Duration kPause = absl::Milliseconds(20);  // Between two looks at another process.
constexpr int kDays = 2;                                   // For which certificates are good.
constexpr char kPassword[] = "stories";                    // Of root, since the stories compact.

// An authority, and what it has signed for three members and a client.
absl::Status MakeCertificates(const std::string& dir) {
  KEEL_RETURN_IF_ERROR(CreateAuthority(dir, "interop", kDays).status());
  for (const char* member : {"n1", "n2", "n3"}) {
    KEEL_RETURN_IF_ERROR(IssueCertificate(dir, {.name = member, .hosts = {}, .days = kDays}).status());
  }
  return IssueCertificate(dir, {.name = "client", .hosts = {}, .is_client_only = true, .days = kDays}).status();
}

}  // namespace

absl::StatusOr<std::unique_ptr<ServerCluster>> ServerCluster::Start(const std::string& server, Transport transport) {
  std::unique_ptr<ServerCluster> started(new ServerCluster(transport));
  const std::string& tls_dir = started->tls_dir_;
  if (!tls_dir.empty()) KEEL_RETURN_IF_ERROR(MakeCertificates(tls_dir));
  const bool login = transport == Transport::kMutualTlsAndLogin;
  // Certificates are still demanded, by the authority's file, but name no user: else JSON requests would be refused.
  std::vector<std::string> flags;
  if (login) flags = {"--client-cert-auth=false", "--bcrypt-cost=4"};
  started->cluster_ =
      NewCluster({.keeld = server, .dir = started->dir_.path(), .extra_flags = flags, .tls_dir = tls_dir});
  const std::vector<std::string> endpoints = absl::StrSplit(started->cluster_.endpoints(), ',');
  ClientOptions options = {.endpoints = endpoints, .user = login ? "root" : "", .password = login ? kPassword : ""};
  if (!tls_dir.empty()) {
    options.tls = {
        .ca_file = tls_dir + "/ca.crt", .cert_file = tls_dir + "/client.crt", .key_file = tls_dir + "/client.key"};
  }
  KEEL_ASSIGN_OR_RETURN(started->client_, Client::Create(options));
  KEEL_RETURN_IF_ERROR(started->cluster_.StartAll());
  KEEL_RETURN_IF_ERROR(started->AwaitAll());
  if (login) KEEL_RETURN_IF_ERROR(started->EnableAuth());
  return started;
}

absl::Status ServerCluster::EnableAuth() {
  const CallOptions patient{.timeout = kPatience};
  KEEL_RETURN_IF_ERROR(client_->auth().AddUser("root", kPassword, patient).status());
  KEEL_RETURN_IF_ERROR(client_->auth().GrantRole("root", "root", patient).status());
  KEEL_RETURN_IF_ERROR(client_->auth().Enable(patient).status());
  demands_login_ = true;
  return AwaitAll();
}

std::string ServerCluster::endpoints() const { return absl::StrReplaceAll(cluster_.endpoints(), {{"https://", ""}}); }

std::vector<std::string> ServerCluster::environment() const {
  if (tls_dir_.empty()) return {};
  const std::string ca = tls_dir_ + "/ca.crt";
  const std::string cert = tls_dir_ + "/client.crt";
  const std::string key = tls_dir_ + "/client.key";
  std::vector<std::string> variables = {"STORIES_CA=" + ca,     "STORIES_CERT=" + cert, "STORIES_KEY=" + key,
                                        "ETCDCTL_CACERT=" + ca, "ETCDCTL_CERT=" + cert, "ETCDCTL_KEY=" + key};
  if (!demands_login_) return variables;
  for (const char* reader : {"STORIES", "ETCDCTL"}) {
    variables.push_back(absl::StrCat(reader, "_USER=root"));
    variables.push_back(absl::StrCat(reader, "_PASSWORD=", kPassword));
  }
  return variables;
}

absl::StatusOr<std::string> ServerCluster::KillNext() {
  if (down_) return absl::FailedPreconditionError("one member is down already, a second would end the quorum");
  KEEL_ASSIGN_OR_RETURN(const int leader, Leader());
  int victim = leader;
  for (int i = 0; was_killed_[victim] && i < cluster_.size(); ++i) victim = i;
  cluster_.Kill(victim);
  was_killed_[victim] = true;
  down_ = victim;
  return absl::StrCat(cluster_.name(victim), victim == leader ? ", which led" : ", a follower");
}

absl::Status ServerCluster::RestartKilled() {
  if (!down_) return absl::FailedPreconditionError("no member is down");
  KEEL_RETURN_IF_ERROR(cluster_.Start(*down_));
  down_.reset();
  return AwaitAll();
}

absl::Status ServerCluster::AwaitAll() {
  const auto probe = [this](const std::string& endpoint) {
    return client_->kv().Get("ready", {}, {.timeout = absl::Seconds(2), .endpoint = endpoint}).status();
  };
  for (int i = 0; i < cluster_.size(); ++i) KEEL_RETURN_IF_ERROR(AwaitMember(cluster_, i, probe));
  return absl::OkStatus();
}

absl::StatusOr<int> ServerCluster::Leader() {
  const absl::Time deadline = absl::Now() + kPatience;
  while (absl::Now() < deadline) {
    for (int i = 0; i < cluster_.size(); ++i) {
      const auto status = client_->maintenance().Status(cluster_.endpoint(i), {.timeout = absl::Seconds(2)});
      if (status.ok() && status->is_leader()) return i;
    }
    absl::SleepFor(kPause);
  }
  return absl::DeadlineExceededError("no member leads");
}

}  // namespace keel::interop
