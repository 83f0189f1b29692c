#include "server/member/joining/join_file.h"

#include <algorithm>
#include <filesystem>
#include <vector>
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/founding/record_file.h"
#include "server/cluster/healing/remember.h"
#include "server/upkeep/archive/options.h"
#include "storage/data_dir.h"
#include "storage/data_files.h"

namespace keel::server {
namespace {

// The directory may also hold the operator's files, such as certificates and the audit log.
bool IsMembersOwn(const std::string& name) {
  return name == archive::kSpoolName || std::ranges::count(storage::kMemberFileNames, name) > 0;
}

bool IsLogOrStateFile(const std::string& name) {
  return name != "lost+found" && !name.starts_with(storage::kFormerDataPrefix);
}

absl::Status MoveAside(const std::string& dir, const std::string& aside_name, bool (*is_moved)(const std::string&)) {
  storage::Disk& disk = storage::Disk::Real();
  const std::filesystem::path aside = std::filesystem::path(dir) / aside_name;
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(dir));
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(aside));
  for (const std::string& name : names) {
    if (!is_moved(name)) continue;
    const std::filesystem::path path = std::filesystem::path(dir) / name;
    std::error_code error;
    const bool is_link = std::filesystem::is_symlink(path, error);
    if (!is_link) std::filesystem::rename(path, aside / name, error);
    // The log and the state may be on file systems of their own, and are then set aside there.
    if (is_link || error == std::errc::device_or_resource_busy) {
      KEEL_RETURN_IF_ERROR(MoveAside(path, aside_name, IsLogOrStateFile));
    } else if (error) {
      return storage::ErrnoStatus(error.value(), absl::StrFormat("move %s into %s", path.string(), aside.string()));
    }
  }
  KEEL_RETURN_IF_ERROR(disk.SyncDir(aside));
  return disk.SyncDir(dir);
}

}  // namespace

absl::Status JoinFile::Read() {
  absl::MutexLock lock(&mu_);
  absl::Status read = ReadRecordFile(storage::Disk::Real(), data_dir_ + "/" + kJoinFileName, &record_);
  if (!absl::IsDataLoss(read)) return read;
  if (!std::exchange(has_warned_, true)) KEEL_LOG_WARN("ignoring the record of joining", {{"error", read}});
  record_.set_was_forced(true);  // A flag that may be spent is no consent.
  return absl::OkStatus();
}

joining::Record JoinFile::record() const {
  absl::MutexLock lock(&mu_);
  return record_;
}

absl::Status JoinFile::Update(const std::function<void(joining::Record&)>& edit) {
  absl::MutexLock lock(&mu_);
  joining::Record edited = record_;
  edit(edited);
  if (edited.SerializeAsString() == record_.SerializeAsString()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(WriteRecordFile(storage::Disk::Real(), data_dir_ + "/" + kJoinFileName, edited));
  record_ = edited;
  return absl::OkStatus();
}

absl::Status JoinFile::SetDataAside(bool is_blank) {
  KEEL_RETURN_IF_ERROR(Update([](joining::Record& record) {
    if (record.aside_name().empty())
      record.set_aside_name(storage::kFormerDataPrefix +
                            absl::FormatTime("%Y%m%dT%H%M%E3SZ", absl::Now(), absl::UTCTimeZone()));
  }));
  const std::string name = record().aside_name();
  KEEL_RETURN_IF_ERROR(MoveAside(data_dir_, name, IsMembersOwn));
  if (is_blank) {
    std::error_code ignored;
    for (const char* const part : {"/", "/log/", "/state/"})
      std::filesystem::remove_all(data_dir_ + part + name, ignored);
  } else {
    KEEL_LOG_WARN("set the former member's data aside; remove it when it is no longer needed",
                  {{"path", data_dir_ + "/" + name}});
  }
  return Update([](joining::Record& record) { record = RecordAfterLeaving(record); });
}

int CountFormerData(const std::string& data_dir) {
  const auto names = storage::Disk::Real().List(data_dir);
  return names.ok() ? static_cast<int>(std::ranges::count_if(
                          *names, [](const std::string& name) { return name.starts_with(storage::kFormerDataPrefix); }))
                    : 0;
}

std::string PathOfMemberFile(const std::string& dir, std::string_view name) {
  const std::filesystem::path folder = std::filesystem::absolute(dir + "/").parent_path();
  std::error_code ignored;
  // A log or a state with a volume of its own has been set aside on that volume.
  const bool is_elsewhere = folder.filename().string().starts_with(storage::kFormerDataPrefix) &&
                            !exists(folder / name, ignored) && (name == "log" || name == "state");
  return is_elsewhere ? folder.parent_path() / name / folder.filename() : std::filesystem::path(dir) / name;
}

}  // namespace keel::server
