// Replicates to observers. A feeder is a member that sends an observer committed entries or a snapshot on request. Each
// member in contact with a leader offers itself as a feeder once per election timeout. The offers let an observer
// compare feeders, and find the group even if its member list is outdated.

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "raft/core_impl.h"

namespace keel::raft {
namespace {

// Feeding stops when an observer has been silent for this many election timeouts.
constexpr uint64_t kFeedSilenceTimeouts = 2;

}  // namespace

MemberId Core::Impl::LeaderForObservers() const {
  const bool gets_entries = !is_installing() && (room_ != Room::kNone || OwnNeed() != Need::kSpared);
  return gets_entries && IsSticky() ? leader() : kNobody;
}

void Core::Impl::TickFeeder() {
  std::erase_if(feeding_.windows, [this](const auto& fed) {
    return !membership().IsObserver(fed.first) ||
           ticks_ - fed.second.heard_at() >= kFeedSilenceTimeouts * election_ticks();
  });
  if (membership().observers.empty()) return;
  feeding_.flush = true;
  if (ticks_ % static_cast<uint64_t>(options_.heartbeat_ticks) == 0) feeding_.heartbeats_due = true;
  if (ticks_ % election_ticks() == 0 && LeaderForObservers() != kNobody) feeding_.offers_due = true;
}

void Core::Impl::HandleFeedRequest(MemberId from, const FeedRequest& request) {
  if (!membership().IsObserver(from)) return;  // The sender has been promoted and does not know it yet.
  switch (request.kind) {
    case FeedRequest::Kind::kProbe:
      if (durable_term_ == term_) SendFeed(from, nullptr);
      return;
    case FeedRequest::Kind::kStop:
      if (const auto fed = feeding_.windows.find(from);
          fed != feeding_.windows.end() && fed->second.epoch() == request.epoch) {
        feeding_.windows.erase(fed);
      }
      return;
    case FeedRequest::Kind::kEntries:
    case FeedRequest::Kind::kPause:
      break;
  }
  const auto [fed, is_new] = feeding_.windows.try_emplace(from);
  fed->second.OnRequest(request, ticks_);
  if (is_new && durable_term_ == term_) SendFeed(from, &fed->second);
  feeding_.flush = true;
}

void Core::Impl::FlushFeeds() {
  const MemberId leader = LeaderForObservers();
  const bool is_news = feeding_.term != term_ || feeding_.leader != leader;
  const bool heartbeats = std::exchange(feeding_.heartbeats_due, false) || is_news;
  const bool offers = std::exchange(feeding_.offers_due, false) || is_news;
  feeding_.flush = false;
  feeding_.term = term_;
  feeding_.leader = leader;
  feeding_.commit = log_.commit();
  for (auto& [id, window] : feeding_.windows) {
    const size_t before = feeds_.size();
    // Sends entries only while a leader is known, so that observers never adopt a term that has no leader.
    if (leader != kNobody) FeedEntries(id, window);
    if (heartbeats && feeds_.size() == before) SendFeed(id, &window);
  }
  if (!offers) return;
  for (const MemberId id : membership().observers) {
    // An observer offers to feed only observers with higher ids, so that automatic choices cannot form a loop.
    if (id == options_.id || (observing_ && id < options_.id) || feeding_.windows.contains(id)) continue;
    SendFeed(id, nullptr);
  }
}

void Core::Impl::FeedEntries(MemberId to, FeedWindow& window) {
  while (window.next() <= log_.commit() && window.CanSend(options_, ticks_) && !sending_snapshot_.contains(to)) {
    if (window.next() <= log_.base().index) return StartFedSnapshot(to);
    if (window.next() < log_.cached_first()) {
      if (!fetching_.try_emplace(to, Fetch{.term = kFeederTerm, .first = window.next()}).second) return;
      fetches_.push_back({.follower = to,
                          .first = window.next(),
                          .last = std::min(log_.commit(), log_.cached_first() - 1),
                          .bytes_max = options_.append_bytes_max});
      return;
    }
    SendFeed(to, &window, log_.Slice(window.next(), log_.commit(), options_.append_bytes_max));
  }
}

void Core::Impl::SendFeed(MemberId to, FeedWindow* window, std::vector<Entry> entries) {
  Feed feed{.leader = LeaderForObservers(), .commit = log_.commit(), .entries = std::move(entries)};
  if (observing_) {
    feed.path = observing_->path;
    feed.path.push_back(options_.id);
  }
  if (window != nullptr) {
    feed.epoch = window->epoch();
    feed.prev = window->next() - 1;
    if (feed.prev <= log_.commit()) feed.prev_term = log_.TermAt(feed.prev).value_or(Term(0));
    if (!feed.entries.empty()) window->OnSent(feed.entries.back().id.index, BytesOf(feed.entries));
  }
  feeds_.push_back({.from = options_.id, .to = to, .term = term_, .body = std::move(feed)});
}

void Core::Impl::StartFedSnapshot(MemberId to) {
  if (sending_snapshot_.insert(to).second) snapshots_.push_back({.follower = to, .term = kFeederTerm});
}

void Core::Impl::OnFetchedForObserver(MemberId to, Index first, std::vector<Entry> entries) {
  const auto fed = feeding_.windows.find(to);
  if (fed == feeding_.windows.end()) return;
  FeedWindow& window = fed->second;
  feeding_.flush = true;
  if (first != window.next() || first <= log_.base().index || !window.CanSend(options_, ticks_)) return;
  if (LeaderForObservers() == kNobody || durable_term_ != term_) return;
  if (entries.empty()) return StartFedSnapshot(to);
  KEEL_CHECK(entries.front().id.index == first && log_.Has(entries.back().id))
      << "the log returned other entries than it was asked for";
  SendFeed(to, &window, std::move(entries));
}

void Core::Impl::OnFedSnapshotSent(MemberId to, const absl::Status& status, EntryId last) {
  const auto fed = feeding_.windows.find(to);
  if (fed == feeding_.windows.end()) return;
  if (status.ok()) {
    fed->second.SkipTo(last.index);
  } else {
    fed->second.PauseUntil(ticks_ + election_ticks());
  }
}

std::vector<FollowerStatus> Core::Impl::fed_observers() const {
  std::vector<FollowerStatus> all;
  all.reserve(feeding_.windows.size());
  for (const auto& [id, window] : feeding_.windows) {
    all.push_back({.id = id,
                   .match = window.acknowledged(),
                   .next = window.next(),
                   .recently_active = ticks_ - window.heard_at() < election_ticks(),
                   .state = sending_snapshot_.contains(id) ? FollowerStatus::State::kSnapshot
                                                           : FollowerStatus::State::kReplicate});
  }
  return all;
}

}  // namespace keel::raft
