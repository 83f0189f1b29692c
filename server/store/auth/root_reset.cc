#include "server/store/auth/root_reset.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/store/auth/audit_log.h"
#include "server/store/auth/password.h"
#include "server/store/member.h"
#include "storage/data_files.h"
#include "storage/disk.h"
#include "storage/state/auth_book.h"

namespace keel::server {
namespace {

constexpr size_t kBcryptHashBytes = 60;

std::string RequestPath(const std::string& data_dir) { return data_dir + "/" + storage::kRootResetName; }

// Reads the new hash and deletes its file before the proposal, so that a later start cannot reset the password again.
absl::StatusOr<std::string> TakeRequestedHash(const std::string& data_dir) {
  storage::Disk& disk = storage::Disk::Real();
  KEEL_ASSIGN_OR_RETURN(const auto file, disk.Open(RequestPath(data_dir)));
  KEEL_ASSIGN_OR_RETURN(std::string hash, storage::ReadWhole(*file));
  KEEL_RETURN_IF_ERROR(disk.Remove(RequestPath(data_dir)));
  KEEL_RETURN_IF_ERROR(disk.SyncDir(data_dir));
  if (hash.size() != kBcryptHashBytes) return absl::DataLossError(RequestPath(data_dir) + " held no password hash");
  return hash;
}

void ReportReset(const Member& member, const absl::Status& status) {
  if (status.ok()) {
    KEEL_LOG_WARN("the password of root has been reset");
  } else {
    KEEL_LOG_ERROR("cannot reset the password of root; run keelctl auth reset-root again", {{"error", status}});
  }
  if (member.audit == nullptr) return;
  member.audit->Record({.service = "keeld", .method = "ResetRoot", .status = status}, {.user = storage::kRootName});
}

}  // namespace

absl::Status RequestRootReset(const std::string& data_dir, const std::string& password) {
  struct stat owner{};
  if (stat((data_dir + "/" + storage::kIdentityName).c_str(), &owner) != 0) {
    return storage::ErrnoStatus(errno, "find a member's data in " + data_dir);
  }
  KEEL_ASSIGN_OR_RETURN(const std::string hash, HashPassword(password, kBcryptCostDefault));
  const std::string path = RequestPath(data_dir);
  // Creates the file anew without following symbolic links, because root may run this in a directory that the service's
  // user controls.
  unlink(path.c_str());
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return storage::ErrnoStatus(errno, "create " + path);
  const absl::Cleanup close_file = [fd] { close(fd); };
  if (fchown(fd, owner.st_uid, static_cast<gid_t>(-1)) != 0 ||
      write(fd, hash.data(), hash.size()) != static_cast<ssize_t>(hash.size()) || fsync(fd) != 0) {
    return storage::ErrnoStatus(errno, "write " + path);
  }
  return storage::Disk::Real().SyncDir(data_dir);
}

void ProposeRootReset(const std::string& data_dir, const Member& member) {
  const absl::StatusOr<std::string> hash = TakeRequestedHash(data_dir);
  if (absl::IsNotFound(hash.status())) return;
  if (!hash.ok()) return ReportReset(member, hash.status());
  // Checks that root exists before proposing, because a cluster without users may have members too old for the command.
  if (member.state->auth()->FindUser(storage::kRootName) == nullptr)
    return ReportReset(member, errors::kUserNotFound());
  command::Command command;
  command.set_internal(true);
  command.mutable_auth()->set_operation(auth::Change::RESET_PASSWORD);
  command.mutable_auth()->set_user(storage::kRootName);
  command.mutable_auth()->set_password_hash(*hash);
  member.proposer->Submit(std::move(command), member.clock->Now() + member.limits.request_timeout,
                          [&member](const absl::StatusOr<ApplyResult>& result) {
                            ReportReset(member, result.ok() ? result->status : result.status());
                          });
}

}  // namespace keel::server
