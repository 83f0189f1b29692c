#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Reads one part of a reply. It waits for `bytes` of reply memory, then calls read(share) on a reader thread. Each part
// gets the server's request timeout anew. `parts` must outlive the call.
template <typename Piece, typename Read>
void ReadPiece(const StoreParts& parts, Caller caller, size_t bytes, Read read,
               absl::AnyInvocable<void(absl::StatusOr<Piece>)> done) {
  caller.deadline = std::min(caller.client_deadline, parts.member->clock->Now() + parts.member->limits.request_timeout);
  auto granted = [&parts, read = std::move(read),
                  done = std::move(done)](absl::StatusOr<std::shared_ptr<ReplyShare>> share) mutable {
    if (!share.ok()) return done(std::move(share).status());
    parts.readers->Run([read = std::move(read), share = *std::move(share), done = std::move(done)]() mutable {
      absl::StatusOr<Piece> piece = read(share);
      share.reset();  // `piece` keeps as much of the reply memory as it needs.
      done(std::move(piece));
    });
  };
  parts.replies->Acquire(bytes, caller, std::move(granted));
}

}  // namespace keel::server
