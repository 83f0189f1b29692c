#pragma once

// Wraps every request. Checks admission, rights, rate limits and client limits before the work, then rechecks rights
// and writes the audit log.

#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include "server/store/handlers.h"

namespace keel::server {

// The facts about a request that the checks need. The fields hold references into the request and its response.
struct RequestTerms {
  Needs needs;
  CallClass call_class = CallClass::kOrdinary;
  int64_t stored_bytes = 0;  // The bytes to be stored, which must fit in the quota.
  bool makes_lease = false;  // The request creates its own lease to wait for a lock or election.
  // Such a request is refused during a migration.
  bool uses_live_data = false;
  // Returns an error if the request is malformed. That error takes precedence over a permission error.
  std::function<absl::Status(const Limits&)> check_form = nullptr;
  // Adds the keys listed in the response (as by LeaseTimeToLive) to the rights to check. Returns the response's
  // revision, or 0 if it has none.
  std::function<int64_t(Needs*)> examine = nullptr;
  PieceSource* source = nullptr;   // Set for a streamed response. Rights are checked again before each piece.
  bool may_write_private = false;  // The request is a command family's.
  // As in FamilyRequest. It is called after the work has succeeded.
  std::function<std::vector<AuditPart>()> audit_parts = nullptr;
};

template <typename Request, typename Response>
RequestTerms TermsOf(Needs&& needs, const Request& request, Response* response) {
  RequestTerms terms{.needs = std::move(needs), .call_class = ClassOf(request)};
  terms.uses_live_data = UsesLiveData(request, terms.needs);
  terms.check_form = [&request](const Limits& limits) { return CheckForm(request, limits); };
  terms.examine = [=]([[maybe_unused]] Needs* revealed) -> int64_t {
    if constexpr (requires { response->keys().begin(); }) {
      for (const std::string& key : response->keys()) revealed->keys.push_back({Access::kRead, key});
    }
    if constexpr (requires { response->header(); }) return response->header().revision();
    if constexpr (requires { response->response; }) return response->response.header().revision();
    if constexpr (requires { response->revision(); }) return response->revision();
    return 0;
  };
  if constexpr (std::is_base_of_v<PieceSource, Response>) terms.source = response;
  return terms;
}

// Executes a request after the checks, which have filled in the Caller's identity and deadline.
using RequestWork = absl::AnyInvocable<void(const Caller&, Done)>;

// Runs `work` if the request passes the admission, permission and limit checks. Implements Store::Guard().
void RunGuarded(const StoreParts& parts, const Caller& caller, RequestTerms terms, RequestWork work, Done done);

// Returns the name that the caller's usage is charged to (ClientShares).
std::string HolderOfCall(const StoreParts& parts, const Caller& caller);

// Checks whether a caller whose request or stream is under way has these rights now.
absl::Status AuthorizeRunning(const StoreParts& parts, const Caller& caller, const Needs& needs);

// Returns the error with code kUnknown and the same text. Errors for exceeding a namespace limit keep their code.
absl::Status AsUnknown(const absl::Status& status);

}  // namespace keel::server
