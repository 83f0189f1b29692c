#include "server/store/read/large_range.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "server/store/read/piece_read.h"
#include "server/store/read/range_pager.h"

namespace keel::server {
namespace {

constexpr size_t kLargeRangePartBytes = size_t{1} << 20;
// This many bytes are measured at a time, before other reads get the reader thread.
constexpr size_t kMeasuredSliceBytes = size_t{4} << 20;
// Protobuf's size limit, minus space for the response header.
constexpr size_t kLargeRangeBytesMax = std::numeric_limits<int32_t>::max() - 1024;

// Adds up the wire size of one slice.
class MeasuringSink final : public storage::RangeSink {
 public:
  bool Add(std::string_view pair) override {
    if (!next_key.empty()) return false;
    bytes += WireReply::PairBytes(pair);
    ++pairs;
    if (bytes >= kMeasuredSliceBytes) next_key = KeyAfter(pair);
    return true;
  }
  bool Hold(size_t /*bytes*/) override { return true; }
  storage::Caching caching() const override { return storage::Caching::kBypass; }

  size_t bytes = 0;
  int64_t pairs = 0;
  std::string next_key;  // Set when the slice is full.
};

// Advances a request past `pairs` pairs to `next_key`. A slice stops early only if the limit allows another pair, so
// the limit never drops to 0, which would mean "no limit".
void SkipSlice(int64_t pairs, std::string next_key, etcdserverpb::RangeRequest* rest) {
  rest->set_key(std::move(next_key));
  if (rest->limit() > 0) rest->set_limit(rest->limit() - pairs);
}

// Measures and sends a large range in slices. Needs no lock, because each slice starts when the previous one ends.
class LargeRange final : public PayloadTail, public std::enable_shared_from_this<LargeRange> {
 public:
  LargeRange(const StoreParts* parts, const Caller& caller, const etcdserverpb::RangeRequest& request, int64_t revision)
      : parts_(*parts), client_deadline_(caller.client_deadline), unsent_(request) {
    if (unsent_.revision() <= 0) unsent_.set_revision(revision);
    unmeasured_ = unsent_;
  }

  // Computes the reply's size slice by slice. size() is valid once `done` gets OK.
  void Measure(Done done) {
    parts_.readers->Run([self = shared_from_this(), done = std::move(done)]() mutable {
      const absl::StatusOr<bool> complete = self->MeasureSlice();
      if (!complete.ok() || *complete) return done(complete.status());
      self->Measure(std::move(done));
    });
  }

  size_t size() const override { return size_; }

  void Next(PartDone done) override {
    auto read = [self = shared_from_this()](const std::shared_ptr<ReplyShare>& share) { return self->ReadPart(share); };
    ReadPiece(parts_, {.client_deadline = client_deadline_}, part_bytes(), std::move(read), std::move(done));
  }

 private:
  size_t part_bytes() const { return std::min(kLargeRangePartBytes, parts_.replies->options().request_bytes); }

  // Measures the next slice. Returns true if it was the last.
  absl::StatusOr<bool> MeasureSlice() {
    if (parts_.member->clock->Now() >= client_deadline_)
      return absl::DeadlineExceededError("context deadline exceeded");
    const storage::ReadView view = parts_.member->View();
    MeasuringSink slice;
    KEEL_ASSIGN_OR_RETURN(const storage::RangeTotals totals, view.ReadRange(unmeasured_, &slice));
    size_ += slice.bytes;
    if (size_ > kLargeRangeBytesMax) {
      parts_.replies->CountTooLarge();
      return errors::kReplyTooLarge(
          "2 GiB, the limit of one message; read the range in pages (limit, and "
          "on from the last key at the same revision) or with RangeStream");
    }
    if (totals.stopped) {
      SkipSlice(slice.pairs, std::move(slice.next_key), &unmeasured_);
      return false;
    }
    etcdserverpb::RangeRequest whole = unsent_;
    whole.set_count_only(true);
    KEEL_ASSIGN_OR_RETURN(const storage::RangeTotals counted, view.ReadRange(whole, &slice));
    more_ = totals.more;
    count_ = counted.count;
    size_ += WireReply::TotalsBytes(more_, count_);
    return true;
  }

  absl::StatusOr<Payload> ReadPart(const std::shared_ptr<ReplyShare>& share) {
    WireReply part(share, part_bytes(), storage::Caching::kBypass);
    KEEL_ASSIGN_OR_RETURN(const storage::RangeTotals totals, parts_.member->View().ReadRange(unsent_, &part));
    if (totals.stopped) {
      SkipSlice(static_cast<int64_t>(part.pairs()), KeyAfter(part.last_pair()), &unsent_);
    } else {
      part.PutTotals(more_, count_);
    }
    sent_ += part.size();
    // Fails if the bytes sent disagree with the measured size. That happens only if a damaged or foreign state has
    // replaced the member's state since the measurement.
    if (part.size() == 0 || (totals.stopped ? sent_ >= size_ : sent_ != size_)) {
      return errors::kRangeChanged(
          absl::StrCat(unsent_.revision(), " changed while it was sent; compare the members with endpoint hashkv"));
    }
    share->Shrink(part.allocated_bytes());
    return std::move(part).ToPayload();
  }

  const StoreParts& parts_;
  const absl::Time client_deadline_;
  etcdserverpb::RangeRequest unsent_;
  etcdserverpb::RangeRequest unmeasured_;
  size_t size_ = 0;
  size_t sent_ = 0;
  bool more_ = false;
  int64_t count_ = 0;
};

}  // namespace

bool MaySendInParts(const Caller& caller, const etcdserverpb::RangeRequest& request) {
  return caller.sends_tails && !request.range_end().empty() && !request.count_only() &&
         request.sort_target() == etcdserverpb::RangeRequest::KEY &&
         request.sort_order() != etcdserverpb::RangeRequest::DESCEND;
}

void ReadLargeRange(const StoreParts* parts, const Caller& caller, const etcdserverpb::RangeRequest& request,
                    WireReply* reply, Done done) {
  const int64_t revision = parts->member->View().revision().value();
  const auto range = std::make_shared<LargeRange>(parts, caller, request, revision);
  range->Measure([parts, range, revision, reply, timeline = caller.timeline,
                  done = std::move(done)](const absl::Status& measured) mutable {
    EndStage(*parts->member, timeline, RequestTimeline::Stage::kRead);
    if (!measured.ok()) return done(measured);
    etcdserverpb::ResponseHeader header;
    parts->member->FillHeader(revision, &header);
    *reply = WireReply(parts->replies->NewShare());
    reply->PutHeader(header);
    reply->PutTail(range);
    done(absl::OkStatus());
  });
}

}  // namespace keel::server
