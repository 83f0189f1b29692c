#pragma once

// Files and directories, as the log needs them: a seam for tests and simulation, which fail, tear and forget writes.
// The real one is a thin layer over the system calls. Errors carry the path and the system's words; a full disk is
// kResourceExhausted, a missing file kNotFound.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace keel::storage {

// An open file. Reads may overlap each other and a write elsewhere in the file; one writer at a time.
class DiskFile {
 public:
  virtual ~DiskFile() = default;

  // Writes all of `bytes` at `offset`. After an error any part of them may be there.
  virtual absl::Status Write(uint64_t offset, std::string_view bytes) = 0;
  // Says how the file will be written from now on. At its end only: what lies behind a write, within 4096 bytes, may
  // become filler (filler.h), and each write is synced before the next. Then the system's cache may be left out.
  enum class Writes { kAnywhere, kAtItsEnd };
  virtual void Expect(Writes /*writes*/) {}
  // Returns when what was written, and the metadata needed to find it, is on the device. An error is final for the
  // file: the system may have dropped the pages it could not write, so a later success would prove nothing.
  virtual absl::Status Sync() = 0;
  // Up to `n` bytes at `offset` into `out`; fewer only at the end of the file.
  virtual absl::StatusOr<size_t> Read(uint64_t offset, size_t n, char* out) const = 0;
  virtual absl::StatusOr<uint64_t> Size() const = 0;
  // Asks the system to serve the next reads from the device instead of its cache.
  virtual void DropCache() {}
  // Returns true if `path` is known to name no file, another one than this, or one of less than `bytes`.
  virtual bool IsGoneFrom(const std::string& /*path*/, uint64_t /*bytes*/) const { return false; }
  // Returns true if no name at all leads to this file, or it has fewer than `bytes`. A mount that hides it is no cause.
  virtual bool IsErased(uint64_t /*bytes*/) const { return false; }
};

// Thread-safe.
class Disk {
 public:
  virtual ~Disk() = default;
  static Disk& Real();

  // With mode 0700; an existing directory is fine. Its entry in the parent is synced.
  virtual absl::Status CreateDir(const std::string& path) = 0;
  // Names of the entries, ascending.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& dir) const = 0;
  // A new file, for reading and writing. kAlreadyExists.
  virtual absl::StatusOr<std::unique_ptr<DiskFile>> Create(const std::string& path) = 0;
  // An existing file, for reading and writing.
  virtual absl::StatusOr<std::unique_ptr<DiskFile>> Open(const std::string& path) = 0;
  // Replaces `to` when it exists. Durable after SyncDir.
  virtual absl::Status Rename(const std::string& from, const std::string& to) = 0;
  virtual absl::Status Remove(const std::string& path) = 0;
  // Makes created, renamed and removed entries durable.
  virtual absl::Status SyncDir(const std::string& dir) = 0;
  // How much may still be written below `dir`, as far as that is known.
  virtual uint64_t FreeBytes(const std::string& /*dir*/) const { return std::numeric_limits<uint64_t>::max(); }
  // To be called after a write below `path` has found no room (IsNoRoom). Frees some, or waits for it. True: the write
  // may be tried again; false: the error stands.
  virtual bool MakeRoom(const std::string& /*path*/) { return false; }
  // To be called if a file of the state does not open, for a cause that an operator can mend. It may wait, and returns
  // true if the file is to be opened again.
  virtual bool AwaitMending(const std::string& /*error*/) { return false; }
};

// Creates `path` and what is missing above it, on the machine's own disk; each one's name is durable.
absl::Status CreateDirs(const std::string& path);

// "WHAT: No space left on device" with the code that fits `error` (an errno value).
absl::Status ErrnoStatus(int error, const std::string& what);

// Whether `error` (an errno value) means that there is no room now: the disk is full, or a quota is used up.
bool IsNoRoom(int error);
// Whether `status` was made of such an error by ErrnoStatus(). Other reasons for kResourceExhausted, such as too many
// open files, do not count.
bool IsNoRoom(const absl::Status& status);

// Whether `status` reports EIO, as a bad sector does. It may come from ErrnoStatus() or from RocksDB.
bool IsDeviceError(const absl::Status& status);

// Does `step`, which writes below `path`, and repeats it while it finds no room and `disk` has made some. `step`
// returns an absl::Status or an absl::StatusOr and may be done twice.
template <typename Step>
auto WithRoom(Disk& disk, const std::string& path, const Step& step) {
  const auto status_of = [](const auto& result) -> absl::Status {
    if constexpr (std::is_same_v<std::decay_t<decltype(result)>, absl::Status>) {
      return result;
    } else {
      return result.status();
    }
  };
  auto result = step();
  while (IsNoRoom(status_of(result)) && disk.MakeRoom(path)) result = step();
  return result;
}

// The whole file. REQUIRES: it is small enough to be held in memory.
absl::StatusOr<std::string> ReadWhole(const DiskFile& file);
absl::StatusOr<std::string> ReadWhole(Disk& disk, const std::string& path);

// Replaces the file `path`, or creates it, atomically and durably.
absl::Status ReplaceFile(Disk& disk, const std::string& path, std::string_view content);
// Removes the file `path` durably. A missing file is fine.
absl::Status RemoveFile(Disk& disk, const std::string& path);
// The directory that holds `path`.
std::string ParentOf(const std::string& path);

// Damaged files and directories keep their place under a name that begins with this. No member reads or removes them.
inline constexpr char kSetAsidePrefix[] = "damaged-";

// A scrub calls this after it has read so many bytes. It may block to limit the rate, and an error ends the scrub.
using ScrubPace = std::function<absl::Status(size_t bytes)>;

}  // namespace keel::storage
