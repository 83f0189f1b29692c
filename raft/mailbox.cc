#include "raft/mailbox.h"

#include <algorithm>
#include <utility>

#include "base/steady_wait.h"

namespace keel::raft {

void Mailbox::Announce(ProducerThread producer) {
  if (on_arrival_) {
    on_arrival_(producer);
  } else {
    Wake();
  }
}

Mailbox::PushResult Mailbox::PushProposal(PendingProposal proposal) {
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (closed_) return PushResult::kClosed;
    const size_t bytes = proposal.payload.size();
    // One that is larger than the limit alone still passes.
    const bool full = inbox_.proposals.size() >= limits_.items_max ||
                      (!inbox_.proposals.empty() && proposal_bytes_ + bytes > limits_.bytes_max);
    if (full) return PushResult::kFull;
    proposal_bytes_ += bytes;
    inbox_.proposals.push_back(std::move(proposal));
    if (defers_) {
      has_deferred_ = true;
      return PushResult::kOk;
    }
    pending_ = true;
  }
  Announce(ProducerThread::kMustNotWait);
  return PushResult::kOk;
}

Mailbox::PushResult Mailbox::PushRead(PendingRead&& read) {
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (closed_) return PushResult::kClosed;
    if (inbox_.reads.size() >= limits_.items_max) return PushResult::kFull;
    inbox_.reads.push_back(std::move(read));
    pending_ = true;
  }
  Announce(ProducerThread::kMustNotWait);
  return PushResult::kOk;
}

void Mailbox::MoveMessages(std::span<Message> messages) {
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (closed_ || messages.empty()) return;
    bool only_proposals = true;
    for (Message& message : messages) {
      only_proposals = only_proposals && std::holds_alternative<ForwardProposal>(message.body);
      const size_t bytes = MessageBytes(message);
      const bool full = inbox_.messages.size() >= limits_.items_max ||
                        (!inbox_.messages.empty() && message_bytes_ + bytes > limits_.bytes_max);
      if (full) continue;
      message_bytes_ += bytes;
      inbox_.messages.push_back(std::move(message));
    }
    if (only_proposals && defers_) {
      has_deferred_ = true;
      return;
    }
    pending_ = true;
  }
  Announce(ProducerThread::kMayWait);
}

bool Mailbox::PushEvent(Event&& event) {
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (closed_) return false;
    inbox_.events.push_back(std::move(event));
    pending_ = true;
  }
  Announce(ProducerThread::kMustNotWait);
  return true;
}

void Mailbox::PostAppended(std::optional<AppendTicket> ticket, size_t jobs) {
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (closed_) return;
    if (ticket) inbox_.appended = ticket;
    inbox_.appends_done += jobs;
    pending_ = true;
  }
  Announce(ProducerThread::kMayWait);
}

void Mailbox::PostApplied(Index index) {
  std::lock_guard<std::mutex> lock(mu_);
  if (!closed_) inbox_.applied = std::max(inbox_.applied, index);
}

void Mailbox::DeferProposals(bool defer) {
  std::lock_guard<std::mutex> lock(mu_);
  defers_ = defer;
  if (has_deferred_ && !defers_) pending_ = true;
}

bool Mailbox::Wait(std::chrono::nanoseconds timeout) {
  std::unique_lock<std::mutex> lock(mu_);
  if (!pending_ && !closed_ && timeout.count() > 0) {
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    sleeping_ = true;
    // Woken by Wake() only: what arrives may be on its way to another consumer.
    while (sleeping_ && !closed_) {
      if (!SteadyWaitUntil(changed_, lock, deadline)) break;
    }
    sleeping_ = false;
  }
  return !closed_;
}

void Mailbox::Wake() {
  {
    std::lock_guard<std::mutex> lock(mu_);
    if (!sleeping_ || !pending_) return;
    sleeping_ = false;
  }
  changed_.notify_one();
}

void Mailbox::Take(Inbox* inbox) {
  std::lock_guard<std::mutex> lock(mu_);
  inbox->Swap(inbox_);
  message_bytes_ = proposal_bytes_ = 0;
  pending_ = has_deferred_ = false;
}

bool Mailbox::pending() const {
  std::lock_guard<std::mutex> lock(mu_);
  return pending_;
}

void Mailbox::Close() {
  {
    std::lock_guard<std::mutex> lock(mu_);
    closed_ = true;
  }
  changed_.notify_one();
}

}  // namespace keel::raft
