#include "tools/keelctl/keel_calls.h"

#include <grpcpp/generic/generic_stub.h>

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/src/unary_call.h"

namespace keel::ctl {
namespace {

constexpr char kLockListPath[] = "/keel.api.Locks/LockList";
constexpr char kLockBreakPath[] = "/keel.api.Locks/LockBreak";
constexpr char kMigrationStepPath[] = "/keel.api.Migration/MigrationStep";
constexpr char kMigrationStatusPath[] = "/keel.api.Migration/MigrationStatus";
constexpr char kRevisionAtPath[] = "/keel.api.History/RevisionAt";
constexpr char kTokenChangePath[] = "/keel.api.Tokens/TokenChange";
constexpr char kTokenListPath[] = "/keel.api.Tokens/TokenList";
constexpr char kImportPath[] = "/keel.api.Imports/Import";
constexpr char kObjectListPath[] = "/keel.api.Objects/ObjectList";
constexpr char kObjectWritePath[] = "/keel.api.Objects/ObjectWrite";
constexpr char kDrainPath[] = "/keel.api.Objects/Drain";

// Calls a method that may safely be repeated.
template <const char* kPath, typename Response, typename Request>
absl::StatusOr<Response> CallByPath(Client& client, const Request& request, const CallOptions& options,
                                    const char* since = "0.3") {
  const auto send = [](client::Connection& connection, grpc::ClientContext* context, const Request& sent,
                       grpc::CompletionQueue* queue) {
    static const std::string path = kPath;  // gRPC keeps a pointer to it.
    auto reader =
        grpc::TemplatedGenericStub<Request, Response>(connection.channel).PrepareUnaryCall(context, path, sent, queue);
    reader->StartCall();
    return reader;
  };
  return client::Await<Response>([&](Callback<Response> done) {
    auto finish = [since, done = std::move(done)](const absl::Status& status, Response& response) {
      if (status.ok()) return done(std::move(response));
      if (!absl::IsUnimplemented(status)) return done(status);
      done(absl::UnimplementedError(
          absl::StrCat("--endpoints must name Keel ", since, " or newer: ", status.message())));
    };
    // The call deletes itself when it has finished.
    auto* const call = new client::UnaryCall<Request, Response, decltype(finish)>(
        client.core().shared_from_this(), client::kHarmlessWrite, options, send, std::move(finish));
    call->request() = request;
    call->Start();
  });
}

template <const char* kPath, typename Response, typename Request>
absl::StatusOr<Response> CallNewMember(Client& client, const Request& request, CallOptions options) {
  absl::StatusOr<Response> answer = CallByPath<kPath, Response>(client, request, options);
  if (!absl::IsUnimplemented(answer.status())) return answer;
  options.fail_fast = true;
  for (const std::string& endpoint : client.endpoints()) {
    options.endpoint = endpoint;
    answer = CallByPath<kPath, Response>(client, request, options);
    const absl::Status& status = answer.status();
    if (!absl::IsUnimplemented(status) && !absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status))
      return answer;
  }
  return absl::UnimplementedError("--endpoints must name a running member of Keel 0.4 or newer");
}

}  // namespace

absl::StatusOr<api::LockListResponse> CallLockList(Client& client, const api::LockListRequest& request) {
  return CallByPath<kLockListPath, api::LockListResponse>(client, request, {}, "0.4");
}

absl::StatusOr<api::LockBreakResponse> CallLockBreak(Client& client, const api::LockBreakRequest& request) {
  return CallByPath<kLockBreakPath, api::LockBreakResponse>(client, request, {}, "0.4");
}

absl::StatusOr<api::MigrationResponse> CallMigrationStep(Client& client, const api::MigrationStepRequest& request) {
  return CallByPath<kMigrationStepPath, api::MigrationResponse>(client, request, {});
}

absl::StatusOr<api::MigrationResponse> CallMigrationStatus(Client& client) {
  return CallByPath<kMigrationStatusPath, api::MigrationResponse>(client, api::MigrationStatusRequest(), {});
}

absl::StatusOr<api::RevisionAtResponse> CallRevisionAt(Client& client, absl::Time time, const CallOptions& call) {
  api::RevisionAtRequest request;
  request.set_unix_micros(absl::ToUnixMicros(time));
  return CallByPath<kRevisionAtPath, api::RevisionAtResponse>(client, request, call);
}

absl::StatusOr<api::TokenResponse> CallTokenChange(Client& client, const api::TokenChangeRequest& request) {
  return CallByPath<kTokenChangePath, api::TokenResponse>(client, request, {});
}

absl::StatusOr<api::TokenResponse> CallTokenList(Client& client) {
  return CallByPath<kTokenListPath, api::TokenResponse>(client, api::TokenListRequest(), {});
}

absl::StatusOr<api::ImportResponse> CallImport(Client& client, const api::ImportRequest& request) {
  return CallByPath<kImportPath, api::ImportResponse>(client, request, {});
}

absl::StatusOr<api::ObjectListResponse> CallObjectList(Client& client, const api::ObjectListRequest& request,
                                                       const CallOptions& call) {
  return CallNewMember<kObjectListPath, api::ObjectListResponse>(client, request, call);
}

absl::StatusOr<api::ObjectWriteResponse> CallObjectWrite(Client& client, const api::ObjectWriteRequest& request,
                                                         const CallOptions& call) {
  return CallNewMember<kObjectWritePath, api::ObjectWriteResponse>(client, request, call);
}

absl::StatusOr<api::DrainResponse> CallDrain(Client& client, const api::DrainRequest& request) {
  return CallNewMember<kDrainPath, api::DrainResponse>(client, request, {});
}

}  // namespace keel::ctl
