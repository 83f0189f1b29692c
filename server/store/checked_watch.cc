#include "server/store/checked_watch.h"

#include "server/store/guard/client_shares.h"
#include "server/store/guard/request_guard.h"
#include "server/store/store_parts.h"

namespace keel::server {

CheckedWatch::CheckedWatch(const StoreParts& parts, const Caller& caller, Hooks hooks)
    : parts_(parts),
      reason_(std::move(hooks.reason)),
      stream_(parts.member->watch->OpenStream(std::move(hooks.ready))) {
  if (!caller.is_internal) GuardAs(caller);
}

// Installs the check of the caller's rights. The watch hub runs it for each new watcher, and for all watchers when
// users or roles change.
void CheckedWatch::GuardAs(const Caller& caller) {
  is_identified_ = caller.identity != nullptr;
  stream_->SetGuard([this, caller](std::string_view key, std::string_view range_end) {
    const absl::Status allowed = AuthorizeRunning(parts_, caller, NeedsToRead(key, range_end));
    return allowed.ok() ? "" : reason_(allowed);
  });
}

void CheckedWatch::Create(const Caller& caller, const etcdserverpb::WatchCreateRequest& request) {
  if (caller.is_internal) return stream_->Create(request);
  if (caller.identity != nullptr && !is_identified_) GuardAs(caller);
  const auto ticket = parts_.shares->watchers().Take(parts_.shares->HolderOf(caller.identity.get(), caller.origin),
                                                     UnitsFor(request.key().size() + request.range_end().size()));
  ticket.ok() ? stream_->Create(request, *ticket) : stream_->Refuse(reason_(ticket.status()));
}

WatchStream::Taken CheckedWatch::NextWire(absl::FunctionRef<uint8_t*(size_t bytes)> room) {
  etcdserverpb::ResponseHeader header;
  parts_.member->FillHeader(0, &header);
  return stream_->NextWire(header, room);
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::WatchRequest& request,
            CheckedWatch* watch, Done done) {
  auto serve = [caller, &request, watch, done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return done(std::move(status));
    if (request.has_create_request()) watch->Create(caller, request.create_request());
    if (request.has_cancel_request()) watch->stream_->Cancel(request.cancel_request().watch_id());
    if (request.has_progress_request()) watch->stream_->RequestProgress();
    done(absl::OkStatus());
  };
  // The member's own requests are served before this function returns.
  caller.is_internal ? serve(absl::OkStatus()) : AwaitCaughtUp(*parts.member, caller, std::move(serve));
}

}  // namespace keel::server
