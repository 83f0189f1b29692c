// What is checked of a message before anything changes. Peers may be out of date, or wrong; they never bring this
// member down.

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "raft/core_impl.h"
#include "raft/divergence.h"

namespace keel::raft {
namespace {

std::string Why(const Message& message, const char* why) {
  return absl::StrCat(MessageName(message), " from ", message.from.value(), " in term ", message.term.value(), ": ",
                      why);
}

absl::Status Refuse(const Message& message, const char* why) { return absl::InvalidArgumentError(Why(message, why)); }

}  // namespace

absl::Status Core::Impl::Validate(const Message& message) const {
  if (message.to != options_.id) return Refuse(message, "not for this member");
  if (message.from == options_.id) return Refuse(message, "from this member itself");
  if (message.from == kNobody) return Refuse(message, "from nobody");
  if (message.term > Term(kTermMax)) return Refuse(message, "a term that cannot be");
  KEEL_RETURN_IF_ERROR(ValidateSender(message));
  if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    if (request->last.term >= message.term) return Refuse(message, "the candidate's log is from its future");
    if (request->last.index > Index(kIndexMax)) return Refuse(message, "an index that cannot be");
  }
  const bool asks_to_vote =
      std::holds_alternative<VoteRequest>(message.body) || std::holds_alternative<TimeoutNow>(message.body);
  if (asks_to_vote && membership().IsObserver(options_.id)) {
    // The sender may be right: the entries that this member has lost may have made it a voter.
    if (abstention_) return absl::FailedPreconditionError(Why(message, "this member's membership may be out of date"));
    return absl::PermissionDeniedError(Why(message, "this member is an observer, which neither votes nor leads"));
  }
  if (const auto* request = std::get_if<FeedRequest>(&message.body)) {
    if (request->commit > Index(kIndexMax) || request->durable > request->commit) {
      return Refuse(message, "an index that cannot be");
    }
    if (request->epoch == 0 && request->kind != FeedRequest::Kind::kProbe) return Refuse(message, "no epoch");
  }
  // A read index names an entry of the leader's own term, and covers all that was committed before the request.
  if (const auto* read = std::get_if<ReadIndexResponse>(&message.body); read != nullptr && IsOfOwnLeader(message)) {
    const bool is_committed = read->index > Index(0) && read->index <= log_.commit();
    if (is_committed && log_.TermAt(log_.commit()) < term_) return DivergedError();
    if (read->index < forwarded_.FloorOf(read->id)) return DivergedError();
  }
  if (const auto* feed = std::get_if<Feed>(&message.body)) return ValidateFeed(message, *feed);
  if (IsFromLeader(message) && message.term >= term_) return ValidateFromLeader(message);
  return absl::OkStatus();
}

// Who leads or stands may be somebody this log does not name yet, or this log may name nobody: otherwise a member that
// is behind, or new, could never catch up (Thesis §4.1).
absl::Status Core::Impl::ValidateSender(const Message& message) const {
  if (IsFromLeader(message) || std::holds_alternative<VoteRequest>(message.body)) return absl::OkStatus();
  // So may a feeder.
  if (std::holds_alternative<Feed>(message.body)) return absl::OkStatus();
  if (message.from == leader() || membership().IsReplica(message.from)) return absl::OkStatus();
  if (membership().IsObserver(message.from)) {
    const bool asks = std::holds_alternative<FeedRequest>(message.body) ||
                      std::holds_alternative<ReadIndexRequest>(message.body) ||
                      std::holds_alternative<ForwardProposal>(message.body);
    return asks ? absl::OkStatus() : absl::FailedPreconditionError(Why(message, "the sender is an observer"));
  }
  // One that is leaving still answers.
  const LeaderRole* const leading = leader_role();
  if (leading != nullptr && leading->tracker.followers().contains(message.from)) return absl::OkStatus();
  return absl::FailedPreconditionError(Why(message, "the sender is no member"));
}

absl::Status Core::Impl::ValidateFromLeader(const Message& message) const {
  if (message.term == Term(0)) return Refuse(message, "nobody leads term 0");
  // At most one leader can be elected in a term (Raft §5.2).
  if (message.term == term_ && leader() != kNobody && leader() != message.from) {
    return Refuse(message, "the term has another leader");
  }
  // No other member can be elected while this one leads as the only voter. If another leader calls all the same, this
  // process was resumed from a snapshot of its memory that predates the other voters. It may have committed entries
  // since, under ids that the sender has used for different ones.
  const bool has_led = leader_role() != nullptr || (led_through_ != Index(0) && led_through_ == log_.last().index);
  if (has_led && !membership().is_joint() && membership().voters.size() == 1 && membership().IsVoter(options_.id))
    return DivergedError();
  if (const auto* request = std::get_if<AppendRequest>(&message.body)) return ValidateAppend(message, *request);
  if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body)) {
    const EntryId commit = heartbeat->commit;
    if ((commit.index == Index(0)) != (commit.term == Term(0)) || commit.term > message.term) {
      return Refuse(message, "a commit that cannot be");
    }
  }
  return absl::OkStatus();
}

