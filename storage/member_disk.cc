#include "storage/member_disk.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "storage/data_dir.h"

namespace keel::storage {
namespace {

constexpr absl::Duration kPause = absl::Milliseconds(100);
constexpr absl::Duration kTellInterval = absl::Minutes(1);

std::optional<dev_t> FileSystemOf(const std::string& dir) {
  struct stat st;
  return ::stat(dir.c_str(), &st) == 0 ? std::optional(st.st_dev) : std::nullopt;
}

bool IsBelow(const std::string& path, const std::string& dir) {
  return absl::StartsWith(path, dir) && (path.size() == dir.size() || path[dir.size()] == '/');
}

}  // namespace

MemberDisk::MemberDisk(std::string data_dir) {
  while (data_dir.size() > 1 && data_dir.back() == '/') data_dir.pop_back();
  parts_[1].dir = absl::StrCat(data_dir, "/log");
  parts_[2].dir = absl::StrCat(data_dir, "/state");
  parts_[0].dir = std::move(data_dir);
  for (Part& part : parts_) part.reserve = std::make_unique<DiskReserve>(part.dir);
}

std::vector<DiskReserve*> MemberDisk::Reserves() const {
  std::vector<DiskReserve*> reserves;
  std::vector<dev_t> seen;
  for (const Part& part : parts_) {
    const std::optional<dev_t> file_system = FileSystemOf(part.dir);
    if (!file_system.has_value() || std::find(seen.begin(), seen.end(), *file_system) != seen.end()) continue;
    seen.push_back(*file_system);
    reserves.push_back(part.reserve.get());
  }
  return reserves;
}

DiskReserve& MemberDisk::ReserveFor(const std::string& path) const {
  const Part* holder = &parts_[0];
  for (const Part& part : parts_) {
    if (IsBelow(path, part.dir)) holder = &part;
  }
  const std::optional<dev_t> file_system = FileSystemOf(holder->dir);
  for (const Part& part : parts_) {
    if (file_system.has_value() && FileSystemOf(part.dir) == file_system) return *part.reserve;
  }
  return *holder->reserve;
}

bool MemberDisk::IsLow() {
  bool is_low = false;
  // Calls IsLow() on every reserve without stopping early, because the call also updates the reserve.
  for (DiskReserve* reserve : Reserves()) is_low |= reserve->IsLow();
  return is_low;
}

bool MemberDisk::IsSpent() const {
  const std::vector<DiskReserve*> reserves = Reserves();
  return std::any_of(reserves.begin(), reserves.end(), [](const DiskReserve* reserve) { return reserve->IsSpent(); });
}

void MemberDisk::Keep() {
  for (DiskReserve* reserve : Reserves()) reserve->Keep();
}

absl::Status MemberDisk::CheckStart() {
  // The directory does not exist before the first start.
  if (!FileSystemOf(parts_[0].dir).has_value()) return parts_[0].reserve->CheckStart(/*write=*/false);
  // Allows a test write only if the directory has a member's identity file. Any other directory must stay untouched
  // until the bootstrap has examined it.
  const bool is_members = ::access(absl::StrCat(parts_[0].dir, "/", kIdentityName).c_str(), F_OK) == 0;
  for (DiskReserve* reserve : Reserves()) KEEL_RETURN_IF_ERROR(reserve->CheckStart(is_members));
  return absl::OkStatus();
}

uint64_t MemberDisk::BytesUntilLow() const {
  uint64_t bytes = std::numeric_limits<uint64_t>::max();
  for (const DiskReserve* reserve : Reserves()) bytes = std::min(bytes, reserve->BytesUntilLow());
  return bytes;
}

void MemberDisk::StopWaiting() {
  absl::MutexLock lock(&mu_);
  stopped_ = true;
}

uint64_t MemberDisk::FreeBytes(const std::string& dir) const { return ReserveFor(dir).FreeBytes(); }

bool MemberDisk::MakeRoom(const std::string& path) {
  if (ReserveFor(path).RanOut()) {
    KEEL_LOG_WARN("the disk is full; releasing the reserve file so that a write can finish", {{"path", path}});
    return true;
  }
  return Pause([&path] {
    KEEL_LOG_WARN("the disk is full; the writes of this member wait until space is freed", {{"path", path}});
  });
}

absl::Status MemberDisk::Insist(absl::FunctionRef<absl::Status()> save) {
  ++insisting_;
  absl::Status saved = save();
  --insisting_;
  return saved;
}

bool MemberDisk::AwaitMending(const std::string& error) {
  return insisting_ > 0 && Pause([&error] {
           KEEL_LOG_WARN("the state cannot be saved; it waits until the cause is mended", {{"error", error}});
         });
}

bool MemberDisk::Pause(absl::FunctionRef<void()> tell) {
  absl::MutexLock lock(&mu_);
  const absl::Time now = Clock::Real().Now();
  if (!stopped_ && now - told_at_ > kTellInterval) {
    told_at_ = now;
    tell();
  }
  AwaitFor(&mu_, absl::Condition(&stopped_), kPause);
  return !stopped_;
}

}  // namespace keel::storage
