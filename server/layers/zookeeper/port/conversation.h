#pragma once

#include "server/layers/zookeeper/model/commands.h"
#include "server/layers/zookeeper/model/writes.h"
#include "server/layers/zookeeper/port/byte_queue.h"
#include "server/layers/zookeeper/port/heartbeat.h"
#include "server/layers/zookeeper/port/saved_watches.h"
#include "server/layers/zookeeper/port/service.h"

namespace keel::server::zookeeper {

// The protocol of one connection. It executes requests in the order of their arrival, and waits for one thing at a
// time: a command with consecutive writes, a sync, or a long read. If a write's outcome is unknown, the connection
// ends.
class Conversation : public std::enable_shared_from_this<Conversation> {
 public:
  Conversation(Service* service, uint64_t number, Peer peer, std::function<void()> on_change);

  // --- For the owner of the socket.
  bool wants_input() const;
  void Receive(std::string_view bytes);
  // The client has closed its side. Its complete requests are still answered.
  void OnEndOfInput();
  std::string_view output() const { return output_.view(); }
  void OnSent(size_t bytes);
  // Ends at once. The session lives on until its timeout.
  void Abort();
  // Once this is true, the owner closes the socket and calls nothing else.
  bool has_ended() const { return phase_ == Phase::kEnded; }

  // --- For the service.
  // Works for a short time, and returns the number of its steps. It wakes itself if work is left.
  int Advance(const TreeView& tree);
  // Returns whether the client asks for more than to begin, keep or end its session.
  bool HasRequests() const;
  void OnEvent(const Event& event, const std::string& acl);
  void OnSessionChanged() { is_session_in_doubt_ = true; }
  void Tick(absl::Time now);
  void RetryThrottled();

 private:
  // While draining, the connection sends its remaining output.
  enum class Phase { kGreeting, kServing, kEndingSession, kDraining, kEnded };
  using Step = std::function<void(const TreeView&)>;
  class Handle;

  struct Frame {
    int32_t xid = 0;
    Op type = Op::kError;
    std::string_view bytes;  // They begin after the length, and are valid until the input changes.

    std::string_view from_type() const { return bytes.substr(sizeof xid); }
    std::string_view body() const { return bytes.substr(sizeof xid + sizeof type); }
    size_t wire_size() const { return sizeof(int32_t) + bytes.size(); }
  };

  // conversation.cc
  bool TakeStep(const TreeView& tree);
  // Returns nullopt if the frame at this position of the input is incomplete or has a bad length.
  std::optional<Frame> FrameAt(size_t position) const;
  void AnswerPingOutOfTurn();
  bool HasBadLength(size_t position) const;
  void Answer(int32_t xid, const Reply& reply);
  void Notify(EventType type, int64_t zxid, const std::string& path);
  // Takes no further request until `then` has got the result, at a view that shows the command.
  void Execute(const char* method, FamilyRequest request,
               std::function<void(const absl::StatusOr<FamilyReply>&, const TreeView&)> then);
  void Drain();
  void Refuse(const absl::Status& why);
  void ChargeMemory();
  absl::Time Now() const { return store_.clock().Now(); }

  // conversation_session.cc
  void Greet(const Frame& frame);
  void BeginSession(const std::string& greeting, const TreeView& tree);
  void CheckSession(const TreeView& tree);
  bool MayAnswer();
  void Renew();
  void CloseSession(int32_t xid);

  // conversation_logins.cc
  void LogIn(const Frame& frame);
  void TakeSaslToken(const Frame& frame);
  void AnswerSasl(int32_t xid, const absl::StatusOr<Mechanism::Step>& step);
  // Returns false if the connection has too many identities then, or too long ones.
  bool AddIdentity(const Identity& proven);
  void AuditLogin(const absl::Status& outcome);
  // Ends the connection, and returns true, if it must log in before this request.
  bool RefusesWithoutLogin(const Frame& frame);