// What a heartbeat commits its leader has seen this member acknowledge, in that term: it was durable here then, and
// entries that match a leader's log are not cut in its term. If it is gone, or something else stands there, the disk has
// lost it. During an install nothing can be said: the log is about to be replaced. A member that abstains expects it.
bool Core::Impl::ShowsDataLoss(const Message& message) const {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr || message.term < term_ || is_installing() || abstention_) return false;
  const EntryId commit = heartbeat->commit;
  return commit.index > log_.last().index || (commit.index > log_.base().index && !log_.Has(commit));
}

absl::Status Core::Impl::ValidateAppend(const Message& message, const AppendRequest& request) const {
  if ((request.prev.index == Index(0)) != (request.prev.term == Term(0))) return Refuse(message, "bad prev");
  if (request.prev.index > Index(kIndexMax)) return Refuse(message, "an index that cannot be");
  if (ContradictsCommitted(request.prev)) return RefuseContradiction(message);
  return ValidateEntries(message, request.prev, request.entries);
}

absl::Status Core::Impl::ValidateFeed(const Message& message, const Feed& feed) const {
  if (feed.prev > Index(kIndexMax) || feed.commit > Index(kIndexMax)) return Refuse(message, "an index that cannot be");
  if (feed.leader != kNobody && message.term == Term(0)) return Refuse(message, "nobody leads term 0");
  if (feed.leader != kNobody && message.term == term_ && leader() != kNobody && leader() != feed.leader) {
    return Refuse(message, "the term has another leader");
  }
  if (feed.prev_term != Term(0) && ContradictsCommitted({feed.prev_term, feed.prev})) {
    const bool is_of_own_feeder =
        observing_ && observing_->choice.feeder() == message.from && feed.leader != kNobody && message.term >= term_;
    return is_of_own_feeder ? DivergedError() : Refuse(message, "it contradicts committed entries");
  }
  if (feed.entries.empty()) return absl::OkStatus();
  if (feed.prev + feed.entries.size() > feed.commit) return Refuse(message, "entries that are not committed");
  const Term prev_term = feed.prev <= log_.commit() ? log_.TermAt(feed.prev).value_or(Term(0)) : Term(0);
  return ValidateEntries(message, {prev_term, feed.prev}, feed.entries);
}

absl::Status Core::Impl::ValidateEntries(const Message& message, EntryId prev,
                                         const std::vector<Entry>& entries) const {
  for (const Entry& entry : entries) {
    if (entry.id.index != prev.index + 1 || entry.id.index == Index(0))
      return Refuse(message, "entries not contiguous");
    if (entry.id.term < prev.term || entry.id.term == Term(0)) return Refuse(message, "terms out of order");
    switch (entry.type) {
      case EntryType::kNoop:
      case EntryType::kCommand:
        break;
      case EntryType::kMembership:
        if (!DecodeMembershipEntry(entry.payload.view()).ok()) return Refuse(message, "a malformed membership entry");
        break;
      default:
        return Refuse(message, "an entry of a type that this version does not know");
    }
    prev = entry.id;
  }
  if (prev.term > message.term) return Refuse(message, "entries of a later term than the message");
  for (const Entry& entry : entries) {
    if (entry.id.index > log_.last().index) break;
    // Only a leader that was set back with its memory gives one id to two entries. If that was this member, it yields.
    const bool is_namesake = entry.id.index <= LastTrusted() && HasNamesakeOf(entry);
    if (is_namesake || ContradictsCommitted(entry.id)) return RefuseContradiction(message);
  }
  return absl::OkStatus();
}

absl::Status Core::Impl::RefuseContradiction(const Message& message) const {
  return IsOfOwnLeader(message) ? DivergedError() : Refuse(message, "it contradicts committed entries");
}

// What is committed here is in the log of every later leader (Leader Completeness).
bool Core::Impl::ContradictsCommitted(EntryId id) const {
  return id.index <= log_.commit() && id.index >= log_.base().index && !log_.Has(id);
}

}  // namespace keel::raft
