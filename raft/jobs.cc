#include "raft/jobs.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::raft {
namespace {

// Queued appends are merged into one write up to this many bytes.
constexpr size_t kWriteBytesMax = 4u << 20;

template <typename... Words>
absl::Status WithContext(const absl::Status& status, const Words&... what) {
  return status.ok() ? status : absl::Status(status.code(), absl::StrCat(what..., ": ", status.message()));
}

// Collects the entries for one call of StateMachine::Apply.
class ApplyGroup {
 public:
  explicit ApplyGroup(const ApplyLimits& limits) : limits_(limits) {}

  // Takes from the front of `work` as many entries as fit.
  absl::Status TakeFrom(ApplyWork* work, const StableStore& store) {
    if (entries_.size() >= limits_.batch_entries_max) return absl::OkStatus();
    if (!work->entries.empty()) {
      Take(std::span(work->entries).last(work->last - work->first + 1), work);
      return absl::OkStatus();
    }
    const uint64_t count =
        std::min<uint64_t>(work->last - work->first + 1, limits_.batch_entries_max - entries_.size());
    absl::StatusOr<std::vector<Entry>> read = store.Read(
        work->first, work->first + (count - 1), limits_.batch_bytes_max - std::min(bytes_, limits_.batch_bytes_max));
    if (read.ok() && read->empty()) read = absl::DataLossError("the log has no such entry");
    KEEL_RETURN_IF_ERROR(
        WithContext(read.status(), "cannot read committed entry ", work->first.value(), " from the Raft log"));
    Take(*read, work);
    return absl::OkStatus();
  }

  const std::vector<Entry>& entries() const { return entries_; }

 private:
  void Take(std::span<Entry> from, ApplyWork* work) {
    if (entries_.empty()) entries_.reserve(std::min(from.size(), limits_.batch_entries_max));
    for (Entry& entry : from) {
      if (entries_.size() >= limits_.batch_entries_max) return;
      if (!entries_.empty() && bytes_ + entry.bytes() > limits_.batch_bytes_max) return;
      bytes_ += entry.bytes();
      entries_.push_back(std::move(entry));
      ++work->first;
    }
  }

  const ApplyLimits& limits_;
  std::vector<Entry> entries_;
  size_t bytes_ = 0;
};

}  // namespace

void MergeInto(StableBatch* batch, StableBatch later) {
  if (later.hard_state) batch->hard_state = later.hard_state;
  if (later.entries.empty()) return;
  if (batch->entries.empty()) {
    batch->entries = std::move(later.entries);
    return;
  }
  const Index first = later.entries.front().id.index;
  while (!batch->entries.empty() && batch->entries.back().id.index >= first) batch->entries.pop_back();
  // Appends the new entries. If they start below the batch's first index, they will overwrite entries on disk.
  batch->entries.insert(batch->entries.end(), std::make_move_iterator(later.entries.begin()),
                        std::make_move_iterator(later.entries.end()));
}

void KeepNewestAcks(std::vector<Message>* messages) {
  if (messages->size() < 2) return;
  std::vector<const Message*> newest;  // The newest acknowledgement for each member and term.
  std::vector<bool> covered(messages->size(), false);
  for (size_t i = messages->size(); i-- > 0;) {
    const Message& message = (*messages)[i];
    const auto* ack = std::get_if<AppendResponse>(&message.body);
    if (ack == nullptr || ack->rejected) continue;
    const auto it = std::find_if(newest.begin(), newest.end(), [&](const Message* other) {
      return other->to == message.to && other->term == message.term;
    });
    if (it == newest.end()) {
      newest.push_back(&message);
      continue;
    }
    const auto& later = std::get<AppendResponse>((*it)->body);
    covered[i] = later.index >= ack->index && later.read_round >= ack->read_round;
  }
  std::vector<Message> kept;
  kept.reserve(messages->size());
  for (size_t i = 0; i < messages->size(); ++i) {
    if (!covered[i]) kept.push_back(std::move((*messages)[i]));
  }
  messages->swap(kept);
}

absl::StatusOr<LogResult> RunLogJobs(std::span<LogJob> jobs, StableStore* store) {
  if (const auto* truncate = std::get_if<LogTruncate>(&jobs.front())) {
    KEEL_RETURN_IF_ERROR(WithContext(store->TruncatePrefix(truncate->through), "cannot truncate the Raft log"));
    return LogResult{.jobs = 1, .event = LogTruncated{truncate->through}};
  }
  if (auto* reset = std::get_if<LogReset>(&jobs.front())) {
    KEEL_RETURN_IF_ERROR(
        WithContext(store->ResetTo(reset->meta.last), "cannot reset the Raft log to an installed snapshot"));
    return LogResult{.jobs = 1, .event = Installed{std::move(reset->meta)}};
  }
  LogResult result;
  StableBatch batch;
  for (size_t bytes = 0; result.jobs < jobs.size() && bytes < kWriteBytesMax; ++result.jobs) {
    auto* const append = std::get_if<LogAppend>(&jobs[result.jobs]);
    if (append == nullptr) break;
    bytes += BytesOf(append->batch.entries);
    MergeInto(&batch, std::move(append->batch));
    if (append->ticket) result.ticket = append->ticket;
    std::move(append->after.begin(), append->after.end(), std::back_inserter(result.messages));
  }
  if (batch.hard_state || !batch.entries.empty()) {
    KEEL_RETURN_IF_ERROR(WithContext(store->Append(batch), "cannot write the Raft log"));
  }
  KeepNewestAcks(&result.messages);
  return result;
}

absl::StatusOr<ApplyProgress> RunApplyJobs(std::span<ApplyJob> jobs, const ApplyLimits& limits,
                                           const StableStore& store, StateMachine* state_machine) {
  if (const auto* meta = std::get_if<SnapshotMeta>(&jobs.front())) {
    KEEL_RETURN_IF_ERROR(WithContext(state_machine->Install(*meta), "cannot install a snapshot"));
    return ApplyProgress{.jobs = 1, .applied = meta->last.index, .event = StateInstalled{*meta}};
  }
  ApplyProgress progress;
  ApplyGroup group(limits);
  for (; progress.jobs < jobs.size(); ++progress.jobs) {
    auto* const work = std::get_if<ApplyWork>(&jobs[progress.jobs]);
    if (work == nullptr) break;
    KEEL_RETURN_IF_ERROR(group.TakeFrom(work, store));
    if (work->first <= work->last) break;
  }
  progress.applied = group.entries().back().id.index;
  KEEL_RETURN_IF_ERROR(WithContext(state_machine->Apply(group.entries()), "cannot apply entries ",
                                   group.entries().front().id.index.value(), " to ", progress.applied.value()));
  return progress;
}

absl::StatusOr<Fetched> RunFetch(const FetchWork& work, const StableStore& store) {
  absl::StatusOr<std::vector<Entry>> entries = store.Read(work.first, work.last, work.bytes_max);
  if (absl::IsNotFound(entries.status())) return Fetched{work.follower, {}};  // The log was truncated meanwhile.
  KEEL_RETURN_IF_ERROR(WithContext(entries.status(), "cannot read the Raft log"));
  return Fetched{work.follower, *std::move(entries)};
}

}  // namespace keel::raft
