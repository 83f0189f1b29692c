#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>
#include <span>
#include <vector>

#include "raft/inbox.h"

namespace keel::raft {

// The thread that has pushed an input, and may run the work that follows from the input.
enum class ProducerThread {
  kMayWait,  // For a disk: the threads that read from peers, and the log writer.
  kMustNotWait,
};
using Bringer = ProducerThread;  // The released name.

// Where the core is reached. Bounded: messages and proposals are refused beyond a number and a weight in bytes; events
// and completions are bounded by the work that is out. One wake-up for all that gathers while the consumer works.
//
// Thread-safe: many producers; one consumer at a time, and one that sleeps in Wait().
class Mailbox {
 public:
  struct Limits {
    size_t items_max = 0;  // Each of messages, proposals, reads.
    size_t bytes_max = 0;  // Each of messages, proposals.
  };

  // `on_arrival` is called after each push, by the thread that pushed; it decides who looks. Empty: Wake().
  explicit Mailbox(Limits limits, std::function<void(ProducerThread)> on_arrival = nullptr)
      : limits_(limits), on_arrival_(std::move(on_arrival)) {}

  enum class PushResult { kOk, kFull, kClosed };
  PushResult PushProposal(PendingProposal proposal);
  // On kFull and kClosed `read` is untouched.
  PushResult PushRead(PendingRead&& read);
  // Those there is no room for are dropped.
  void PushMessages(std::vector<Message> messages) { MoveMessages(messages); }
  void MoveMessages(std::span<Message> messages);
  // False when closed; `event` is then untouched.
  bool PushEvent(Event&& event);
  void PostAppended(std::optional<AppendTicket> ticket, size_t jobs);
  // Tells nobody: the news only frees memory and log, and can wait for the next turn.
  void PostApplied(Index index);

  // While true, proposals, forwarded ones too, are queued without being announced: they are taken with the next other
  // input. For a consumer that expects such an input soon.
  void DeferProposals(bool defer);

  // Waits until something has arrived, `timeout` has passed, or the mailbox is closed. False when closed: nothing more
  // will come, but something may be left.
  bool Wait(std::chrono::nanoseconds timeout);
  // Ends a Wait(), if there is one and something is there.
  void Wake();
  // Moves everything into `inbox`, which must be clear.
  void Take(Inbox* inbox);
  // Something is there (other than deferred proposals and what PostApplied left).
  bool pending() const;

  void Close();

 private:
  // REQUIRES: mu_ not held.
  void Announce(ProducerThread producer);

  const Limits limits_;
  const std::function<void(ProducerThread)> on_arrival_;
  mutable std::mutex mu_;
  std::condition_variable changed_;
  Inbox inbox_;                // Guarded by mu_, like all below.
  size_t message_bytes_ = 0;   // Of inbox_.messages.
  size_t proposal_bytes_ = 0;  // Of inbox_.proposals.
  bool pending_ = false;       // Something is in inbox_.
  bool defers_ = false;
  bool has_deferred_ = false;
  bool sleeping_ = false;
  bool closed_ = false;
};

}  // namespace keel::raft
