// An observer gets committed entries, snapshots and the leader's id from a member of its choice, called its feeder.
// Like a follower, it sends reads and proposals to the leader. An observer adopts only terms that have a leader, so its
// messages cannot depose a leader that a majority still follows.

#include <algorithm>
#include <utility>

#include "raft/core_impl.h"

namespace keel::raft {
namespace {

// An observer acknowledges at each heartbeat, and at least this many times per full flow-control window.
constexpr size_t kAcknowledgementsPerWindow = 4;

}  // namespace

// Returns whether this member may act as an observer. An uncommitted promotion to learner does not prevent that: the
// next leader could undo the promotion, leaving this member with no source of entries.
bool Core::Impl::MayObserve() const {
  return role() == Role::kFollower && !membership().IsVoter(options_.id) &&
         !memberships_.At(log_.commit()).IsReplica(options_.id);
}

void Core::Impl::StartObserving() {
  observing_ = Observing{.choice = FeederChoice(options_.id, election_ticks(), random_.Next()),
                         .epoch = 1 + (random_.Next() >> 1)};
}

void Core::Impl::SetFeederHints(std::vector<FeederHint> hints) {
  if (observing_) observing_->choice.SetHints(std::move(hints));
}

void Core::Impl::TickObserver() {
  if (!MayObserve() || data_loss_) return observing_.reset();
  // Forgets a leader that has been silent for an election timeout, as a follower does when it campaigns.
  if (leader() != kNobody && !IsSticky()) BecomeFollower(term_, kNobody);
  observing_->choice.Tick(ticks_);
  ReconsiderFeeder();
  if (ticks_ % static_cast<uint64_t>(options_.heartbeat_ticks) == 0) RequestFeed();
  ProbeFeeders();
}

void Core::Impl::ReconsiderFeeder() {
  FeederChoice& choice = observing_->choice;
  const MemberId before = choice.feeder();
  choice.Choose(ticks_, log_.commit());
  if (choice.feeder() == before) return;
  if (before != kNobody) Send(before, FeedRequest{.kind = FeedRequest::Kind::kStop, .epoch = observing_->epoch});
  RestartFeed();
}

// Asks members whether they can feed this observer. Unsolicited offers are infrequent, and some observers send none.
void Core::Impl::ProbeFeeders() {
  const FeederChoice& choice = observing_->choice;
  const bool searches = choice.feeder() == kNobody;
  if (ticks_ % (searches ? static_cast<uint64_t>(options_.heartbeat_ticks) : election_ticks()) != 0) return;
  std::set<MemberId> asked;
  if (searches) asked.insert(membership().voters.begin(), membership().voters.end());
  for (const FeederHint& hint : choice.hints()) {
    if (hint.preference != 0 || (searches && membership().voters.empty())) asked.insert(hint.id);
  }
  for (const MemberId id : asked) {
    if (id != options_.id && id != choice.feeder()) Send(id, FeedRequest{.kind = FeedRequest::Kind::kProbe});
  }
}

void Core::Impl::HandleFeed(MemberId from, Term term, Feed feed) {
  // Ignores the feed if this member has been promoted, which the sender may not know yet.
  if (!MayObserve() || feed.leader == options_.id) return;
  // A newly joined member learns from its first Feed message that it is an observer.
  if (!observing_) StartObserving();
  FeederChoice& choice = observing_->choice;
  if (term < term_) feed.leader = kNobody;
  if (!choice.Note(from, feed, ticks_)) return ReconsiderFeeder();
  if (feed.leader != kNobody && term > term_) BecomeFollower(term, feed.leader);
  if (from != choice.feeder() || feed.epoch == 0) return;
  if (feed.leader == kNobody) {
    if (term >= term_ && leader() != kNobody && !choice.HasOffer(ticks_)) BecomeFollower(term_, kNobody);
    return;
  }
  HeardFromLeader(feed.leader);
  observing_->path = feed.path;
  if (TakesFedEntries()) TakeFedEntries(std::move(feed));
}

void Core::Impl::TakeFedEntries(Feed feed) {
  if (feed.prev > log_.commit()) {
    // A message was lost, so the feed restarts in a new epoch. Gaps in messages of an older epoch are ignored.
    if (feed.epoch == observing_->epoch) RestartFeed();
    return;
  }
  if (feed.entries.empty()) return;
  const Index last = feed.entries.back().id.index;
  ++observing_->messages;
  observing_->bytes += BytesOf(feed.entries);
  MergeEntries(std::move(feed.entries));
  log_.CommitTo(std::max(log_.commit(), last));
  if (kAcknowledgementsPerWindow * observing_->messages >= options_.inflight_messages_max ||
      kAcknowledgementsPerWindow * observing_->bytes >= options_.inflight_bytes_max) {
    RequestFeed(SendWhen::kAppendDurable);
  }
}

// Returns whether this observer will install the snapshot. Any sender is accepted, including a former feeder.
bool Core::Impl::OfferFedSnapshot(const SnapshotMeta& meta) {
  if (!observing_ || !MayObserve() || is_installing()) return false;
  if (meta.last.term == Term(0) || meta.last.term > term_ || meta.last.index <= log_.commit()) return false;
  if (log_.Has(meta.last)) {
    log_.CommitTo(meta.last.index);
    RestartFeed();
    return false;
  }
  install_ = Install{.meta = meta, .fed = true};
  // Drops the pending acknowledgements, because their entries will never be written.
  messages_after_append_.clear();
  return true;
}

void Core::Impl::RequestFeed(SendWhen when) {
  const MemberId feeder = observing_->choice.feeder();
  if (feeder == kNobody) return;
  observing_->messages = observing_->bytes = 0;
  const Index commit = log_.commit();
  Send(feeder,
       FeedRequest{.kind = TakesFedEntries() ? FeedRequest::Kind::kEntries : FeedRequest::Kind::kPause,
                   .epoch = observing_->epoch,
                   .commit = commit,
                   .durable = when == SendWhen::kAppendDurable ? commit : std::min(commit, log_.stable())},
       when);
}

void Core::Impl::RestartFeed() {
  ++observing_->epoch;
  RequestFeed();
}

}  // namespace keel::raft
