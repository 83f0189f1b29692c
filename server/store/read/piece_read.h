#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Reads one piece of a reply that is sent in several: waits in line for a share of `bytes`, then calls read(share) on a
// reader thread. Every piece may wait for the server's request timeout anew. `base` outlives the call.
template <typename Piece, typename Read>
void ReadPiece(const ApiBase& base, Call call, size_t bytes, Read read,
               absl::AnyInvocable<void(absl::StatusOr<Piece>)> done) {
  call.deadline = std::min(call.client_deadline, base.member->clock->Now() + base.member->limits.request_timeout);
  auto granted = [&base, read = std::move(read),
                  done = std::move(done)](absl::StatusOr<std::shared_ptr<ReplyShare>> share) mutable {
    if (!share.ok()) return done(std::move(share).status());
    base.readers->Run([read = std::move(read), share = *std::move(share), done = std::move(done)]() mutable {
      absl::StatusOr<Piece> piece = read(share);
      share.reset();  // The piece holds what it needs of the share.
      done(std::move(piece));
    });
  };
  base.replies->Acquire(bytes, call, std::move(granted));
}

}  // namespace keel::server
