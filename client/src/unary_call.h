#pragma once

// One call with one answer, over as many attempts as the retry policy allows.

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/notification.h"
#include "client/src/convert.h"
#include "client/src/core.h"
#include "client/src/method_name.h"
#include "client/src/retry_policy.h"
#include "client/src/serializable.h"
#include "client/src/tour.h"
#include "keel/options.h"

namespace keel::client {

// What kind of call it is; the same for all calls of a method, but for a few special cases.
struct CallTraits {
  CallClass call_class = CallClass::kOnce;
  bool is_write = true;
  int attempts_max = 0;  // 0: as the policy says.
  bool counts = true;    // Against ClientOptions::in_flight_max.
  // Answers may come for as long as they will: only a timeout that the caller names bounds the call, and the client's
  // own only how long to look for a server that begins to answer.
  bool is_stream = false;
  bool has_token = true;
  Purpose purpose = Purpose::kOther;
};
inline constexpr CallTraits kRead = {.call_class = CallClass::kRepeatable, .is_write = false};
inline constexpr CallTraits kKeyRead = {
    .call_class = CallClass::kRepeatable, .is_write = false, .purpose = Purpose::kReadKeys};
inline constexpr CallTraits kWrite = {.call_class = CallClass::kOnce, .is_write = true};
inline constexpr CallTraits kLogin = {
    .call_class = CallClass::kRepeatable, .is_write = false, .counts = false, .has_token = false};
// Writes that may be executed twice, and whose callers need not know whether they were.
inline constexpr CallTraits kHarmlessWrite = {.call_class = CallClass::kRepeatable, .is_write = false};

// Of the `revision` that a linearizable read has found. kOutOfRange: below the min_revision of the call or the client.
absl::Status CheckMinRevision(const Core& core, const CallOptions& options, int64_t revision);

// Attempts, deadlines, retries; the message types are the subclass's. Owns itself from Start() until it has finished.
class CallBase : public QueueTag, public Activity {
 public:
  virtual ~CallBase() = default;

  // Finish() follows exactly once, here or on a thread of the Core.
  void Start();
  // Instead of Start(): finishes with `status`, unsent.
  void Reject(absl::Status status) { End(std::move(status)); }

 protected:
  CallBase(std::shared_ptr<Core> core, const CallTraits& traits, const CallOptions& options);

  // Returns CallReport::method.
  virtual std::string_view method_name() const = 0;
  // Begins one attempt on `connection` with `context`; its end, when Advance() says so, is in `status_`.
  virtual void Send(Connection& connection, grpc::ClientContext* context) = 0;
  // Lets go of what the last attempt left in its context's memory, before the context goes.
  virtual void DropAttempt() = 0;
  // A tag came back. True when the attempt is over.
  virtual bool Advance(bool ok) = 0;
  // The last call made on it.
  virtual void Finish(absl::Status status) = 0;
  // False once another attempt could not begin where this one ended.
  virtual bool MayBeRepeated() const { return true; }
  // True for a stream whose last piece the application has not taken.
  virtual bool MayBeTruncated() const { return false; }
  // The call is to end; the context of an attempt has been told. Under the Core's registry lock, on any thread.
  virtual void OnCancel() {}
  // In the header of the answer that has come; 0: it has none.
  virtual int64_t AnsweredRevision() const { return 0; }
  // Of the request; see serializable.h.
  virtual bool is_serializable() const { return false; }
  virtual void set_serializable(bool /*serializable*/) {}

  grpc::Status status_;
  bool is_response_malformed_ = false;  // Set by Advance(); overrides `status_`.

 private:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  // `now`: about the time.
  void Attempt(absl::Time now);
  // Attempts once there is a token.
  void AwaitLogin();
  // Sends once the channel is connected or refuses to be.
  void ConnectOrSend();
  void Done(bool ok) final;
  // Of a stream that has ended with OK before its last piece was taken.
  grpc::Status TruncationStatus() const;
  void Answered();
  // The member has answered a serializable read from an older state than `oldest_acceptable_`.
  void MemberIsBehind();
  void AttemptEnded(const grpc::Status& status, bool sent);
  void CancelFromCore() final;
  void CancelIfOverdue(absl::Time now) final;
  bool IsDelayed(absl::Time now) const final;
  // The application asks for the end, on any thread.
  void CancelFromCaller();
  // Attempts again after `delay`, unless it is cancelled in between.
  void AttemptAfter(absl::Duration delay);
  absl::Status CancelledByCaller() const;
  // The text for the caller of the attempt that was the last.
  std::string Explanation(const AttemptResult& last) const;
  size_t endpoint_count() const { return options_.endpoint.empty() ? core_->endpoint_count() : 1; }
  void StartSpan();
  // Tells the application's hooks that the call has ended.
  void Report(const absl::Status& status) const;
  void End(absl::Status status);

