#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/errors.h"
#include "server/transport/net/http_message.h"
#include "server/transport/rpc/long_headers.h"
#include "server/transport/rpc/payload.h"
#include "server/transport/rpc/ping_guard.h"
#include "server/transport/rpc/rpc_headers.h"
#include "server/transport/rpc/rpc_methods.h"
#include "server/transport/rpc/send_room.h"

struct nghttp2_session;

namespace keel::server {

struct FieldList;

// The protocol of one connection of a gRPC client, as a server speaks it: bytes in, calls and messages out, and back
// (nghttp2 for HTTP/2, gRPC's framing here). What has not been asked for waits in the client, by HTTP/2's windows; a
// message that is too large is refused when its first five bytes are there. Requests of plain HTTP may come between the
// calls.
//
// Knows no sockets and no clock. Thread-compatible.
class RpcSession {
 public:
  struct Options {
    size_t message_bytes_max = 2u << 20;
    uint32_t calls_max = UINT32_MAX;  // At once.
    absl::Duration ping_min_time = absl::Seconds(5);
    // What all sessions of a server may hold of messages that are not whole yet; beyond it their calls are refused.
    size_t part_bytes_max = 256u << 20;
    size_t http_body_bytes_max = 0;  // Of a request of plain HTTP; 0: there is nobody who serves them.
    // What a client may send ahead: of one call, and of all of a connection together. The latter is given back when it
    // has been received, because what is kept of it is bounded by the former.
    uint32_t call_window_bytes = 256u << 10;
    int32_t connection_window_bytes = 4 << 20;
    // Bounds the headers and bookkeeping of the open calls of all sessions that have copies of these options. A session
    // gets no new call while it holds more than remains free.
    size_t call_bytes_max = 160u << 20;
    std::shared_ptr<std::atomic<size_t>> all_call_bytes = std::make_shared<std::atomic<size_t>>(0);
    ErrorWording word_error = KeepWords;  // Words the refusal of a call for which there is no memory.
  };

  struct Event {
    enum class Kind {
      kCall,        // `method`, `headers` and, unless its client streams, `message`.
      kMessage,     // Of a client that streams. No further one is read from it before Taken().
      kHalfClose,   // It sends no more.
      kRoom,        // What SendRoom promised.
      kClosed,      // The call is over, one way or another; only of methods that last, and of requests of plain HTTP.
      kHttp,        // `http`: such a request, whole.
      kPartWanted,  // The next part of `tail` is to be given to AddPart().
    };
    Kind kind;
    int32_t call;
    const RpcMethod* method = nullptr;
    RpcHeaders headers;
    std::string message;
    std::unique_ptr<HttpRequest> http;
    std::shared_ptr<PayloadTail> tail;
  };

  // `methods` and `all_part_bytes`, which the sessions of a server share, outlive it.
  RpcSession(const Options& options, const RpcMethods* methods, std::atomic<size_t>* all_part_bytes);
  ~RpcSession();
  RpcSession(const RpcSession&) = delete;
  RpcSession& operator=(const RpcSession&) = delete;

  // Not OK: the client does not speak HTTP/2; after the next output nothing more can be done.
  absl::Status Receive(std::string_view bytes, absl::Time now);
  // What has happened since the last call of it is added to `events`.
  void TakeEvents(std::vector<Event>* events);
  bool has_events() const { return !events_.empty(); }

  // A message of this call has been used.
  void Taken(int32_t call);
  // `room` hears of what has left; null: nobody wants to know. Calls that are over are ignored, here and below.
  void Send(int32_t call, Payload message, std::shared_ptr<SendRoom> room);
  void Finish(int32_t call, const absl::Status& status, std::optional<Payload> last);
  // Answers kPartWanted. An error becomes the status of the call.
  void AddPart(int32_t call, absl::StatusOr<Payload> part);
  void Abort(int32_t call);
  // Begins the answer to a request of plain HTTP with its status and headers; Send() and Finish() give it a body.
  void Respond(int32_t call, const HttpResponse& response);

  // Whether messages wait for the client to take them, or to send the rest of them.
  bool awaits_client() const { return unread_bytes_ > 0 || part_bytes_ > 0; }
  // Looks at those, and aborts the calls whose deadline is over, or of which nothing has left in kLooksMax looks, or no
  // message has become whole: others may wait for the memory that they hold. Returns them. Who streams as well, as
  // watchers do, may leave messages unread for as long as the call lasts.
  static constexpr int kLooksMax = 60;
  std::vector<int32_t> DropLate(absl::Time now);

