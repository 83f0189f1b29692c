// The routes /v1/kv and /v1/txn.

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/field_names.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/model/entries.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/txn.h"

namespace keel::server::consul {
namespace {

using consulpb::Operation;

absl::Status MissingKeyError() { return absl::InvalidArgumentError("Missing key name"); }

absl::StatusOr<uint64_t> NumberParameter(const Query& query, const char* name) {
  uint64_t number = 0;
  if (!query.Has(name) || absl::SimpleAtoi(query.First(name), &number)) return number;
  return absl::InvalidArgumentError(
      absl::StrCat("Invalid value '", query.First(name), "' for ?", name, ": give a whole number"));
}

// Terraform splits its state when the text has "too large".
absl::Status RefuseAsTooLarge(ApiCall& call) {
  call.Respond(Text(413, absl::StrCat("Request body(", call.request.body.size(),
                                      " bytes) too large, max size: ", kValueBytesMax, " bytes")));
  return absl::OkStatus();
}

absl::StatusOr<HttpResponse> RenderKey(const ApiCall& call, rest::Reading& reading) {
  const std::optional<consulpb::Entry> entry = ReadEntry(reading.keys(), call.subject);
  if (!entry.has_value()) return HttpResponse{.status = 404};
  return call.query.Has("raw") ? Text(200, entry->value())
                               : rest::JsonResponse("[" + JsonText(EntryJson(*entry)) + "]");
}

absl::StatusOr<HttpResponse> RenderTree(const ApiCall& call, rest::Reading& reading) {
  KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, {}));
  const bool lists_names = call.query.Has("keys");
  const std::string separator = call.query.First("separator");
  std::string last;
  reading.ForEachKey(kKvPrefix + call.subject, [&](const std::string& stored) {
    std::string key = stored.substr(std::string_view(kKvPrefix).size());
    if (key.empty()) return;
    if (lists_names) {
      const size_t cut = key.find(separator, call.subject.size());
      if (!separator.empty() && cut != std::string::npos) key.resize(cut + separator.size());
      if (std::exchange(last, key) != key) list.Add(key);
    } else if (const auto entry = ReadEntry(reading.keys(), key)) {
      list.Add(EntryJson(*entry));
    }
  });
  if (list.empty() && !(lists_names && call.subject.empty())) return HttpResponse{.status = 404};
  return rest::JsonResponse(list.ToString());
}

// Runs one operation, and answers whether its condition held.
absl::Status RunOperation(ApiCall& call, Operation::Verb verb,
                          const std::vector<std::pair<const char*, Operation::Verb>>& variants) {
  consulpb::Request request;
  Operation& op = *request.mutable_txn()->add_operations();
  op.set_verb(verb);
  const char* chosen = nullptr;
  for (const auto& [flag, variant] : variants) {
    if (!call.query.Has(flag)) continue;
    if (chosen != nullptr) return absl::InvalidArgumentError(absl::StrCat("Conflicting flags: ", chosen, "&", flag));
    chosen = flag;
    op.set_verb(variant);
  }
  if (call.subject.empty() && op.verb() != Operation::DELETE_TREE) return MissingKeyError();
  KEEL_ASSIGN_OR_RETURN(const uint64_t index, NumberParameter(call.query, "cas"));
  KEEL_ASSIGN_OR_RETURN(const uint64_t flags, NumberParameter(call.query, "flags"));
  request.mutable_txn()->set_deletes_in_steps(op.verb() == Operation::DELETE_TREE);
  op.set_index(index);
  op.set_flags(flags);
  op.set_key(call.subject);
  if (verb == Operation::SET) op.set_value(std::move(call.request.body));
  op.set_session(call.query.First(op.verb() == Operation::LOCK ? "acquire" : "release"));
  request.set_opens_unowned_sessions(call.options.opens_unowned_sessions);
  // Clients know this answer from a lock delay, and try again. A semaphore would give up.
  if (op.verb() == Operation::LOCK && flags != kSemaphoreFlags) call.during_grace = rest::JsonResponse("false");
  call.Change(request, [&call](const std::string& bytes) {
    consulpb::TxnReply reply;
    KEEL_CHECK(reply.ParseFromString(bytes));
    if (reply.failures().empty()) return call.Respond(rest::JsonResponse("true"));
    call.Respond(reply.failures(0).is_conflict() ? rest::JsonResponse("false") : Text(500, reply.failures(0).text()));
  });
  return absl::OkStatus();
}

