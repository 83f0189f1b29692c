#include "storage/data_dir.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <functional>
#include <mutex>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/data_files.h"
#include "storage/disk.h"
#include "storage/encryption/keyring.h"
#include "storage/log_claim.h"
#include "storage/log_link.h"
#include "storage/member_disk.h"

namespace keel::storage {
namespace {

namespace fs = std::filesystem;

constexpr int kMemberFileFormat = 2;
constexpr int kEncryptedMemberFileFormat = 3;

// A name goes into a line of text, so it must stay on it.
bool IsMemberNameSafe(std::string_view name) {
  for (const char c : name) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) return false;
  }
  return true;
}

int FormatOf(const MemberIdentity& identity) {
  return identity.is_encrypted ? kEncryptedMemberFileFormat : kMemberFileFormat;
}

std::string EncodeIdentity(const MemberIdentity& identity) {
  std::string text = absl::StrFormat(
      "keel-member %d\ncluster %016x\nmember %016x\nname %s\ndirectory %016x\nstarts %016x\n", FormatOf(identity),
      identity.cluster_id, identity.member_id, identity.name, identity.directory_id, identity.starts);
  absl::StrAppendFormat(&text, "crc %08x\n", Crc32c(text));
  return text;
}

bool ConsumeHex(absl::string_view line, absl::string_view key, uint64_t* value) {
  return absl::ConsumePrefix(&line, key) && line.size() == 16 && absl::SimpleHexAtoi(line, value);
}

absl::StatusOr<MemberIdentity> DecodeIdentity(const std::string& path, const std::string& text) {
  const absl::Status damaged = absl::DataLossError(absl::StrCat(path, " is damaged"));
  const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n');
  absl::string_view first = lines[0];
  int format = 0;
  if (!absl::ConsumePrefix(&first, "keel-member ") || !absl::SimpleAtoi(first, &format)) return damaged;
  if (format > kEncryptedMemberFileFormat) {
    return absl::FailedPreconditionError(absl::StrCat(path, " has format ", format, ", this version knows up to ",
                                                      kEncryptedMemberFileFormat, "; run a newer one"));
  }
  MemberIdentity identity;
  identity.is_encrypted = format == kEncryptedMemberFileFormat;
  if (format < kMemberFileFormat || lines.size() != 8 || !ConsumeHex(lines[1], "cluster ", &identity.cluster_id) ||
      !ConsumeHex(lines[2], "member ", &identity.member_id) || !absl::StartsWith(lines[3], "name ") ||
      !ConsumeHex(lines[4], "directory ", &identity.directory_id) ||
      !ConsumeHex(lines[5], "starts ", &identity.starts)) {
    return damaged;
  }
  identity.name = std::string(lines[3].substr(5));
  if (text != EncodeIdentity(identity)) return damaged;  // The checksum, and every other byte.
  return identity;
}

absl::StatusOr<MemberIdentity> ReadIdentityFile(const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DiskFile> file, Disk::Real().Open(path));
  file->DropCache();
  absl::StatusOr<std::string> text = ReadWhole(*file);
  if (IsDeviceError(text.status())) text = ReadWhole(*file);  // Only a lasting error is damage.
  if (IsDeviceError(text.status())) return absl::DataLossError(text.status().message());
  return text.ok() ? DecodeIdentity(path, *text) : text.status();
}

class DataDirImpl final : public DataDir {
 public:
  DataDirImpl(std::string path, int lock_fd, std::optional<MemberIdentity> identity)
      : path_(std::move(path)), lock_fd_(lock_fd), identity_(std::move(identity)) {}
  ~DataDirImpl() override { ::close(lock_fd_); }  // Which releases the lock.
  DataDirImpl(const DataDirImpl&) = delete;
  DataDirImpl& operator=(const DataDirImpl&) = delete;

  const std::optional<MemberIdentity>& identity() const override { return identity_; }

  absl::Status WriteIdentity(const MemberIdentity& identity) override {
    if (identity_ && *identity_ == identity) return absl::OkStatus();
    if (identity_) {
      return absl::FailedPreconditionError(absl::StrCat(path_, " already belongs to member '", identity_->name, "'"));
    }
    if (!IsMemberNameSafe(identity.name)) {
      return absl::InvalidArgumentError("a member's name must not hold control characters");
    }
    MemberIdentity chosen = identity;
    chosen.is_encrypted = EncryptsAt(path_);
    while (chosen.directory_id == 0) chosen.directory_id = Random::EntropySeed();
    return Replace(chosen);
  }

  bool has_outgrown_flags() const override { return ::access(OutgrownMark().c_str(), F_OK) == 0; }
  absl::Status OutgrowFlags() override {
    if (has_outgrown_flags()) return absl::OkStatus();
    KEEL_RETURN_IF_ERROR(Disk::Real().Create(OutgrownMark()).status());
    return Disk::Real().SyncDir(path_);
  }

