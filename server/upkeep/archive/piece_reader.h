#pragma once

#include <deque>
#include <future>
#include <span>

#include "base/run_queue.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

// Returns pieces in order. From a bucket it fetches the following ones meanwhile, up to 64 MiB. Owned by one thread.
class PieceReader {
 public:
  // Both arguments must outlive the reader.
  PieceReader(const Location* dir, std::span<const FileHeader> pieces) : dir_(*dir), left_(pieces) {}

  // REQUIRES: a piece is left.
  absl::StatusOr<Piece> Next();

 private:
  const Location& dir_;
  std::span<const FileHeader> left_;
  std::deque<std::future<absl::StatusOr<Piece>>> ahead_;  // These are the first of `left_`.
  uint64_t bytes_ahead_ = 0;
  RunQueue readers_{"archive-read", &Scheduler::Real(), static_cast<int>(kBucketReadsMax)};
};

}  // namespace keel::server::archive