  // Whether anything that was said is still here; and whether SayGoodbye() was the last of it, or something worse.
  bool has_unsent() const;
  bool refuses_calls() const { return refuses_calls_; }

  // Asks a silent client for a sign of life.
  void Ping();
  // No call is accepted any more, and the client is told so; those that it has begun go on.
  void SayGoodbye();

  // Appends what is to be sent now, or a good piece of it: all is taken when nothing is added. Not OK: nothing more can
  // be.
  absl::Status TakeOutput(std::string* out);
  // When everything taken has been sent, the connection is to be closed.
  bool is_over() const;
  // The client has done what none may, and the connection is to be closed whether or not it takes what is there for it.
  bool sends_away() const { return leaving_; }

 private:
  struct Stream;
  struct Callbacks;

  Stream* Find(int32_t call) const;
  void OnPath(Stream* stream, std::string_view path);
  void OnRequest(Stream* stream);
  void OnHttpRequest(Stream* stream);
  void OnHttpData(Stream* stream, std::string_view bytes);
  void OnHttpEnd(Stream* stream);
  void AwaitHttpEnd(Stream* stream);
  void IgnoreHttpData(Stream* stream, size_t bytes);
  void OnData(Stream* stream, std::string_view bytes);
  // Notes how much of a message is there that is not whole.
  void CountPart(Stream* stream);
  void DropPart(Stream* stream);
  void OnHalfClose(Stream* stream);
  void OnReset(const Stream* stream);
  void OnPing();
  void ReviewUrgencies();
  // For what the client may leave open or unread.
  void Charge(Stream* stream, size_t bytes);
  // Counts `bytes` as what this session's open calls take.
  void SetCallBytes(size_t bytes);
  bool ExceedsCallShare() const;
  // Answers with nothing but this.
  void Refuse(Stream* stream, int http_status, const absl::Status& status);
  void RefuseHttp(Stream* stream, int http_status, absl::string_view why);
  void BeginAnswer(Stream* stream);
  void SubmitAnswer(const Stream* stream, const FieldList& headers);
  void Resume(Stream* stream);
  int SubmitTrailers(Stream* stream);
  void SendAway(uint32_t error, std::string_view why);
  // Does something to what a stream has to send.
  template <typename Change>
  void ChangeOutgoing(Stream* stream, Change change);
  void AddOutgoing(Stream* stream, Payload message);
  // Asks for the next part of the stream's tail, if it has one and little is left to send.
  void RequestPart(Stream* stream);
  // Lets the client send as much again as it has sent and nobody holds.
  void GiveBack(Stream* stream);
  void Tell(Event::Kind kind, const Stream& stream);
  void TellCall(Stream* stream, std::string message);

  const Options options_;
  const RpcMethods& methods_;
  std::atomic<size_t>& all_part_bytes_;
  nghttp2_session* session_ = nullptr;
  LongHeaders long_headers_;
  PingGuard pings_;
  absl::Time resets_paid_at_ = absl::InfinitePast();  // When the allowance of resets is whole again.
  bool speaks_http_ = false;  // The last request was none of gRPC's.
  absl::Time now_;            // Of what is being received.
  absl::flat_hash_map<int32_t, std::unique_ptr<Stream>> streams_;
  // The client has been told, or will be, that later calls than those by now are not served: it repeats them elsewhere,
  // so they must not be.
  bool refuses_calls_ = false;
  bool leaving_ = false;
  size_t loose_bytes_ = 0;         // Of all streams, and what they take themselves.
  size_t call_bytes_ = 0;          // The part of that which the streams take themselves.
  size_t unread_bytes_ = 0;        // Of all streams.
  size_t part_bytes_ = 0;          // Of all streams, counted in all_part_bytes_.
  int turned_down_ = 0;            // Streams that were refused for them.
  std::vector<std::string> read_;  // Used while data are taken.
  std::vector<Event> events_;
  // Phases in which answers yield to two-way streams alternate with phases in which all calls take turns.
  bool answers_yield_ = true;
  absl::Time phase_begin_;
  size_t phase_bytes_ = 0;
  std::string* out_ = nullptr;  // While output is taken.
};

}  // namespace keel::server
