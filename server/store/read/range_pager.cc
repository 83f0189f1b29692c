#include "server/store/read/range_pager.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "server/store/read/piece_read.h"
#include "storage/state/record.h"

namespace keel::server {

std::string KeyAfter(std::string_view pair) {
  const auto fields = storage::DecodeKeyValue(pair);
  KEEL_CHECK(fields.has_value()) << "the keyspace gives pairs only";
  return std::string(fields->key) + '\0';
}

void RangePager::Next(PieceDone done) {
  if (started_) return AwaitShare(std::move(done));
  auto read = [self = shared_from_this(), done = std::move(done)](const absl::Status& readable) mutable {
    if (!readable.ok()) return done(readable);
    self->AwaitShare(std::move(done));
  };
  if (request_.serializable()) return AwaitCaughtUp(*parts_->member, caller_, std::move(read));
  AwaitReadable(*parts_->member, caller_, std::move(read));
}

void RangePager::AwaitShare(PieceDone done) {
  auto read = [self = shared_from_this()](const std::shared_ptr<ReplyShare>& share) -> absl::StatusOr<Piece> {
    if (self->caller_.is_cancelled()) return absl::CancelledError("context canceled");
    return self->Read(share);
  };
  ReadPiece(*parts_, caller_, options_.piece_bytes, std::move(read), std::move(done));
}

absl::StatusOr<int64_t> RangePager::Count(const storage::ReadView& view) const {
  etcdserverpb::RangeRequest request = request_;
  request.set_count_only(true);
  WireReply none;
  KEEL_ASSIGN_OR_RETURN(const storage::RangeTotals totals, view.ReadRange(request, &none));
  return totals.count;
}

absl::StatusOr<RangePager::Piece> RangePager::Read(const std::shared_ptr<ReplyShare>& share) {
  const storage::ReadView view = parts_->member->View();
  const bool first = !started_;
  if (first) {
    started_ = true;
    header_revision_ = view.revision().value();
    if (request_.revision() <= 0) request_.set_revision(header_revision_);
    KEEL_ASSIGN_OR_RETURN(count_, Count(view));
  }

  // A short range is worth remembering, whoever asks for it; the pieces of a long one are not.
  const auto caching = delivered_ <= options_.first_keys ? storage::Caching::kFill : storage::Caching::kBypass;
  Piece piece{.reply = WireReply(share, options_.piece_bytes, caching)};
  storage::RangeTotals totals;
  if (!request_.count_only()) {
    etcdserverpb::RangeRequest slice = request_;
    if (request_.limit() > 0) slice.set_limit(request_.limit() - delivered_);
    if (first) slice.set_limit(slice.limit() > 0 ? std::min(slice.limit(), options_.first_keys) : options_.first_keys);
    KEEL_ASSIGN_OR_RETURN(totals, view.ReadRange(slice, &piece.reply));
  }
  delivered_ += static_cast<int64_t>(piece.reply.pairs());

  const bool cut_by_limit = request_.limit() > 0 && delivered_ >= request_.limit();
  piece.last = cut_by_limit || (!totals.stopped && !totals.more);
  if (piece.last) {
    etcdserverpb::ResponseHeader header;
    parts_->member->FillHeader(header_revision_, &header);
    piece.reply.PutHeader(header);
    piece.reply.PutTotals(cut_by_limit && count_ > request_.limit(), count_);
  } else {
    request_.set_key(KeyAfter(piece.reply.last_pair()));
  }
  piece.reply.WrapInPiece();
  share->Shrink(piece.reply.allocated_bytes());
  return piece;
}

}  // namespace keel::server
