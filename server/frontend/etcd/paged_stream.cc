#include "server/frontend/etcd/paged_stream.h"

#include <utility>

namespace keel::server {

void PagedStream::Serve(Call call, const std::function<absl::StatusOr<Pieces>(const Call& call)>& make) {
  call.cancelled = cancelled_;
  absl::StatusOr<Pieces> pieces = make(call);
  if (!pieces.ok()) return End(std::move(pieces).status());
  pieces_ = *std::move(pieces);
  OnRoom();
}

void PagedStream::OnRoom() {
  if (last_.load()) return;
  pieces_([this, self = shared_from_this()](absl::StatusOr<Piece> piece) {
    if (!piece.ok()) return End(std::move(piece).status());
    const bool last = piece->last;
    last_.store(last);
    const bool room = Send(std::move(piece->message));
    if (last) return End(absl::OkStatus());
    if (room) OnRoom();
  });
}

}  // namespace keel::server