  const std::shared_ptr<Core> core_;
  const CallTraits traits_;
  const CallOptions options_;
  absl::Time started_;           // Constant once it is registered.
  absl::Time deadline_;          // Of the call. By Clock::Real(), as all times here are.
  absl::Time retry_until_;       // Later attempts do not begin.
  absl::Time attempt_deadline_;  // Of this attempt.
  bool registered_ = false;
  bool counted_ = false;
  CallSpan span_;
  Route route_;
  Tour tour_;
  TokenSource::Token token_;  // Of this attempt.
  int attempts_ = 0;
  int rejected_tokens_ = 0;  // Such attempts are not in `attempts_`.
  bool connecting_ = false;  // The tag under way is of the channel, not of the call.
  bool maybe_executed_ = false;
  int64_t oldest_acceptable_ = 0;  // Revision, of a read of keys.
  bool catches_up_ = false;        // This attempt repeats a serializable one as linearizable, on the same route.
  int catch_ups_ = 0;              // Such attempts are not in `attempts_`.
  std::atomic<bool> cancelled_ = false;         // Set in Core::ChangeUnlessStopping, as context_ is.
  std::atomic<int64_t> overdue_at_ = kNever;    // When gRPC should long have ended the attempt; by Clock::Real().
  std::atomic<bool> is_overdue_ = false;        // It was ended for that.
  std::optional<grpc::ClientContext> context_;  // Replaced only in Core::ChangeUnlessStopping.
  // Last, so that it is gone, and has run to its end, before anything that it touches.
  std::optional<std::stop_callback<std::function<void()>>> on_cancel_;
};

// `Completion` is called with an absl::Status and a Response&. A type of its own, so that a call is one allocation.
template <typename Request, typename Response, typename Completion>
class UnaryCall final : public CallBase {
 public:
  using Reader = grpc::ClientAsyncResponseReader<Response>;
  using Method = std::unique_ptr<Reader> (*)(Connection&, grpc::ClientContext*, const Request&, grpc::CompletionQueue*);

  UnaryCall(std::shared_ptr<Core> core, const CallTraits& traits, const CallOptions& options, Method method,
            Completion done)
      : CallBase(std::move(core), traits, options), method_(method), done_(std::move(done)) {}

  Request& request() { return request_; }

 private:
  // gRPC reports OK for a call that ends without a response. Parsing a response clears this revision.
  static constexpr int64_t kNoResponse = std::numeric_limits<int64_t>::min();

  void Send(Connection& connection, grpc::ClientContext* context) override {
    response_.Clear();
    response_.mutable_header()->set_revision(kNoResponse);
    reader_ = method_(connection, context, request_, connection.queue);
    reader_->Finish(&response_, &status_, static_cast<QueueTag*>(this));
  }
  std::string_view method_name() const override { return MethodName<Request, Response>(); }
  void DropAttempt() override { reader_.reset(); }
  bool Advance(bool ok) override {
    is_response_malformed_ = status_.ok() && (!ok || AnsweredRevision() == kNoResponse);
    return true;
  }
  int64_t AnsweredRevision() const override { return response_.header().revision(); }
  bool is_serializable() const override { return IsSerializable(request_); }
  void set_serializable(bool serializable) override { SetSerializable(serializable, &request_); }
  void Finish(absl::Status status) override { done_(std::move(status), response_); }

  const Method method_;
  const Completion done_;
  Request request_;
  Response response_;
  std::unique_ptr<Reader> reader_;
};

template <typename Rpc>
struct RpcTypes;
template <typename Stub, typename RequestPb, typename ResponsePb>
struct RpcTypes<std::unique_ptr<grpc::ClientAsyncResponseReader<ResponsePb>> (Stub::*)(
    grpc::ClientContext*, const RequestPb&, grpc::CompletionQueue*)> {
  using Request = RequestPb;
  using Response = ResponsePb;
};

// Starts a call of one RPC: StartCall<&Connection::kv, &KV::Stub::AsyncPut>(...). `fill` makes the request (and may
// refuse with a Status), `convert` turns the answer's message into the Response of `done`.
template <auto kService, auto kRpc, typename Response, typename Fill, typename Convert>
void StartCall(Core& core, const CallTraits& traits, const CallOptions& options, Fill fill, Convert convert,
               Callback<Response> done) {
  using Request = typename RpcTypes<decltype(kRpc)>::Request;
  using ResponsePb = typename RpcTypes<decltype(kRpc)>::Response;
  auto completion = [done = std::move(done), convert](absl::Status status, ResponsePb& response) {
    if (!status.ok()) return done(std::move(status));
    done(convert(response));
  };
  auto call = std::make_unique<UnaryCall<Request, ResponsePb, decltype(completion)>>(
      core.shared_from_this(), traits, options,
      [](Connection& connection, grpc::ClientContext* context, const Request& request, grpc::CompletionQueue* queue) {
        return ((*(connection.*kService)).*kRpc)(context, request, queue);
      },
      std::move(completion));
  absl::Status status = fill(&call->request());
  CallBase* const running = call.release();  // It owns itself from here.
  if (status.ok()) {
    running->Start();
  } else {
    running->Reject(std::move(status));
  }
}

// The usual conversion: whatever FromProto does with the message.
inline constexpr auto kByFromProto = [](auto& response) { return FromProto(response); };

// Runs the asynchronous form of a call and waits for its answer. Not on an I/O thread.
template <typename Response, typename StartCall>
absl::StatusOr<Response> Await(StartCall start) {
  absl::Notification done;
  absl::StatusOr<Response> result = absl::UnknownError("no answer");
  start([&](absl::StatusOr<Response> r) {
    result = std::move(r);
    done.Notify();
  });
  done.WaitForNotification();
  return result;
}

}  // namespace keel::client
