#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "base/run_queue.h"
#include "server/transport/rpc/rpc_methods.h"
#include "server/transport/rpc/server_call.h"

namespace keel::server {

// A call that this process makes on its own services. Messages go from one side to the other one at a time, each when
// the other side asks for it. Thread-safe; both sides are called on the workers, one at a time.
class LocalCall final : public ServerCall, public std::enable_shared_from_this<LocalCall> {
 public:
  class Caller {
   public:
    virtual ~Caller() = default;
    // What was offered has been taken.
    virtual void OnTaken() {}
    // The message that Next() asked for; `held` is let go of when its bytes have left (Payload).
    virtual void OnAnswer(std::string wire, std::shared_ptr<const void> held) = 0;
    // The last one, and always.
    virtual void OnEnd(const absl::Status& status) = 0;
  };

  // `workers` outlive it.
  LocalCall(RunQueue* workers, RpcHeaders headers);

  // --- The caller's side

  // `first`: the request, unless the client streams. Keeps the caller until OnEnd().
  void Begin(std::shared_ptr<Caller> caller, const RpcMethod* method, std::optional<std::string> first);
  // REQUIRES: what was offered before has been taken.
  void Offer(std::string message);
  void EndOffers();
  void Next();
  // Ends it soon, also before it has begun.
  void Cancel(absl::Status status);

  // --- The server's side

  void Listen(std::shared_ptr<CallHandler> handler) override;
  void Read() override;
  bool Send(Payload message, bool more_follows) override;
  void Finish(absl::Status status, std::optional<Payload> last) override;
  void Abort() override;

 private:
  // Changes something, and then sees what is to be done about it.
  template <typename Change>
  void Post(Change change);
  void Pump();
  void PumpRequests();
  void PumpAnswers();
  void LimitTime();

  RunQueue strand_;

  // The strand's.
  Scheduler::Timer timer_;
  std::shared_ptr<Caller> caller_;
  std::shared_ptr<CallHandler> handler_;
  std::optional<std::string> offered_;
  bool offers_end_ = false;
  bool read_ = false;  // The server asks for the next message.
  std::deque<Payload> answers_;
  bool next_ = false;        // The caller asks for the next answer.
  bool wants_room_ = false;  // The server has something to say.
  std::optional<absl::Status> end_;
};

}  // namespace keel::server
