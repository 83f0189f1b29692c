#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include "server/frontend/rest/answer_cache.h"
#include "server/frontend/rest/reading.h"
#include "server/recipes/change_waiters.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"

namespace keel::server::rest {

// What the calls of one port share.
struct Backend {
  Backend(Store* of, std::string prefix) : store(*of), own_prefix(std::move(prefix)), waiters(of) {}

  Store& store;
  const std::string own_prefix;  // The layer reads these keys for any caller, and decides itself what to reveal.
  ChangeWaiters waiters;
  AnswerCache answers;
};

// One HTTP request on its way through the store. Its steps run one after another, on any thread, and keep the call
// alive. A step that fails answers the request, and does not call its continuation. A continuation must not block.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(Backend* of, HttpRequest given, HttpDone done);

  void Respond(HttpResponse response);
  void Fail(const absl::Status& why);

  // Runs `look` on a reader thread, perhaps more than once.
  void Read(Needs needs, Consistency consistency, std::function<absl::Status(Reading&)> look,
            std::function<void()> then);
  void Execute(FamilyRequest change, std::function<void(const std::string& reply)> then);
  // Tells whether the lease still exists. REQUIRES: a step has checked the caller's right to the lease's subject.
  void Renew(int64_t lease, std::function<void(bool)> then);

  Backend& backend;
  HttpRequest request;
  const Query query;
  ClientOrigin origin;
  const std::string token;
  Caller caller;
  HttpResponse (*word_error)(const absl::Status&);  // It begins as Consul's wording.
  // If it is set, a lock gets this answer instead of waiting for --lock-grace.
  std::optional<HttpResponse> during_grace;

 private:
  HttpDone done_;
  std::atomic<bool> has_left_ = false;
  bool has_changed_ = false;
  std::shared_ptr<ReplyShare> share_;
};

HttpResponse JsonResponse(std::string body, int status = 200);

}  // namespace keel::server::rest
