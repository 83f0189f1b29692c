#include "server/upkeep/archive/piece_reader.h"

#include <algorithm>
#include <memory>

#include "server/upkeep/archive/files.h"

namespace keel::server::archive {

absl::StatusOr<Piece> PieceReader::Next() {
  constexpr uint64_t kBytesAheadMax = 64u << 20;
  const size_t wanted = std::min(left_.size(), dir_.is_bucket() ? kBucketReadsMax : 1);
  while (ahead_.size() < wanted && bytes_ahead_ < kBytesAheadMax) {
    const FileHeader* const header = &left_[ahead_.size()];
    const auto read = std::make_shared<std::promise<absl::StatusOr<Piece>>>();
    ahead_.push_back(read->get_future());
    bytes_ahead_ += header->body_bytes;
    readers_.Run([this, header, read] { read->set_value(ReadPiece(dir_, *header)); });
  }
  absl::StatusOr<Piece> piece = ahead_.front().get();
  ahead_.pop_front();
  bytes_ahead_ -= left_.front().body_bytes;
  left_ = left_.subspan(1);
  return piece;
}

}  // namespace keel::server::archive
