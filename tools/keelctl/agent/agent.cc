#include "tools/keelctl/agent/agent.h"

#include <algorithm>
#include <csignal>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/frontend/ops/http_access.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/transport/http/client_listener.h"
#include "tools/keelctl/agent/file_sync.h"
#include "tools/keelctl/agent/former_nodes.h"
#include "tools/keelctl/agent/node_lease.h"
#include "tools/keelctl/interrupt.h"

namespace keel::ctl::agent {
namespace {

// A blocking query lasts for ten minutes and a sixteenth at most.
constexpr absl::Duration kReadPatience = absl::Minutes(11);
// A write may have to wait for the members' --lock-grace.
constexpr absl::Duration kWritePatience = absl::Minutes(2);

std::atomic<bool> g_must_reload = false;

// Passes the requests of the host's programs on to a member.
class Relay final : public server::HttpHandler {
 public:
  Relay(const Options& options, MemberLink* link, Registrar* registrar, FileSync* files)
      : access_{.hosts = {options.node, options.listen.host}, .admits_local_hosts = true},
        node_(options.node),
        link_(*link),
        registrar_(*registrar),
        files_(*files) {}

  void Handle(server::HttpRequest request, server::HttpDone done) override {
    if (std::optional<server::HttpResponse> refusal = Refusal(request)) return done(*std::move(refusal));
    const bool leaves = request.path == "/v1/agent/leave";
    if ((leaves || request.path == "/v1/agent/reload") && request.method == "PUT")
      return Control(leaves, CredentialOf(request), std::move(done));
    server::HttpHeaders headers;
    for (const char* name : {"Accept", "Accept-Encoding", "Authorization", "X-Consul-Token"}) {
      if (std::string value = HeaderOf(request, name); !value.empty()) headers.emplace_back(name, std::move(value));
    }
    request.headers = std::move(headers);
    if (HostView::Serves(request)) return registrar_.Read(request, std::move(done));
    absl::StatusOr<HostChange> change = HostChange::Of(request, node_, absl::Now());
    if (change.ok()) return registrar_.Submit(*std::move(change), std::move(done));
    if (!absl::IsNotFound(change.status())) {
      done = [flaw = change.status(), reply = std::move(done)](server::HttpResponse answer) mutable {
        reply(IsOutage(answer) ? server::Text(400, std::string(flaw.message())) : std::move(answer));
      };
    }
    const bool renews = request.path.starts_with("/v1/session/renew/");
    const absl::Duration patience = request.method == "GET" ? kReadPatience
                                    : renews                ? kRenewalPatience
                                                            : kWritePatience;
    link_.Send(std::move(request), patience, std::move(done));
  }

  // Returns the caller that waits for the agent to leave, or null.
  server::HttpDone TakeLeaver() {
    absl::MutexLock lock(&mu_);
    return std::exchange(leaver_, nullptr);
  }

 private:
  // A caller's own token needs the right to the node, as the agent's does.
  void Control(bool leaves, const std::string& credential, server::HttpDone done) {
    if (!credential.empty()) {
      const server::HttpRequest probe{
          .method = "GET", .path = absl::StrCat(server::consul::kAgentRoutes, "state"), .query = "stale"};
      return link_.Send(WithCredential(probe, credential), kRenewalPatience,
                        [this, leaves, reply = std::move(done)](server::HttpResponse answer) mutable {
                          answer.status == 200 ? Control(leaves, "", std::move(reply)) : reply(std::move(answer));
                        });
    }
    if (!leaves) return files_.Reload(std::move(done));
    absl::MutexLock lock(&mu_);
    if (leaver_ != nullptr) return done(server::Text(500, "the agent is already leaving"));
    leaver_ = std::move(done);
  }

