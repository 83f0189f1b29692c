#pragma once

// Delivers the changes of the keyspace to whoever watches, in order, without gap or duplicate, and without ever holding
// the apply thread. Semantics: docs/protocol.md, "Watch". A slow stream lags behind in a bounded buffer and catches up
// from history; it is never given a gap.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "base/errors.h"
#include "base/scheduler.h"
#include "proto/etcdserver_watch.pb.h"
#include "storage/event.h"
#include "storage/state/state_store.h"

namespace keel::server {

// One client's stream of watchers. Pull model: the hub says when there is something, the owner takes one message when
// its connection can take it; so a slow connection costs a bounded buffer and nothing else.
// Thread-safe. Destroying it cancels its watchers; it must be destroyed before the hub.
class WatchStream {
 public:
  virtual ~WatchStream() = default;

  // Requests as the client sent them; answers come out of Next(). Never block. The watcher keeps `ticket`.
  virtual void Create(const etcdserverpb::WatchCreateRequest& request, std::shared_ptr<void> ticket = nullptr) = 0;
  virtual void Cancel(int64_t watch_id) = 0;
  virtual void RequestProgress() = 0;

  // Why the client may not watch these keys now, as a cancel reason; empty: it may. Asked under the hub's lock when a
  // watcher is created, and by WatchHub::ReviewRights(). A stream without a guard may watch everything.
  using Guard = std::function<std::string(std::string_view key, std::string_view range_end)>;
  virtual void SetGuard(Guard guard) = 0;
  // Answers a create request with a refusal.
  virtual void Refuse(const std::string& reason) = 0;

  // Saves a hand-over when little is going on. When one small revision concerns few watchers and this stream has nothing
  // else to send, the publishing thread calls `send` in place of `ready`, without a lock, and perhaps just after the
  // stream's destructor has returned. `send` should take one message, and leave any further one to another thread.
  virtual void SetDirectSender(std::function<void()> send) = 0;
  // After a message without `more_follows`. True: there is still nothing, and `ready` is called once when that changes.
  virtual bool AwaitNext() = 0;

  struct Taken {
    bool any = false;           // False: nothing now; `ready` is called once when that changes.
    bool more_follows = false;  // There is another message to take already.
    bool answer = false;        // To a request of the client: a watcher is created, or cancelled.
    size_t events = 0;
  };
  // The next message as it goes over the wire, written into what `room` gives for its size. Its header is `header` with
  // the revision that the contract says.
  virtual Taken NextWire(const etcdserverpb::ResponseHeader& header,
                         absl::FunctionRef<uint8_t*(size_t bytes)> room) = 0;
  // The same as a message, with the header's other fields left to the caller. False: nothing now, as above.
  bool Next(etcdserverpb::WatchResponse* response);

  // The client asks much and reads nothing: the owner should not read further requests until Next() has been called
  // often enough. Nothing breaks if it does; only memory is at stake.
  virtual bool congested() const { return false; }
};

class WatchHub {
 public:
  struct Options {
    size_t ring_bytes_max = 4u << 20;           // Recent revisions kept in memory for all watchers together.
    size_t stream_buffer_bytes_max = 4u << 20;  // Undelivered events of one stream before its watchers lag.
    size_t stream_backlog_bytes = 64u << 10;    // With more undelivered, a watcher's revisions travel together.
    size_t history_bytes_max = 128u << 20;      // On its way to all streams; the less is left, the less comes at once.
    size_t fragment_bytes = 2u << 20;           // Responses at least this large are split when the watcher allows it.
    absl::Duration progress_interval = absl::Minutes(10);  // --watch-progress-notify-interval
    ErrorWording word_error = KeepWords;                   // Words the refusals of malformed requests.
    Scheduler* scheduler = &Scheduler::Real();
    std::optional<uint64_t> seed;  // Spreads periodic progress; nullopt: by chance.
    const storage::HiddenPrefixes* hidden = &storage::HiddenPrefixes::None();
  };

  static std::unique_ptr<WatchHub> Create(const Options& options, storage::StateStore* store, const Clock* clock);
  virtual ~WatchHub() = default;

  // Starts the catch-up and progress job. Stop() ends it and closes every stream (Next gives nothing more);
  // idempotent, blocks.
  virtual void Start() = 0;
  virtual void Stop() = 0;

  // `ready` is called on any thread, possibly while hub locks are held: it must only schedule. Not called any more when
  // the stream's destructor has returned.
  virtual std::unique_ptr<WatchStream> OpenStream(std::function<void()> ready) = 0;

  // --- From the apply thread, after the commit, in revision order. Never blocks on a stream.
  virtual void Publish(const std::vector<storage::RevisionEventsPtr>& revisions) = 0;
  // A snapshot replaced the state: watchers go on from history.
  virtual void OnStateReplaced() = 0;
  // Before either, when rights have changed: cancels the watchers that their stream's guard no longer allows.
  virtual void ReviewRights() {}

  struct Stats {
    int64_t streams = 0;
    int64_t watchers = 0;
    int64_t lagging_watchers = 0;
    int64_t events_total = 0;    // Queued to be sent, ever.
    int64_t pending_events = 0;  // Of these, not taken by their streams yet.
    absl::Duration delay;        // How long the next event of the slowest stream has waited.
  };
  virtual Stats stats() const = 0;
};

}  // namespace keel::server