  // conversation_requests.cc
  void Serve(const Frame& frame, const TreeView& tree);
  void ServePaths(const Frame& frame, const TreeView& tree);
  // Executes the writes that the input begins with, and returns their size. Returns zero if the first is malformed.
  size_t ExecuteWrites();
  // If `why` is the limit of a rate, it keeps these `count` requests for a later try, and returns true.
  bool Throttle(const absl::Status& why, std::string_view frames, size_t count);
  // Returns who the next request must be for the store, so that it meets the rates or passes them.
  Needs::Who WhoForRates() const;
  // Answers requests that have surely had no effect. After any other failure it ends the connection.
  void AnswerFailure(const std::vector<int32_t>& xids, const absl::Status& why, const TreeView& tree);
  // These two return the error that the request has met so far, for the audit log.
  Error ServeAdmitted(const Frame& frame, Request request, const TreeView& tree);
  Error ServeRead(int32_t xid, Request request, const TreeView& tree);
  void ServeLongRead(int32_t xid, Request request, const TreeView& tree);
  void Sync(int32_t xid, const std::string& path);
  void SetWatches(const Frame& frame, const TreeView& tree);
  void RestoreNextWatch(SavedWatches& saved, const TreeView& tree);
  Error ChangeWatch(const Operation& op);

  // four_letter_words.cc. Returns nullopt if `word` is none.
  std::optional<std::string> AnswerWord(std::string_view word, const TreeView& tree) const;
  std::string ListConnections() const;
  // Returns whether a session could begin here, given a leader.
  bool TakesSessions(const MemberReport& member, const TreeView& tree) const;

  Service& service_;
  Store& store_;
  const uint64_t number_;
  const int local_port_;
  const std::shared_ptr<Handle> handle_;
  const std::function<void()> on_change_;
  Phase phase_ = Phase::kGreeting;
  absl::Time deadline_;  // It holds in all phases but kServing.

  ByteQueue input_;
  bool has_input_ended_ = false;
  ByteQueue output_;
  size_t output_bytes_after_reply_ = 0;
  std::optional<std::string> held_events_;  // The notifications that must follow the reply to a long read.
  int64_t answered_zxid_ = 0;
  uint64_t received_ = 0;  // These count frames.
  uint64_t sent_ = 0;
  FairShare::Ticket memory_;
  size_t memory_units_ = 0;

  bool is_waiting_ = false;
  bool is_syncing_ = false;
  std::string throttled_frames_;
  absl::Time locking_since_ = absl::InfiniteFuture();    // The creation of an ephemeral node is under way.
  absl::Time throttled_since_ = absl::InfiniteFuture();  // Every answer resets it.
  Step next_step_;                                       // It ends the wait, at a view of at least `next_revision_`.
  int64_t next_revision_ = 0;
  std::optional<SavedWatches> saved_watches_;  // They are restored before the next request is taken.
  int32_t saved_watches_xid_ = 0;

  Session session_;
  Identities identities_;
  bool has_begun_sasl_ = false;
  std::shared_ptr<Mechanism> sasl_;  // It exists during the exchange.
  int64_t lease_ = 0;
  Heartbeat heartbeat_;
  bool is_session_in_doubt_ = false;
  std::shared_ptr<void> admission_;
};

// Other threads reach a conversation through this, also after its end. It keeps alive what a Caller refers to.
class Conversation::Handle final : public OpenStream {
 public:
  Handle(Service* service, uint64_t number, ClientOrigin origin)
      : service_(service),
        number_(number),
        post_(service->host_.post),
        user_(service->options_.user),
        origin_(std::move(origin)) {}

  Caller CallerOf(const char* method) const {
    return {.name = {"zookeeper", method}, .origin = &origin_, .port_user = &user_};
  }
  const std::string& address() const { return origin_.address; }
  // Adds a login for the audit log. REQUIRES: no request but a renewal is under way.
  void NoteLogin(const std::string& name) { origin_.common_name += origin_.common_name.empty() ? name : " " + name; }

  // Runs `work` on the service's thread and wakes the conversation, unless it has ended.
  void Post(std::function<void(Conversation&)> work) const;
  // Ends the conversation's wait. Only the conversation calls `step`, so that may refer to it.
  void Resume(int64_t revision, Step step) const;

  void End(absl::Status) override { Abort(); }
  void Abort() override { Post(&Conversation::Abort); }

 private:
  Service* const service_;
  const uint64_t number_;
  const std::function<void(std::function<void()>)> post_;
  const std::string user_;
  ClientOrigin origin_;
};

}  // namespace keel::server::zookeeper
