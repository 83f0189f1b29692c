// The routes below /v1/session.

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/locate.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {
namespace {

std::string NewSessionId() {
  std::string id = absl::StrFormat("%016x%016x", Random::EntropySeed(), Random::EntropySeed());
  for (const size_t dash : {8u, 13u, 18u, 23u}) id.insert(dash, 1, '-');
  return id;
}

absl::Status AuthorizeSession(const ApiCall& call, rest::Reading& reading, const consulpb::Session& session) {
  CommandContext context{{reading.keys(), "", std::bind_front(&rest::Reading::Authorize, &reading)}};
  if (!call.options.opens_unowned_sessions) context.unowned_sessions = UnownedSessions::kGuardedByTheirKeys;
  return AuthorizeUse(session, context);
}

// Lists the caller's sessions below a prefix that `wanted` accepts.
absl::Status BlockOnSessions(ApiCall& call, const std::string& prefix,
                             const std::function<bool(const consulpb::Session&)>& wanted) {
  return call.Block(
      rest::NeedsToList({prefix}), [&call, prefix, wanted](rest::Reading& reading) -> absl::StatusOr<HttpResponse> {
        KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, {}));
        reading.ForEachKey(prefix, [&](const std::string& key) {
          const auto session = IsLeaseKey(key) ? std::nullopt : reading.keys().Load<consulpb::Session>(key);
          if (session.has_value() && wanted(*session) && AuthorizeSession(call, reading, *session).ok())
            list.Add(SessionJson(*session));
        });
        return rest::JsonResponse(list.ToString());
      });
}

}  // namespace

absl::Status OpenSession(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
  KEEL_ASSIGN_OR_RETURN(consulpb::Request request, ParseSession(body, call.node));
  const std::string id = NewSessionId();
  request.mutable_create_session()->set_id(id);
  const HttpResponse created = rest::JsonResponse(absl::StrCat(R"({"ID":")", id, R"("})"));
  const consulpb::Session& session = request.create_session();
  std::string check = session.service_checks().empty() ? "" : session.service_checks(0);
  for (const std::string& each : session.node_checks()) {
    if (each != kSerfHealth) check = each;
  }
  if (session.node() != call.node) {
    call.ReadThenChange(request, created, [&call](rest::Reading& reading, consulpb::Request* located) {
      const std::string node = StoredNodeName(reading, located->create_session().node());
      located->mutable_create_session()->set_node(node);
      // Where hosts have agents, a session on a misspelt node would keep its locks after its host's death.
      const bool exists = reading.keys().Has(RegistrationKey(node, "")) || IpAddress::Parse(node).has_value();
      return exists || !call.is_agent ? absl::OkStatus() : absl::FailedPreconditionError("Missing node registration");
    });
    return absl::OkStatus();
  }
  if (check.empty() || call.is_agent) {
    call.Change(request, created);
    return absl::OkStatus();
  }
  // The check's instance may have been registered from another address.
  call.ReadThenChange(request, created, [&call, check](rest::Reading& reading, consulpb::Request* located) {
    located->mutable_create_session()->set_node(NodeOfCheck(call, reading, check, Effect::kHarmless));
    return absl::OkStatus();
  });
  return absl::OkStatus();
}

absl::Status RenewSession(ApiCall& call) {
  struct Found {
    consulpb::Session session;
    int64_t lease = 0;
  };
  const auto found = std::make_shared<Found>();
  const std::string key = SessionKey(call.subject);
  const absl::Status not_found = absl::NotFoundError("Session id '" + call.subject + "' not found");
  const auto look = [&call, found, key, not_found](rest::Reading& reading) -> absl::Status {
    found->session = reading.keys().Load<consulpb::Session>(key).value_or(consulpb::Session());
    found->lease = reading.keys().Get(LeaseKey(key)).value_or(Overlay::Stored()).lease;
    KEEL_RETURN_IF_ERROR(AuthorizeSession(call, reading, found->session));
    return found->session.id().empty() || IsExpired(reading.keys(), found->session) ? not_found : absl::OkStatus();
  };
  const auto answer = [&call, found, not_found](bool lives) {
    lives ? call.Respond(rest::JsonResponse("[" + JsonText(SessionJson(found->session)) + "]")) : call.Fail(not_found);
  };
  call.caller.is_renewal = true;
  call.Read(rest::NeedsToList({key}), Consistency::kLinearizable, look, [&call, found, look, answer] {
    if (found->lease != 0) return call.Renew(found->lease, answer);
    // A renewal's read may be stale, and a session without a TTL has no lease that the leader could judge.
    call.caller.is_renewal = false;
    call.Read(rest::NeedsToList({}), Consistency::kLinearizable, look, [answer] { answer(true); });
  });
  return absl::OkStatus();
}

absl::Status DestroySession(ApiCall& call) {
  consulpb::Request request;
  request.mutable_end_session()->set_id(call.subject);
  request.set_opens_unowned_sessions(call.options.opens_unowned_sessions);
  call.Change(request, rest::JsonResponse("true"));
  return absl::OkStatus();
}

absl::Status GetSession(ApiCall& call) {
  return BlockOnSessions(call, SessionKey(call.subject),
                         [&call](const auto& session) { return session.id() == call.subject; });
}

absl::Status ListSessions(ApiCall& call) {
  return BlockOnSessions(call, kSessionPrefix, [&call](const auto& session) {
    return call.subject.empty() || absl::EqualsIgnoreCase(session.node(), call.subject);
  });
}

}  // namespace keel::server::consul
