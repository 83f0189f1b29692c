#include "server/frontend/rest/call.h"

#include <utility>
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "base/status_macros.h"

namespace keel::server::rest {
namespace {

// Eureka's clients can send only a user and a password, so the password is the token.
std::string TokenOf(const HttpRequest& request, const Query& query) {
  if (std::string token = query.First("token"); !token.empty()) return token;
  if (std::string token = HeaderOf(request, "X-Consul-Token"); !token.empty()) return token;
  const std::string header = HeaderOf(request, "Authorization");
  std::string credentials = header.substr(header.rfind(' ') + 1);
  if (absl::StartsWithIgnoreCase(header, "Bearer ")) return credentials;
  std::string login;
  if (!absl::StartsWithIgnoreCase(header, "Basic ") || !absl::Base64Unescape(credentials, &login)) return "";
  return login.substr(login.find(':') + 1);
}

HttpResponse ErrorResponse(const absl::Status& why) {
  const std::string text(why.message());
  if (absl::IsUnauthenticated(why) || why == errors::kAuthRevisionOld()) return Text(403, "ACL not found");
  if (absl::IsPermissionDenied(why) || why == errors::kUserNameEmpty() || why == errors::kUserNotFound())
    return Text(403, "Permission denied");
  if (why == errors::kRequestTooLarge()) return Text(413, text);
  if (absl::IsInvalidArgument(why)) return Text(400, text);
  if (absl::IsNotFound(why)) return text.empty() ? HttpResponse{.status = 404} : Text(404, text);
  if (absl::IsResourceExhausted(why)) return Text(429, text);
  if (absl::IsCancelled(why)) return Text(499, text);
  if (absl::IsUnimplemented(why)) return Text(501, text);
  const bool lacks_quorum = absl::IsDeadlineExceeded(why) || why == errors::kNoLeader() || why == errors::kTimedOut();
  return Text(500, lacks_quorum ? "No cluster leader" : text);
}

}  // namespace

Call::Call(Backend* of, HttpRequest given, HttpDone done)
    : backend(*of),
      request(std::move(given)),
      query(ParseQuery(request.query)),
      // A certificate names no user here, because it may be a proxy's.
      origin{.address = request.origin != nullptr ? request.origin->address : ""},
      token(TokenOf(request, query)),
      caller{.token = token,
             .origin = &origin,
             .request_bytes = request.path.size() + request.query.size() + request.body.size()},
      word_error(ErrorResponse),
      done_(std::move(done)) {}

void Call::Respond(HttpResponse response) {
  if (share_ != nullptr) response.held = std::move(share_);
  std::exchange(done_, nullptr)(std::move(response));
}

void Call::Fail(const absl::Status& why) {
  if (during_grace.has_value() && absl::StartsWith(why.message(), errors::kLockGraceText))
    return Respond(*during_grace);
  Respond(has_changed_ ? Text(500, errors::kAnswerLost.text + std::string(why.message())) : word_error(why));
}

void Call::Read(Needs needs, Consistency consistency, std::function<absl::Status(Reading&)> look,
                std::function<void()> then) {
  auto work = [this, consistency, look = std::move(look)](const Caller& checked, Done end) {
    const auto attempt = [this, checked, look](const storage::ReadView& view,
                                               const std::shared_ptr<ReplyShare>& share) {
      Reading reading(&backend.store, backend.own_prefix, &checked, &view, share.get());
      const absl::Status status = look(reading);
      share_ = share;
      return reading.status().ok() ? status : reading.status();
    };
    backend.store.View(checked, consistency, attempt, std::move(end));
  };
  backend.store.Guard(caller, {.needs = std::move(needs), .uses_live_data = true}, std::move(work),
                      [self = shared_from_this(), then = std::move(then)](const absl::Status& status) {
                        status.ok() ? then() : self->Fail(status);
                      });
}

void Call::Execute(FamilyRequest change, std::function<void(const std::string&)> then) {
  caller.waits_for_grace = !during_grace.has_value();
  if (change.needs.takes_lock && request.caller != nullptr) {
    caller.has_left = &has_left_;
    request.caller->OnGone([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->has_left_ = true;
    });
  }
  backend.store.Execute(caller, std::move(change),
                        [self = shared_from_this(), then = std::move(then)](const absl::StatusOr<FamilyReply>& reply) {
                          self->has_changed_ = reply.ok();
                          reply.ok() ? then(reply->bytes) : self->Fail(reply.status());
                        });
}

void Call::Renew(int64_t lease, std::function<void(bool)> then) {
  if (lease == 0) return then(false);
  const auto renewal = std::make_shared<std::pair<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse>>();
  renewal->first.set_id(lease);
  backend.store.Execute(Caller{.origin = &origin, .is_internal = true}, renewal->first, &renewal->second,
                        [self = shared_from_this(), renewal, then = std::move(then)](const absl::Status& status) {
                          status.ok() ? then(renewal->second.ttl() > 0) : self->Fail(status);
                        });
}

HttpResponse JsonResponse(std::string body, int status) {
  return {.status = status, .headers = {{"Content-Type", "application/json"}}, .body = std::move(body)};
}

}  // namespace keel::server::rest