  absl::Status CountStart(uint64_t at_least) override {
    KEEL_CHECK(identity_.has_value());
    MemberIdentity counted = *identity_;
    counted.starts = std::max(counted.starts + 1, at_least);
    // The copy first, so that it never counts fewer starts than the other members have been told.
    KEEL_RETURN_IF_ERROR(ReplaceFile(disk_, absl::StrCat(path_, "/", kIdentityCopyName), EncodeIdentity(counted)));
    return Replace(counted);
  }

  absl::Status SetEncrypted(bool is_encrypted) override {
    const std::lock_guard lock(identity_files_mu_);
    KEEL_CHECK(identity_.has_value());
    if (identity_->is_encrypted == is_encrypted) return absl::OkStatus();
    MemberIdentity marked = *identity_;
    marked.is_encrypted = is_encrypted;
    for (const char* const name : {kIdentityCopyName, kIdentityName}) {
      KEEL_RETURN_IF_ERROR(ReplaceFile(disk_, absl::StrCat(path_, "/", name), EncodeIdentity(marked)));
    }
    identity_->is_encrypted = is_encrypted;  // Other threads may be reading the other fields.
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> RepairIdentity() override {
    const std::lock_guard lock(identity_files_mu_);
    KEEL_CHECK(identity_.has_value());
    std::string found;
    for (const char* const name : {kIdentityName, kIdentityCopyName}) {
      const std::string path = absl::StrCat(path_, "/", name);
      const absl::Status read = ReadIdentityFile(path).status();
      const bool is_missing = absl::IsNotFound(read);
      if (read.ok() || (is_missing && name == kIdentityCopyName)) continue;  // Versions before 0.3 made no copy.
      if (!is_missing && !absl::IsDataLoss(read) && !absl::IsFailedPrecondition(read)) return read;
      if (!is_missing) KEEL_RETURN_IF_ERROR(disk_.Rename(path, absl::StrCat(path_, "/", kSetAsidePrefix, name)));
      KEEL_RETURN_IF_ERROR(ReplaceFile(disk_, path, EncodeIdentity(*identity_)));
      found = absl::StrCat(path, is_missing ? " was missing" : " was damaged");
      KEEL_LOG_WARN("restored the member file from another copy", {{"damage", found}});
    }
    return found;
  }

  std::string log_dir() const override { return path_ + "/log"; }
  std::string state_dir() const override { return path_ + "/state"; }
  std::string incoming_dir() const override { return path_ + "/state/incoming"; }
  MemberDisk& disk() override { return disk_; }
  const std::string& path() const override { return path_; }

 private:
  std::string OutgrownMark() const { return path_ + "/" + kOutgrownName; }

  absl::Status Replace(const MemberIdentity& identity) {
    KEEL_RETURN_IF_ERROR(ReplaceFile(disk_, absl::StrCat(path_, "/", kIdentityName), EncodeIdentity(identity)));
    identity_ = identity;
    return absl::OkStatus();
  }

  const std::string path_;
  MemberDisk disk_{path_};
  const int lock_fd_;
  std::mutex identity_files_mu_;
  std::optional<MemberIdentity> identity_;
};

// Why a file in a data directory cannot be opened; mostly because the member was started as another user once.
absl::Status OpenError(int error, const std::string& path) {
  const absl::Status status = ErrnoStatus(error, absl::StrCat("open ", path));
  if (error != EACCES) return status;
  return absl::PermissionDeniedError(
      absl::StrCat(status.message(), "; run this as the user who owns the data directory, or give all of it to user ",
                   ::geteuid(), " (chown -R)"));
}

// With everything in them. What cannot be removed stays.
void RemoveEntries(const fs::path& dir, const std::function<bool(const std::string& name)>& is_leftover) {
  std::vector<fs::path> leftovers;
  std::error_code error;
  for (fs::directory_iterator it(dir, error), end; !error && it != end; it.increment(error)) {
    if (is_leftover(it->path().filename().string())) leftovers.push_back(it->path());
  }
  for (const fs::path& leftover : leftovers) fs::remove_all(leftover, error);
}

// The lock's descriptor. It is released by the kernel however the process ends.
absl::StatusOr<int> Lock(const std::string& dir) {
  const std::string path = absl::StrCat(dir, "/", kDirLockName);
  const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return OpenError(errno, path);
  if (::flock(fd, LOCK_EX | LOCK_NB) == 0) return fd;
  const int error = errno;
  ::close(fd);
  if (error != EWOULDBLOCK) return ErrnoStatus(error, absl::StrCat("lock ", path));
  return absl::FailedPreconditionError(
      absl::StrCat("data directory ", dir, " is in use by another process; stop it first"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Open(const std::string& given, const std::string& wal_dir) {
  if (given.empty()) return absl::InvalidArgumentError("the data directory has no name");
  std::string path = given;
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  KEEL_RETURN_IF_ERROR(CreateDirs(path));
  KEEL_ASSIGN_OR_RETURN(const int lock, Lock(path));
  absl::StatusOr<std::optional<MemberIdentity>> found = ReadIdentity(path);
  const absl::Status status =
      found.ok() ? LinkLogDir(path, wal_dir, found->has_value() && (*found)->starts > 0) : found.status();
  if (!status.ok()) {
    ::close(lock);
    return status;
  }
  return std::make_unique<DataDirImpl>(std::move(path), lock, *std::move(found));
}

bool DataDir::IsInUse(const std::string& path) {
  const int fd = ::open(absl::StrCat(path, "/", kDirLockName).c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool is_locked = ::flock(fd, LOCK_SH | LOCK_NB) != 0;
  ::close(fd);
  return is_locked;
}

absl::StatusOr<bool> DataDir::HasIdentity(const std::string& path) {
  const std::string identity_path = absl::StrCat(path, "/", kIdentityName);
  const int fd = ::open(identity_path.c_str(), O_RDWR | O_CLOEXEC);  // As it will be: it may be there but not for us.
  if (fd < 0 && errno == ENOENT) return ::access(absl::StrCat(path, "/", kIdentityCopyName).c_str(), F_OK) == 0;
  if (fd < 0) return OpenError(errno, identity_path);
  ::close(fd);
  return true;
}

absl::StatusOr<std::optional<MemberIdentity>> DataDir::ReadIdentity(const std::string& path) {
  KEEL_ASSIGN_OR_RETURN(const bool is_there, HasIdentity(path));
  if (!is_there) return std::nullopt;
  const absl::StatusOr<MemberIdentity> read = ReadIdentityFile(absl::StrCat(path, "/", kIdentityName));
  const absl::StatusOr<MemberIdentity> copy = ReadIdentityFile(absl::StrCat(path, "/", kIdentityCopyName));
  // The file is behind its copy if it has been put back after a start without it.
  if (read.ok()) return copy.ok() && copy->directory_id == read->directory_id && copy->starts > read->starts ? *copy : *read;
  if (copy.ok() && absl::IsFailedPrecondition(read.status())) {
    // A newer version may not keep the copy. The file is this version's only if nothing but the format's digit differs.
    KEEL_ASSIGN_OR_RETURN(std::string text, ReadWhole(Disk::Real(), absl::StrCat(path, "/", kIdentityName)));
    text.replace(text.find(' ') + 1, 1, absl::StrCat(FormatOf(*copy)));
    if (text != EncodeIdentity(*copy)) return read.status();
  }
  if (copy.ok()) return *copy;
  const absl::Status& why = absl::IsNotFound(read.status()) ? copy.status() : read.status();
  if (!absl::IsDataLoss(why)) return why;
  return absl::DataLossError(absl::StrCat(why.message(), ", and there is no sound copy. ", kLostMemberAdvice));
}

absl::Status DataDir::RestoreIdentity(const std::string& path, const MemberIdentity& identity) {
  KEEL_ASSIGN_OR_RETURN(const int lock, Lock(path));
  DataDirImpl dir(path, lock, identity);
  KEEL_RETURN_IF_ERROR(dir.RepairIdentity().status());
  return ReplaceFile(dir.disk(), absl::StrCat(path, "/", kIdentityCopyName), EncodeIdentity(identity));
}

void DataDir::RemoveLeftovers(const std::string& path) {
  if (::access(absl::StrCat(path, "/", kIdentityName).c_str(), F_OK) != 0) return;  // Somebody else's files.
  // The links in a copy of a directory may lead to the files of the running original.
  if (absl::IsFailedPrecondition(LogClaim::Take(path + "/log", 0).status())) return;
  const absl::StatusOr<int> lock = Lock(path);
  if (!lock.ok()) return;
  // Each directory by its name, which may be a link.
  const auto all = [](const std::string& /*name*/) { return true; };
  RemoveEntries(path + "/state/incoming", all);
  RemoveEntries(path + "/incoming", all);  // Where earlier versions put it.
  ::rmdir((path + "/incoming").c_str());
  RemoveEntries(path + "/log", [](const std::string& name) { return absl::StartsWith(name, "filling-"); });
  std::error_code error;
  for (fs::directory_iterator it(path + "/state", error), end; !error && it != end; it.increment(error)) {
    if (!absl::StartsWith(it->path().filename().string(), "gen-")) continue;
    RemoveEntries(it->path(), [](const std::string& name) { return name == "index.tmp"; });
  }
  ::close(*lock);
}

}  // namespace keel::storage