  std::optional<server::HttpResponse> Refusal(const server::HttpRequest& request) const {
    if (access_.Refusal(request).has_value())
      return server::Text(403, "the agent serves no web pages, and no other host name than localhost and its node's");
    if (!HeaderOf(request, server::consul::kSecretHeader).empty())
      return server::Text(400, "--members names an agent; give it the members' --listen-consul-urls");
    if (std::ranges::any_of(CredentialOf(request), absl::ascii_iscntrl)) return server::Text(403, "ACL not found");
    // libcurl would cut the query at this character, and so drop the conditions behind it.
    if (request.query.find('#') != std::string::npos) return server::Text(400, "write # in the query as %23");
    if ((request.path != "/" && !request.path.starts_with("/v1/")) ||
        request.path.starts_with(server::consul::kAgentRoutes))
      return server::Text(404, "the agent serves Consul's API below /v1/, and has no such route");
    if (request.method != "GET" && request.method != "PUT" && request.method != "DELETE")
      return server::Text(405, absl::StrCat("method ", request.method, " not allowed"));
    return server::consul::AnswerUncleanPath(request);
  }

  const server::HttpAccess access_;
  const std::string node_;
  MemberLink& link_;
  Registrar& registrar_;
  FileSync& files_;
  absl::Mutex mu_;
  server::HttpDone leaver_ ABSL_GUARDED_BY(mu_);
};

}  // namespace

absl::Status Run(const Options& options, std::ostream& log) {
  if (options.node.empty() || !server::consul::IsHost(options.node))
    return absl::InvalidArgumentError("--node or node_name: '" + options.node +
                                      "' is not a name of letters, digits, dots and dashes");
  KEEL_ASSIGN_OR_RETURN(
      const auto listener,
      server::ClientListener::Bind({.listen = {options.listen}, .too_large_text = "Request body too large"}));
  Interrupt::Install();
  std::signal(SIGHUP, [](int) { g_must_reload = true; });
  std::signal(SIGPIPE, [](int) {});  // Scripts would inherit SIG_IGN.
  absl::Mutex log_mutex;
  const Say say = [&](const std::string& line) {
    absl::MutexLock lock(&log_mutex);
    log << "keelctl agent: " << line << "\n" << std::flush;
  };
  StateFile state_file;
  KEEL_ASSIGN_OR_RETURN(const StoredChanges stored, state_file.Open(options.data_dir, options.node));
  if (!stored.damage.empty()) say(stored.damage);
  MemberLink link(&options);
  Registrar registrar(options.node, stored, &state_file, &link, say);
  HostChecks checks(&options, &link, &registrar, say);
  FileSync files(&options, stored, &link, &registrar, &checks, say);
  const auto on_joined = [&](std::string self) {
    registrar.NoteSelf(std::move(self));
    files.Reload();
  };
  const auto has_caught_up = [&](absl::Time since) { return checks.Confirm(since) && registrar.HasDeliveredAll(); };
  NodeLease lease(&options, &link, say,
                  {on_joined, has_caught_up, [&files] { return files.node_meta(); }, !stored.self.empty()});
  FormerNodes former(&options, stored.former_nodes, &link, &registrar, say);
  Relay relay(options, &link, &registrar, &files);
  bool is_serving = false;
  while (lease.refusal().ok() && !Interrupt::Wait(absl::Milliseconds(is_serving ? 200 : 10))) {
    if (g_must_reload.exchange(false)) files.Reload();
    if (server::HttpDone done = relay.TakeLeaver(); done != nullptr) {
      server::HttpResponse answer = lease.Leave();
      say(answer.status == 200 ? "the node has left"
                               : "cannot remove the node, which fails after --ttl: " + answer.body);
      done(std::move(answer));
      break;
    }
    // Until then callers wait in the listen queue, so that their first request finds the node.
    if (is_serving || !lease.has_tried()) continue;
    listener->Start(&relay);
    is_serving = true;
    say("serving Consul's API at " + listener->addresses().front().ToString());
  }
  listener->Stop();
  link.Stop();
  return lease.refusal();
}

}  // namespace keel::ctl::agent
