#include "server/transport/rpc/rpc_channel.h"

#include <optional>
#include <utility>

#include "base/check.h"
#include "base/clock.h"

namespace keel::server {

RpcChannel::RpcChannel(ClientIo* io, std::vector<Url> urls, const ClientConnection::Options& options)
    : io_(*io), urls_(std::move(urls)), options_(options) {
  KEEL_CHECK(!urls_.empty());
}

RpcChannel::~RpcChannel() {
  absl::MutexLock lock(&mu_);
  if (connection_ != nullptr) connection_->CloseWhenIdle();
}

std::shared_ptr<ClientConnection> RpcChannel::Usable() {
  absl::MutexLock lock(&mu_);
  if (connection_ == nullptr || !connection_->is_usable()) {
    // Lets the old connection finish its calls, which may still be answered.
    if (connection_ != nullptr) connection_->CloseWhenIdle();
    connection_ = ClientConnection::Dial(&io_, urls_[next_], options_);
    next_ = (next_ + 1) % urls_.size();
  }
  return connection_;
}

std::shared_ptr<ClientCall> RpcChannel::Begin(const std::string& method, absl::Time deadline,
                                              const ClientConnection::CallEvents& events) {
  std::optional<absl::Duration> timeout;
  if (deadline != absl::InfiniteFuture()) timeout = deadline - Clock::Real().Now();
  while (true) {
    // If the connection has just broken, the next iteration replaces it.
    if (std::shared_ptr<ClientCall> call = Usable()->Begin(method, timeout, events)) return call;
  }
}

std::shared_ptr<ClientCall> RpcChannel::Ask(const std::string& method, std::string request, absl::Time deadline,
                                            absl::AnyInvocable<void(absl::StatusOr<std::string>)> done) {
  struct Asked {
    absl::AnyInvocable<void(absl::StatusOr<std::string>)> done;
    std::optional<std::string> answer;
  };
  auto asked = std::make_shared<Asked>();
  asked->done = std::move(done);
  std::shared_ptr<ClientCall> call =
      Begin(method, deadline,
            {.message = [asked](std::string message) { asked->answer = std::move(message); },
             .written = nullptr,
             .ended =
                 [asked](const absl::Status& status) {
                   if (!status.ok()) return asked->done(status);
                   if (!asked->answer.has_value()) return asked->done(absl::InternalError("the call has no answer"));
                   asked->done(*std::move(asked->answer));
                 }});
  // The result is ignored, because `ended` reports any failure.
  call->Write(Payload(std::move(request)), /*is_last=*/true);
  return call;
}

}  // namespace keel::server
