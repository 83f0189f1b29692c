#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "storage/disk.h"
#include "storage/disk_reserve.h"

namespace keel::storage {

// The disk as one member uses it. A write that finds no free space first releases the reserve (space that the member
// has set aside), and then waits until space is freed. So a full disk or an exhausted quota does not stop the member.
//
// The data directory, the log and the state may be on file systems of their own; each of those has a reserve.
//
// Thread-safe.
class MemberDisk final : public Disk {
 public:
  // `data_dir` is the member's data directory, which need not exist yet.
  explicit MemberDisk(std::string data_dir);

  // These work as in DiskReserve, for whichever of the member's file systems has the least free space.
  bool IsLow();
  bool IsSpent() const;
  void Keep();
  absl::Status CheckStart();
  uint64_t BytesUntilLow() const;

  // Runs `save`, whose failure would lose data. Until it returns, AwaitMending() waits.
  absl::Status Insist(absl::FunctionRef<absl::Status()> save);

  // Makes the writes that wait for free space fail, now and later.
  void StopWaiting();

  uint64_t FreeBytes(const std::string& dir) const override;
  bool MakeRoom(const std::string& path) override;
  bool AwaitMending(const std::string& error) override;

  absl::Status CreateDir(const std::string& path) override { return real_.CreateDir(path); }
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) const override { return real_.List(dir); }
  absl::StatusOr<std::unique_ptr<DiskFile>> Create(const std::string& path) override { return real_.Create(path); }
  absl::StatusOr<std::unique_ptr<DiskFile>> Open(const std::string& path) override { return real_.Open(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override { return real_.Rename(from, to); }
  absl::Status Remove(const std::string& path) override { return real_.Remove(path); }
  absl::Status SyncDir(const std::string& dir) override { return real_.SyncDir(dir); }

 private:
  struct Part {
    std::string dir;
    std::unique_ptr<DiskReserve> reserve;
  };

  // Returns one reserve for each distinct file system.
  std::vector<DiskReserve*> Reserves() const;
  // Returns the reserve on the file system of `path`, which is below the data directory.
  DiskReserve& ReserveFor(const std::string& path) const;
  // Returns after a short pause, and false if the wait must end. `tell` logs the wait, and is called once a minute.
  bool Pause(absl::FunctionRef<void()> tell);

  Disk& real_ = Disk::Real();
  std::array<Part, 3> parts_;       // The data directory comes first.
  std::atomic<int> insisting_ = 0;  // So many calls of Insist() are under way.

  absl::Mutex mu_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  absl::Time told_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();  // When a waiting write was last logged.
};

}  // namespace keel::storage
