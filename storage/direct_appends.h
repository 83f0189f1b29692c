#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace keel::storage {

// Writes to the end of a file that go past the system's cache (O_DIRECT), in whole blocks. Of value where every write
// is synced at once, as in the log: the cache would copy the bytes, keep them for nobody, and make the sync look for
// them.
//
// The block in which a write ends is written again by the next one, with what it held before it: so does the cache, and
// a device that is interrupted leaves a sector as it was or as it is to be, which here is the same up to the old end.
// What lay behind the end of a write, in its last block, becomes filler (filler.h).
//
// One caller at a time. Reads of the file through the cache may overlap.
class DirectAppends {
 public:
  // For the file of `fd`, which it neither owns nor outlives. Null: the file system cannot do it.
  static std::unique_ptr<DirectAppends> Open(int fd);
  ~DirectAppends();
  DirectAppends(const DirectAppends&) = delete;
  DirectAppends& operator=(const DirectAppends&) = delete;

  // False: this write has to go the usual way, and may; the device refuses, or the padding of the last block would
  // make the file longer. An error carries the system's words without the path; any part of `bytes` may then be there.
  absl::StatusOr<bool> Write(uint64_t offset, std::string_view bytes);

 private:
  struct Free {
    void operator()(char* memory) const;
  };

  DirectAppends(int fd, int direct_fd, uint64_t file_bytes) : fd_(fd), direct_fd_(direct_fd), file_bytes_(file_bytes) {}

  // For as much of `bytes` as is written at once.
  void MakeRoom(uint64_t bytes);
  // Has the buffer begin with what the file holds from the start of the block of `offset` up to there.
  absl::Status RecallHead(uint64_t offset);

  const int fd_;
  const int direct_fd_;
  uint64_t file_bytes_;  // Including every write that was begun, direct or not.
  std::unique_ptr<char, Free> buffer_;
  size_t buffer_bytes_ = 0;
  bool refused_ = false;  // By the device, which is not asked again.
  uint64_t end_ = 0;      // Of the last write; the buffer begins with the block it lies in. 0: unknown.
};

}  // namespace keel::storage
