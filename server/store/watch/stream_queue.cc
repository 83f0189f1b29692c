#include "server/store/watch/stream_queue.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"

namespace keel::server {
namespace {

// So much of several revisions may always travel together.
constexpr size_t kJoinedBytes = 64u << 10;
// A reader grants the window for a whole message at once, so large events flow better in larger messages. Their number
// is bounded too, because their previous pairs are not weighed.
constexpr size_t kJoinedBytesMax = 1u << 20;
constexpr size_t kJoinedEventsMax = 256;
// A revision is shared unless it weighs more than so many times what is wanted of it. Limits count what is wanted.
constexpr size_t kSharedPerWantedMax = 4;

// Whether the revision had changed the event's key before.
bool IsRepeated(const storage::RevisionEvents& revision, const storage::Event& event) {
  return event.previous.revision == revision.revision;
}

// Sets `previous` of all to what PreviousOf() says, in one go through the revision.
void FindPrevious(const storage::RevisionEvents& revision, std::span<storage::Event> events) {
  absl::flat_hash_map<std::string_view, std::optional<storage::ChangeId>> before;  // By key: as its first event has it.
  for (const storage::Event& event : events) {
    if (IsRepeated(revision, event)) before.try_emplace(event.key);
  }
  size_t missing = before.size();
  for (auto first = revision.events.begin(); missing > 0; ++first) {
    const auto found = before.find(first->key);
    if (found == before.end() || found->second.has_value()) continue;
    found->second = first->previous;
    --missing;
  }
  for (storage::Event& event : events) {
    if (IsRepeated(revision, event)) event.previous = *before.at(event.key);
  }
}

// The selected events by themselves; the selection is of these then.
storage::RevisionEventsPtr TakeOut(const storage::RevisionEvents& revision, bool prev_kv, EventSelection* selection) {
  auto taken = std::make_shared<storage::RevisionEvents>();
  taken->revision = revision.revision;
  taken->bytes = selection->bytes;
  taken->events.reserve(selection->positions.size());
  for (uint32_t& position : selection->positions) {
    taken->events.push_back(revision.events[position]);
    position = static_cast<uint32_t>(taken->events.size() - 1);
  }
  if (prev_kv) FindPrevious(revision, taken->events);
  return taken;
}

}  // namespace

storage::ChangeId PreviousOf(const storage::RevisionEvents& revision, const storage::Event& event) {
  if (!IsRepeated(revision, event)) return event.previous;
  const auto first = std::find_if(revision.events.begin(), revision.events.end(),
                                  [&event](const storage::Event& e) { return e.key == event.key; });
  return first->previous;
}

void EventBatch::Add(const storage::RevisionEventsPtr& revision, EventSelection selection) {
  bytes += selection.bytes;
  events += selection.positions.size();
  // PreviousOf() goes through the whole revision for each of these: that is left to it for one, not for many.
  const auto is_repeated = [&revision](uint32_t at) { return IsRepeated(*revision, revision->events[at]); };
  const bool many_repeated =
      spec->prev_kv && std::count_if(selection.positions.begin(), selection.positions.end(), is_repeated) > 1;
  const bool shares = !many_repeated && revision->bytes <= kSharedPerWantedMax * selection.bytes;
  parts.push_back({.revision = shares ? revision : TakeOut(*revision, spec->prev_kv, &selection),
                   .positions = std::move(selection.positions)});
}

void EventBatch::Append(EventBatch&& later) {
  header = std::max(header, later.header);
  bytes += later.bytes;
  events += later.events;
  parts.insert(parts.end(), std::make_move_iterator(later.parts.begin()), std::make_move_iterator(later.parts.end()));
}

bool StreamQueue::Push(EventBatch&& batch, Place* place, size_t share_bytes) {
  absl::MutexLock lock(&mu_);
  if (closed_) return true;  // Nobody will miss it.
  if (bytes_ != 0 && bytes_ + batch.bytes > bytes_max_) {
    refused_ = true;
    return false;
  }
  const bool waits = *place >= first_ && *place > sealed_;
  if (waits && bytes_ > backlog_bytes_) {
    auto& last = std::get<EventBatch>(messages_[*place - first_]);
    const size_t wanted = last.events + batch.events <= kJoinedEventsMax ? share_bytes : 0;
    if (last.bytes + batch.bytes <= std::clamp(wanted, kJoinedBytes, kJoinedBytesMax)) {
      bytes_ += batch.bytes;
      events_ += batch.events;
      last.Append(std::move(batch));
      return true;
    }
  }
  *place = first_ + messages_.size();
  bytes_ += batch.bytes;
  events_ += batch.events;
  messages_.emplace_back(std::move(batch));
  Signal();
  return true;
}

void StreamQueue::Push(etcdserverpb::WatchResponse answer) {
  absl::MutexLock lock(&mu_);
  if (closed_) return;
  ++answers_;
  sealed_ = first_ + messages_.size();
  messages_.emplace_back(std::move(answer));
  Signal();
}

bool StreamQueue::AwaitRoom() {
  absl::MutexLock lock(&mu_);
  if (closed_ || HasRoom()) return false;
  refused_ = true;
  return true;
}

// Not at every little gap: a watcher comes back for a good part of the buffer at once.
bool StreamQueue::HasRoom() const { return bytes_ <= bytes_max_ / 2; }

void StreamQueue::Signal() {
  if (std::exchange(armed_, false)) ready_();
}

std::optional<StreamQueue::Popped> StreamQueue::Pop() {
  absl::MutexLock lock(&mu_);
  if (messages_.empty()) {
    armed_ = !closed_;
    return std::nullopt;
  }
  Popped popped{.message = std::move(messages_.front())};
  messages_.pop_front();
  ++first_;
  popped.more_follows = !messages_.empty();
  if (const auto* batch = std::get_if<EventBatch>(&popped.message)) {
    bytes_ -= batch->bytes;
    events_ -= batch->events;
  } else {
    --answers_;
  }
  if (refused_ && HasRoom()) {
    refused_ = false;
    popped.room = true;
  }
  return popped;
}

bool StreamQueue::ArmIfEmpty() {
  absl::MutexLock lock(&mu_);
  if (!messages_.empty()) return false;
  armed_ = !closed_;
  return true;
}

bool StreamQueue::Disarm() {
  absl::MutexLock lock(&mu_);
  return std::exchange(armed_, false);
}

void StreamQueue::Close() {
  absl::MutexLock lock(&mu_);
  closed_ = true;
  armed_ = false;
  first_ += messages_.size();
  messages_.clear();
  bytes_ = 0;
  answers_ = 0;
  events_ = 0;
}

size_t StreamQueue::answers() const {
  absl::MutexLock lock(&mu_);
  return answers_;
}

size_t StreamQueue::events() const {
  absl::MutexLock lock(&mu_);
  return events_;
}

absl::Time StreamQueue::due() const {
  absl::MutexLock lock(&mu_);
  for (const QueuedMessage& message : messages_) {
    if (const auto* batch = std::get_if<EventBatch>(&message)) return batch->due;
  }
  return absl::InfiniteFuture();
}

bool StreamQueue::closed() const {
  absl::MutexLock lock(&mu_);
  return closed_;
}

}  // namespace keel::server
