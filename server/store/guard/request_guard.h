#pragma once

// Every request passes here: admission, rights, rates and shares before its work, and rights and audit after it.

#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include "server/store/handlers.h"

namespace keel::server {

// What the guard must know of a request. It refers to the request and its response.
struct RequestTerms {
  Needs needs;
  CallClass call_class = CallClass::kOrdinary;
  int64_t stored_bytes = 0;  // They must fit in the quota.
  bool makes_lease = false;  // A waiter needs a lease of its own.
  // Returns what is wrong with the request's form, which is reported before a lack of rights.
  std::function<absl::Status(const Limits&)> check_form = nullptr;
  // Adds the keys that only the response names, and returns the response's revision or 0.
  std::function<int64_t(Needs*)> examine = nullptr;
  PieceSource* source = nullptr;  // If the response is one, the rights are checked again before each piece.
};

template <typename Request, typename Response>
RequestTerms TermsOf(Needs&& needs, const Request& request, Response* response) {
  RequestTerms terms{.needs = std::move(needs), .call_class = ClassOf(request)};
  terms.check_form = [&request](const Limits& limits) { return CheckForm(request, limits); };
  terms.examine = [=]([[maybe_unused]] Needs* revealed) -> int64_t {
    if constexpr (requires { response->keys(); }) {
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

// Carries a request out. The caller now has its identity and its deadline.
using RequestWork = absl::AnyInvocable<void(const Caller&, Done)>;

// Implements Store::Guard().
void RunGuarded(const StoreParts& parts, const Caller& caller, RequestTerms terms, RequestWork work, Done done);

// Returns whose share the caller uses (ClientShares).
std::string HolderOfCall(const StoreParts& parts, const Caller& caller);

// Checks whether a caller whose request or stream is under way has these rights now.
absl::Status AuthorizeRunning(const StoreParts& parts, const Caller& caller, const Needs& needs);

// Takes the code from an error, as RpcName::hides_codes asks. A refusal for a limit of a namespace keeps it.
absl::Status AsUnknown(const absl::Status& status);

}  // namespace keel::server