HttpResponse TxnResponse(const consulpb::TxnReply& reply) {
  rest::Json results = reply.failures().empty() ? rest::Json::array() : rest::Json();
  rest::Json failures;
  for (const consulpb::Entry& entry : reply.results()) results.emplace_back()["KV"] = EntryJson(entry);
  for (const auto& failure : reply.failures())
    failures.push_back(rest::Json::object_t{{"OpIndex", failure.operation()}, {"What", failure.text()}});
  return rest::JsonResponse(absl::StrCat(R"({"Results":)", JsonText(results), R"(,"Errors":)", JsonText(failures), "}"),
                            failures.empty() ? 200 : 409);
}

// Makes the answer to a transaction on a reader thread and within the memory for replies, because it may be large.
void AnswerTxn(ApiCall& call, Needs needs, Consistency consistency,
               const std::function<absl::StatusOr<consulpb::TxnReply>(rest::Reading&)>& result) {
  const auto response = std::make_shared<HttpResponse>();
  const auto look = [&call, response, result](rest::Reading& reading) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const consulpb::TxnReply reply, result(reading));
    HttpResponse made = TxnResponse(reply);
    call.AddReadHeaders(reading.keys().revision() - 1, &made);
    reading.Reserve(made.body.size());
    if (!reading.is_cut()) *response = std::move(made);
    return absl::OkStatus();
  };
  call.Read(std::move(needs), consistency, look, [&call, response] { call.Respond(std::move(*response)); });
}

}  // namespace

absl::Status GetKey(ApiCall& call) {
  const std::string key = kKvPrefix + call.subject;
  if (call.query.Has("keys") || call.query.Has("recurse"))
    return call.Block(rest::NeedsToList({key}), std::bind_front(RenderTree, std::cref(call)));
  if (call.subject.empty()) return MissingKeyError();
  return call.Block(NeedsOfKey(Access::kRead, key), std::bind_front(RenderKey, std::cref(call)));
}

absl::Status PutKey(ApiCall& call) {
  if (call.request.body.size() > kValueBytesMax) return RefuseAsTooLarge(call);
  return RunOperation(call, Operation::SET,
                      {{"acquire", Operation::LOCK}, {"cas", Operation::CAS}, {"release", Operation::UNLOCK}});
}

absl::Status DeleteKey(ApiCall& call) {
  return RunOperation(call, Operation::DELETE, {{"cas", Operation::DELETE_CAS}, {"recurse", Operation::DELETE_TREE}});
}

absl::Status RunTxn(ApiCall& call) {
  if (call.request.body.size() > kValueBytesMax) return RefuseAsTooLarge(call);
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, ParseBody(call.request.body, Body::kTxn));
  KEEL_ASSIGN_OR_RETURN(consulpb::Request request, ParseTxn(body));
  request.set_opens_unowned_sessions(call.options.opens_unowned_sessions);
  if (const int count = request.txn().operations_size(); count > kTxnOperationsMax) {
    call.Respond(
        Text(413, absl::StrCat("Transaction contains too many operations (", count, " > ", kTxnOperationsMax, ")")));
  } else if (Needs needs = NeedsOf(request.txn()); needs.kind == Needs::Kind::kRead) {
    AnswerTxn(call, std::move(needs), call.consistency(), [request](rest::Reading& reading) {
      return ExecuteTxn(request.txn(), {{reading.keys(), "", std::bind_front(&rest::Reading::Authorize, &reading)}});
    });
  } else {
    call.Change(request, [&call](const std::string& bytes) {
      consulpb::TxnReply reply;
      KEEL_CHECK(reply.ParseFromString(bytes));
      if (bytes.size() < ReplyBudget::kUncountedBytes) return call.Respond(TxnResponse(reply));
      AnswerTxn(call, rest::NeedsToList({}), Consistency::kSerializable, [reply](rest::Reading&) { return reply; });
    });
  }
  return absl::OkStatus();
}

}  // namespace keel::server::consul
