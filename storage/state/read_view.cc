#include "storage/state/read_view.h"

#include <algorithm>
#include <utility>

#include "base/errors.h"
#include "storage/state/read_view_impl.h"

namespace keel::storage {
namespace {

class MessageSink final : public RangeSink {
 public:
  MessageSink(etcdserverpb::RangeResponse* response, size_t* room) : response_(response), room_(room) {}
  bool Add(std::string_view pair) override {
    if (room_ != nullptr) {
      const size_t bytes = pair.size() + kPairMessageBytes;
      if (bytes > *room_) return false;
      *room_ -= bytes;
    }
    return parsed_ = response_->add_kvs()->ParseFromArray(pair.data(), static_cast<int>(pair.size()));
  }
  bool Hold(size_t bytes) override { return room_ == nullptr || bytes <= *room_; }
  bool parsed() const { return parsed_; }

 private:
  etcdserverpb::RangeResponse* const response_;
  size_t* const room_;
  bool parsed_ = true;
};

}  // namespace

absl::Status KeyspaceReader::Range(const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse* response,
                                   size_t* room) const {
  MessageSink sink(response, room);
  absl::StatusOr<RangeTotals> totals = ReadRange(request, &sink);
  if (totals.ok() && !sink.parsed()) totals = absl::DataLossError("state: a pair of the range is not a message");
  if (totals.ok() && totals->stopped) totals = absl::ResourceExhaustedError("state: the range is too large");
  if (!totals.ok()) {
    response->clear_kvs();
    return std::move(totals).status();
  }
  response->set_more(totals->more);
  response->set_count(totals->count);
  return absl::OkStatus();
}

ReadView::ReadView(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ReadView::ReadView(ReadView&&) noexcept = default;
ReadView& ReadView::operator=(ReadView&&) noexcept = default;
ReadView::~ReadView() = default;

ReadView ReadView::Hiding(const HiddenPrefixes* hidden) && {
  impl_->query.Hide(hidden);
  return std::move(*this);
}

absl::StatusOr<RangeTotals> ReadView::ReadRange(const etcdserverpb::RangeRequest& request, RangeSink* sink) const {
  if (IsBelowCompactRange(request, impl_->pin.compact_revisions(), impl_->query.hidden())) return errors::kCompacted();
  return impl_->query.ReadRange(request, sink);
}

absl::StatusOr<std::optional<KeyFacts>> ReadView::Find(std::string_view key) const { return impl_->query.Find(key); }

absl::StatusOr<std::string> ReadView::Value(std::string_view key) const { return impl_->query.Value(key); }

absl::Status ReadView::ForEach(std::string_view key, std::string_view range_end,
                               const std::function<bool(std::string_view key, const KeyFacts& facts)>& visit) const {
  return impl_->query.ForEach(key, range_end, visit);
}

Revision ReadView::revision() const { return impl_->pin.current(); }

Revision ReadView::UnchangedSince(std::string_view key, std::string_view range_end) const {
  constexpr size_t kEntriesAtOnce = 256;
  const KeyInterval interval = IntervalOf(key, range_end);
  const VersionSource& index = impl_->pin.generation();
  Revision newest = std::max(Revision(1), impl_->pin.compact_revisions().Of(interval));
  if (interval.single) {
    const std::optional<IndexEntry> entry = index.Latest(key);
    if (entry.has_value() && (entry->is_live() || entry->mod.revision > newest)) newest = entry->mod.revision;
  } else if (!interval.empty()) {
    EntryChunk chunk;
    std::optional<std::string> after;
    for (bool is_at_end = false; !is_at_end && newest < revision(); chunk.Clear()) {
      // The index may leave out the deletions up to `newest`, which cannot raise it.
      is_at_end = index.ReadEntries(interval, after, newest, kEntriesAtOnce, &chunk);
      for (size_t i = 0; i < chunk.size(); ++i) newest = std::max(newest, chunk.entry(i).mod.revision);
      if (chunk.size() > 0) after = chunk.key(chunk.size() - 1);
    }
  }
  return std::min(newest, revision());
}

}  // namespace keel::storage
