#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "server/frontend/etcd/stream_handler.h"
#include "server/store/store_parts.h"

namespace keel::server {

// A stream that is read piece by piece, each when the one before has left, so that a slow client has one in memory.
class PagedStream final : public StreamHandler {
 public:
  struct Piece {
    Payload message;
    bool last = false;
  };
  using PieceDone = absl::AnyInvocable<void(absl::StatusOr<Piece>)>;
  // Makes the next piece; `done` may come on any thread, one piece at a time.
  using Pieces = std::function<void(PieceDone done)>;

  using StreamHandler::headers;
  using StreamHandler::StreamHandler;

  // Has the stream `make` its pieces out of what the caller asks for, with the call's cancellation; an error ends it.
  void Serve(Call call, const std::function<absl::StatusOr<Pieces>(const Call& call)>& make);

 private:
  void OnRoom() override;
  void OnEnding() override { cancelled_->store(true, std::memory_order_release); }

  const std::shared_ptr<std::atomic<bool>> cancelled_ = std::make_shared<std::atomic<bool>>(false);
  Pieces pieces_;
  std::atomic<bool> last_ = false;  // The piece on its way is the last one.
};

}  // namespace keel::server
