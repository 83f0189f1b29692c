#include "storage/disk_reserve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "storage/disk.h"

namespace keel::storage {
namespace {

// Enough for two flushes of the history.
constexpr uint64_t kReserveBytes = 64u << 20;
constexpr uint64_t kDisksShare = 10;  // Of the disk, the reserve is no more than this part.
constexpr uint64_t kDiskBlockBytes = 4096;
constexpr uint64_t kStartBytes = 1u << 20;
// Written and synced at once, where the reserve has to be written: others' syncs wait for it.
constexpr uint64_t kPartBytes = 4u << 20;
constexpr absl::Duration kFirstTry = absl::Seconds(1);
constexpr absl::Duration kTryIntervalMax = absl::Seconds(30);

// What a file really takes of the disk, at most its size.
uint64_t TakenBytes(const struct stat& st) {
  return std::min(static_cast<uint64_t>(st.st_size), static_cast<uint64_t>(st.st_blocks) * 512);
}

// Bytes that no file system can compress, or has stored already.
std::string Incompressible(uint64_t bytes) {
  Random random(Random::EntropySeed());
  std::string noise(bytes, '\0');
  for (size_t at = 0; at + sizeof(uint64_t) <= noise.size(); at += sizeof(uint64_t)) {
    const uint64_t word = random.Next();
    std::memcpy(noise.data() + at, &word, sizeof word);
  }
  return noise;
}

absl::Status WriteNoise(int fd, uint64_t from, uint64_t to, const std::string& path) {
  const std::string noise = Incompressible(to - from);
  for (size_t done = 0; done < noise.size();) {
    const ssize_t n = ::pwrite(fd, noise.data() + done, noise.size() - done, static_cast<off_t>(from + done));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return ErrnoStatus(errno, absl::StrCat("write ", path));
    done += static_cast<size_t>(n);
  }
  // Where room is found only as the bytes go to the disk, or a server.
  return ::fdatasync(fd) == 0 ? absl::OkStatus() : ErrnoStatus(errno, absl::StrCat("fdatasync ", path));
}

}  // namespace

DiskReserve::DiskReserve(std::string dir, const Clock* clock) : dir_(std::move(dir)), clock_(*clock) {
  struct stat st;
  if (::stat(path().c_str(), &st) == 0) kept_bytes_ = TakenBytes(st);
}

bool DiskReserve::Look(Room* room) const {
  struct statvfs disk;
  // A directory that is not there yet will be on the file system of the nearest one above it that is.
  std::filesystem::path dir = std::filesystem::path(dir_).is_absolute() ? dir_ : "./" + dir_;
  while (::statvfs(dir.c_str(), &disk) != 0) {
    if (errno != ENOENT || !dir.has_relative_path()) return false;
    dir = dir.parent_path();
  }
  if (disk.f_blocks == 0) return false;  // The file system reports no size, as ramfs does.
  room->free = uint64_t{disk.f_bavail} * disk.f_frsize;
  const uint64_t share = uint64_t{disk.f_blocks} * disk.f_frsize / kDisksShare;
  room->reserve = std::min(kReserveBytes, share / kDiskBlockBytes * kDiskBlockBytes);
  return true;
}

// Of a flush and a log segment, both of which may begin before the next look: 40 MiB.
uint64_t DiskReserve::NextWrites(const Room& room) { return room.reserve / 8 * 5; }

bool DiskReserve::IsLow() {
  absl::MutexLock lock(&mu_);
  Room room;
  if (!Look(&room)) return is_low_;
  const uint64_t with_reserve = room.free + kept_bytes_;
  const bool has_plenty = with_reserve >= 3 * room.reserve;
  if (ran_out_ && has_plenty) TryRoom(room);
  if (!is_low_ && (ran_out_ || with_reserve < 2 * room.reserve)) {
    is_low_ = true;
    KEEL_LOG_WARN(has_plenty
                      ? "no more may be written, though the disk has room: a quota is used up; raise it, or delete "
                        "something from the disk or the store"
                      : "the disk is nearly full; delete something from it, or from the store",
                  {{"dir", dir_}, {"free-bytes", room.free}});
  } else if (is_low_ && has_plenty && !ran_out_) {
    is_low_ = false;
    KEEL_LOG_INFO("there is room on the disk again", {{"dir", dir_}, {"free-bytes", room.free}});
  }
  // While the next flush and the next log segment, 40 MiB, still fit beside it: both may begin before the next look. No
  // earlier: others who write to the disk may take it, too.
  if (kept_bytes_ > 0 && !ran_out_ && room.free < NextWrites(room)) LetGo();
  return is_low_;
}

bool DiskReserve::IsSpent() const {
  absl::MutexLock lock(&mu_);
  Room room;
  return is_low_ && kept_bytes_ == 0 && (ran_out_ || (Look(&room) && room.free < NextWrites(room)));
}

void DiskReserve::Keep() {
  absl::MutexLock lock(&mu_);
  Room room;
  if (is_low_ || !can_keep_ || !Look(&room)) return;
  if (kept_bytes_ >= room.reserve || room.free + kept_bytes_ < 2 * room.reserve) return;
  const absl::Status grown = Grow(room.reserve);
  if (grown.ok()) return;
  LetGo();
  if (IsNoRoom(grown)) {
    NoteRanOut();
  } else {
    can_keep_ = false;
    KEEL_LOG_WARN("cannot keep room for when the disk is full", {{"error", grown}});
  }
}

absl::Status DiskReserve::Grow(uint64_t bytes) {
  const int fd = ::open(path().c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return ErrnoStatus(errno, absl::StrCat("create ", path()));
  absl::Status status;
  if (!must_write_) {
    struct stat st;
    if (::fallocate(fd, 0, 0, static_cast<off_t>(bytes)) != 0) {
      if (IsNoRoom(errno)) status = ErrnoStatus(errno, absl::StrCat("allocate ", path()));
      must_write_ = status.ok();  // The file system does not know how.
    } else if (::fstat(fd, &st) == 0 && TakenBytes(st) < bytes) {
      must_write_ = true;  // It says yes and takes nothing, as ZFS does.
    }
    if (must_write_) {
      const auto written = static_cast<off_t>(kept_bytes_);  // By an earlier process.
      if (::ftruncate(fd, written) != 0) status = ErrnoStatus(errno, absl::StrCat("truncate ", path()));
    } else if (status.ok()) {
      kept_bytes_ = bytes;
    }
  }
  if (must_write_ && status.ok() && kept_bytes_ < bytes) {
    const uint64_t to = std::min(bytes, kept_bytes_ + kPartBytes);
    status = WriteNoise(fd, kept_bytes_, to, path());
    if (status.ok()) kept_bytes_ = to;
  }
  ::close(fd);
  return status;
}

void DiskReserve::Shrink(uint64_t bytes) {
  kept_bytes_ = std::min(kept_bytes_, bytes);
  if (bytes == 0 && (::unlink(path().c_str()) == 0 || errno == ENOENT)) return;
  // A full file system that copies on write may refuse to remove a file, but not to empty it.
  if (::truncate(path().c_str(), static_cast<off_t>(bytes)) == 0) return;
  KEEL_LOG_WARN("cannot let go of the reserve", {{"error", ErrnoStatus(errno, path())}});
}

bool DiskReserve::RanOut() {
  absl::MutexLock lock(&mu_);
  const uint64_t let_go = kept_bytes_;
  LetGo();
  if (!ran_out_ || let_go > 0) {
    NoteRanOut();
    let_go_ = let_go;
  }
  return let_go > 0;
}

void DiskReserve::NoteRanOut() {
  Room room;
  if (!ran_out_) try_interval_ = kFirstTry;
  ran_out_ = true;
  let_go_ = 0;
  free_then_ = Look(&room) ? room.free : 0;
  next_try_ = clock_.Now() + try_interval_;
}

void DiskReserve::TryRoom(const Room& room) {
  if (clock_.Now() < next_try_) return;
  // Twice the reserve beside it is what makes an end of a low disk elsewhere, too.
  const uint64_t wanted = 3 * room.reserve;
  const absl::Status grown = Grow(wanted);
  if (grown.ok() && kept_bytes_ < wanted) return;  // The next part at the next call.
  if (grown.ok()) {
    Shrink(room.reserve);
    ran_out_ = false;
    return;
  }
  LetGo();
  if (!IsNoRoom(grown)) ran_out_ = false;  // It cannot be found out this way; the next write will tell.
  try_interval_ = std::min(2 * try_interval_, kTryIntervalMax);
  next_try_ = clock_.Now() + try_interval_;
}

absl::Status DiskReserve::CheckStart(bool write) {
  (void)IsLow();
  absl::MutexLock lock(&mu_);
  Room room;
  if (!Look(&room)) return absl::OkStatus();
  const auto refusal = [this](absl::string_view why) {
    return absl::ResourceExhaustedError(
        absl::StrCat(dir_, ": ", why, ", and a start writes some; make room"));
  };
  if (room.free < kStartBytes) return refusal(absl::StrCat("No space left on device: ", room.free, " bytes are free"));
  if (!write) return absl::OkStatus();
  const uint64_t kept = kept_bytes_;
  absl::Status tried = Grow(kept + kStartBytes);
  if (IsNoRoom(tried) && kept > 0) {
    LetGo();
    NoteRanOut();
    let_go_ = kept;
    tried = Grow(kStartBytes);
    Shrink(0);
  } else {
    Shrink(kept);
  }
  return IsNoRoom(tried) ? refusal(tried.message()) : absl::OkStatus();
}

uint64_t DiskReserve::FreeBytes() const {
  absl::MutexLock lock(&mu_);
  Room room;
  if (!Look(&room)) return std::numeric_limits<uint64_t>::max();
  if (!ran_out_) return room.free;
  // Of a quota nothing is known but that the reserve's room was left. What is written since, or removed, shows in what
  // the file system says.
  const uint64_t left = let_go_ + room.free;
  return std::min(room.free, left - std::min(left, free_then_));
}

uint64_t DiskReserve::BytesUntilLow() const {
  absl::MutexLock lock(&mu_);
  Room room;
  if (!Look(&room)) return std::numeric_limits<uint64_t>::max();
  if (is_low_) return 0;
  const uint64_t with_reserve = room.free + kept_bytes_;
  return with_reserve - std::min(with_reserve, 2 * room.reserve);
}

uint64_t DiskReserve::SpareBytes(const std::string& dir) {
  const DiskReserve reserve(dir);
  absl::MutexLock lock(&reserve.mu_);
  Room room;
  if (!reserve.Look(&room)) return std::numeric_limits<uint64_t>::max();
  return std::max(room.free - std::min(room.free, 2 * room.reserve), room.free / 8);
}

}  // namespace keel::storage
