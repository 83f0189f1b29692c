#pragma once

#include <array>
#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "server/transport/net/byte_stream.h"
#include "server/transport/net/connection.h"
#include "server/transport/net/io_loop.h"
#include "server/transport/rpc/rpc_server.h"
#include "server/transport/rpc/rpc_session.h"

namespace keel::server {

class ConnectionCall;
class RpcConnection;

// What the connections of one thread share.
struct RpcIo {
  RpcIo(const RpcServer::Options& server_options, const RpcMethods* served,
        std::shared_ptr<std::atomic<size_t>> server_part_bytes)
      : options(server_options), methods(*served), part_bytes(std::move(server_part_bytes)) {}

  const RpcServer::Options options;
  const RpcMethods& methods;
  const std::shared_ptr<std::atomic<size_t>> part_bytes;  // Of the whole server (RpcSession).
  IoLoop loop;
  std::atomic<int> calls{0};  // Short ones that have not been answered.

  // The I/O thread's.
  std::unordered_map<RpcConnection*, std::shared_ptr<RpcConnection>> connections;
  std::array<char, 64 << 10> buffer;
  bool holds_password = false;  // `buffer` is to be wiped.
  bool stopping = false;
};

// One connection of clients: its socket, its protocol, and its calls.
//
// The session belongs to whoever holds `mu_`: the I/O thread while it reads and sends, or a thread that has an answer
// while nobody else is at it. What calls want to say goes through a list of its own, so nobody waits for that lock.
// Methods and handlers are called on the I/O thread, without any lock.
class RpcConnection : public std::enable_shared_from_this<RpcConnection> {
 public:
  RpcConnection(std::shared_ptr<RpcIo> io, Connection connection);
  ~RpcConnection();

  // False: there was no room for another one.
  bool is_open() const { return stream_.is_open(); }

  // On the I/O thread.
  void Start(std::string_view read);
  // Says goodbye, and closes the connection when everything has been sent, or a moment later.
  void Leave();

  // --- For its calls, on any thread

  // What a call wants to have done, in this order.
  struct Wish {
    enum class Kind { kSend, kFinish, kPart, kAbort, kTaken };
    Kind kind;
    int32_t call;
    std::optional<Payload> message;
    absl::Status status;
    std::shared_ptr<SendRoom> room;
  };
  enum class Urgency {
    kWithNext,    // Waits for the next wish.
    kByIoThread,  // Together with what else has been added by the time that thread runs.
    kAtOnce,      // By the calling thread (at the end of its BatchScope), unless the session is in use or many
                  // calls are open.
  };
  void Want(Wish wish, Urgency urgency);
  // Has the call's waiting messages delivered.
  void Deliver(std::shared_ptr<ConnectionCall> call);
  // Has the call closed, whether or not the client can be told.
  void Forget(int32_t call);

  // On the I/O thread: begins the answer to a request of plain HTTP.
  void Respond(int32_t call, const HttpResponse& response);

  RpcIo& io() const { return *io_; }
  const std::shared_ptr<RpcIo>& shared_io() const { return io_; }

 private:
  void AwaitInput();
  void OnReadable();
  void AwaitRoom();
  void AwaitSilence(absl::Duration after);
  void OnSilence();
  void AwaitClient();
  // Has the session end the calls that its client keeps waiting too long, for as long as any wait.
  void DropLate();

  // Does everything there is to do, beginning with `bytes` that have come.
  void Turn(std::string_view bytes = {});
  void Handle(RpcSession::Event&& event);
  void BeginCall(RpcSession::Event&& event);
  void BeginHttp(RpcSession::Event&& event);
  void ProducePart(const RpcSession::Event& event);
  void LimitTime(const std::shared_ptr<ConnectionCall>& call, absl::Duration timeout);
  void EndCall(int32_t id);
  void EndAllCalls();
  // Ends it when nothing has been sent for a moment since `sent_before`, or after so many moments.
  void LimitDraining(uint64_t sent_before, int moments);
  void LingerThenEnd();
  void End();

  // Three ways to have the wishes granted and their bytes sent. The first two fall back to the third while another
  // thread holds the session.
  void SendNow();
  void SendAfterBatch();  // REQUIRES: BatchScope::HasRoom().
  void PostTurn();
  void GrantWishes() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Sends what can be sent now.
  void Flush() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::shared_ptr<RpcIo> io_;

  // The I/O thread's.
  absl::flat_hash_map<int32_t, std::shared_ptr<ConnectionCall>> calls_;  // Those that last.
  std::vector<RpcSession::Event> events_;
  std::vector<std::shared_ptr<ConnectionCall>> deliverable_;
  boost::asio::steady_timer timer_;  // Of silence, then of the farewell.
  boost::asio::steady_timer client_timer_;
  bool in_turn_ = false;
  bool heard_ = false;      // Since the timer was set.
  bool asked_ = false;      // For a sign of life.
  bool draining_ = false;   // What has been said is sent yet, if the client takes it.
  bool leaving_ = false;    // After this turn nothing more is said,
  bool lingering_ = false;  // and from then on nothing heard.
  bool ended_ = false;

  std::atomic<bool> turn_posted_{false};  // Or a SendAfterBatch() is outstanding.

  absl::Mutex wishes_mu_;  // The innermost lock.
  std::vector<Wish> wishes_ ABSL_GUARDED_BY(wishes_mu_);

  absl::Mutex mu_;
  ByteStream stream_;  // For sending under the lock while not `closed_`; else the I/O thread's.
  RpcSession session_ ABSL_GUARDED_BY(mu_);
  std::vector<Wish> granted_ ABSL_GUARDED_BY(mu_);
  std::string output_ ABSL_GUARDED_BY(mu_);
  size_t output_sent_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t sent_ ABSL_GUARDED_BY(mu_) = 0;  // Bytes, since the beginning.
  bool awaits_client_ ABSL_GUARDED_BY(mu_) = false;
  bool awaits_room_ ABSL_GUARDED_BY(mu_) = false;
  bool broken_ ABSL_GUARDED_BY(mu_) = false;  // Nothing can be sent any more.
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel::server
