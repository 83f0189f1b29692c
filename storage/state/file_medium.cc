#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "rocksdb/env.h"
#include "storage/state/medium.h"
#include "storage/state/rocks_engine.h"
#include "storage/state/rocks_scrub.h"
#include "storage/volume_pin.h"

namespace keel::storage {
namespace {

namespace fs = std::filesystem;

constexpr char kLockName[] = "LOCK";
constexpr char kCurrentName[] = "CURRENT";
constexpr char kTemporaryName[] = "CURRENT.tmp";
constexpr char kIncomingName[] = "incoming";  // Snapshots that were on their way (data_dir.h).
constexpr std::string_view kPrefix = kGenerationPrefix;

absl::Status FromErrno(int error, std::string_view what, const std::string& path) {
  return ErrnoStatus(error, absl::StrCat("state: cannot ", ToAbsl(what), " ", path));
}

// Opens, syncs, closes.
absl::Status SyncPath(const std::string& path, int flags) {
  int fd = open(path.c_str(), flags | O_CLOEXEC);
  if (fd < 0) return FromErrno(errno, "open", path);
  absl::Status status;
  if (fsync(fd) != 0) status = FromErrno(errno, "sync", path);
  close(fd);
  return status;
}

absl::Status WriteSynced(const std::string& path, std::string_view text) {
  KEEL_RETURN_IF_ERROR(VolumePin::Check(path));
  int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return FromErrno(errno, "create", path);
  absl::Status status;
  while (!text.empty() && status.ok()) {
    ssize_t n = write(fd, text.data(), text.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) {
      status = FromErrno(errno, "write", path);
    } else {
      text.remove_prefix(static_cast<size_t>(n));
    }
  }
  if (status.ok() && fsync(fd) != 0) status = FromErrno(errno, "sync", path);
  close(fd);
  return status;
}

absl::Status SyncDir(const std::string& dir) { return SyncPath(dir, O_RDONLY | O_DIRECTORY); }

absl::Status SyncDirAndFiles(const std::string& dir) {
  std::error_code error;
  for (fs::directory_iterator it(dir, error), end; !error && it != end; it.increment(error)) {
    std::error_code type_error;
    if (it->is_regular_file(type_error)) KEEL_RETURN_IF_ERROR(SyncPath(it->path().string(), O_RDONLY));
  }
  if (error) return FromErrno(error.value(), "list", dir);
  return SyncDir(dir);
}

class FileGenerationDir final : public GenerationDir {
 public:
  static absl::StatusOr<std::unique_ptr<GenerationDir>> Open(const std::string& dir, Disk* disk);
  ~FileGenerationDir() override;

  std::string current() const override { return PathOf(number_); }
  std::string next() const override { return PathOf(number_ + 1); }
  absl::Status Switch() override;
  absl::Status RemoveLeftovers() override;

 private:
  FileGenerationDir(std::string dir, Disk* disk) : dir_(std::move(dir)), disk_(*disk) {}

  std::string PathOf(uint64_t number) const;
  absl::Status WriteCurrent(uint64_t number);

  const std::string dir_;
  Disk& disk_;
  uint64_t number_ = 1;
  rocksdb::FileLock* lock_ = nullptr;  // Of <dir>/LOCK.
};

std::string PathOfGeneration(const std::string& dir, uint64_t number) {
  return absl::StrCat(dir, "/", ToAbsl(kPrefix), number);
}

std::string FileGenerationDir::PathOf(uint64_t number) const { return PathOfGeneration(dir_, number); }

// The number in `dir`/CURRENT; nullopt: there is no such file.
absl::StatusOr<std::optional<uint64_t>> ReadCurrent(const std::string& dir) {
  const std::string path = absl::StrCat(dir, "/", kCurrentName);
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0 && errno == ENOENT) return std::nullopt;
  if (fd < 0) return FromErrno(errno, "open", path);
  std::string name(64, '\n');
  const int error = read(fd, name.data(), name.size() - 1) < 0 ? errno : 0;
  close(fd);
  if (error != 0) return FromErrno(error, "read", path);
  name.resize(name.find('\n'));
  uint64_t number = 0;
  const char* first = name.data() + std::min(name.size(), kPrefix.size());
  const char* last = name.data() + name.size();
  auto [end, parse_error] = std::from_chars(first, last, number);
  if (!std::string_view(name).starts_with(kPrefix) || parse_error != std::errc() || end != last || number == 0) {
    return absl::DataLossError(absl::StrCat("state: ", path, " does not name a generation"));
  }
  return number;
}

absl::StatusOr<std::unique_ptr<GenerationDir>> FileGenerationDir::Open(const std::string& dir, Disk* disk) {
  KEEL_RETURN_IF_ERROR(CreateDirs(dir));
  std::unique_ptr<FileGenerationDir> self(new FileGenerationDir(dir, disk));
  rocksdb::Status locked = rocksdb::Env::Default()->LockFile(absl::StrCat(dir, "/", kLockName), &self->lock_);
  if (!locked.ok()) return FromRocks(locked, absl::StrCat("cannot lock ", dir));

  KEEL_ASSIGN_OR_RETURN(const std::optional<uint64_t> number, ReadCurrent(dir));
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, Disk::Real().List(dir));
  const auto generation = std::ranges::find_if(names, [](const std::string& name) { return name.starts_with(kPrefix); });
  const bool has_generation = generation != names.end();
  if (!number.has_value()) {
    // It is there before the first generation is.
    if (has_generation) {
      return absl::DataLossError(
          absl::StrCat("state: ", dir, "/", kCurrentName, " is missing, and ", dir, "/", *generation, " is there"));
    }
    KEEL_RETURN_IF_ERROR(self->WriteCurrent(1));
    return self;
  }
  self->number_ = *number;
  // The process that wrote CURRENT may have been killed before it had synced the directory; the generation before must
  // not be removed on the word of a name that a power cut would take back.
  KEEL_RETURN_IF_ERROR(SyncDir(dir));
  // The first generation is created after CURRENT; any later one was complete before.
  if (!std::ranges::binary_search(names, absl::StrCat(ToAbsl(kPrefix), *number)) && (*number > 1 || has_generation)) {
    return absl::DataLossError(
        absl::StrCat("state: ", self->current(), " is missing"));
  }
  return self;
}

FileGenerationDir::~FileGenerationDir() {
  if (lock_ != nullptr) rocksdb::Env::Default()->UnlockFile(lock_);
}

absl::Status FileGenerationDir::WriteCurrent(uint64_t number) {
  std::string path = absl::StrCat(dir_, "/", kCurrentName);
  std::string temporary = absl::StrCat(dir_, "/", kTemporaryName);
  KEEL_RETURN_IF_ERROR(
      WithRoom(disk_, dir_, [&] { return WriteSynced(temporary, absl::StrCat(ToAbsl(kPrefix), number, "\n")); }));
  if (rename(temporary.c_str(), path.c_str()) != 0) return FromErrno(errno, "replace", path);
  return SyncDir(dir_);
}

absl::Status FileGenerationDir::Switch() {
  KEEL_RETURN_IF_ERROR(WriteCurrent(number_ + 1));
  ++number_;
  return absl::OkStatus();
}

absl::Status FileGenerationDir::RemoveLeftovers() {
  std::error_code error;
  std::vector<fs::path> leftovers;
  for (fs::directory_iterator it(dir_, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename().string();
    // Whatever else is there is not ours: where the state is a file system of its own, that has entries, too.
    const bool is_ours = name.starts_with(kPrefix) || name == kTemporaryName || name == kIncomingName;
    if (is_ours && it->path() != fs::path(current())) leftovers.push_back(it->path());
  }
  if (error) return FromErrno(error.value(), "list", dir_);
  for (const fs::path& path : leftovers) {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(dir_));
    fs::remove_all(path, error);
    if (error) return FromErrno(error.value(), "remove", path.string());
    KEEL_LOG_INFO("removed a leftover of the state", {{"path", path.string()}});
  }
  return absl::OkStatus();
}

class FileMediumImpl final : public StateMedium {
 public:
  explicit FileMediumImpl(Disk* disk) : disk_(*disk) {}

  absl::StatusOr<std::unique_ptr<GenerationDir>> OpenDir(const std::string& dir) override {
    return FileGenerationDir::Open(dir, &disk_);
  }
  absl::StatusOr<std::unique_ptr<Engine>> OpenEngine(const std::string& dir, const StateOptions& options,
                                                     std::shared_ptr<FlushSignal> signal) override {
    return OpenRocksEngine(dir, options, std::move(signal), &disk_);
  }
  absl::StatusOr<StatePoint> ReadPoint(const std::string& dir) override { return ReadRocksPoint(dir); }

  Disk* disk() override { return &disk_; }

  bool Exists(const std::string& path) override {
    std::error_code error;
    return fs::exists(path, error);
  }
  absl::Status Move(const std::string& from, const std::string& to) override {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(to));
    if (std::rename(from.c_str(), to.c_str()) == 0) return absl::OkStatus();
    return FromErrno(errno, absl::StrCat("move ", from, " to"), to);
  }
  absl::Status Sync(const std::string& dir) override { return SyncDirAndFiles(dir); }
  absl::Status SyncNames(const std::string& dir) override { return SyncDir(dir); }
  absl::Status Remove(const std::string& dir) override {
    KEEL_RETURN_IF_ERROR(VolumePin::Check(dir));
    std::error_code error;
    fs::remove_all(dir, error);
    return error ? FromErrno(error.value(), "remove", dir) : absl::OkStatus();
  }

 private:
  Disk& disk_;
};

}  // namespace

absl::StatusOr<std::optional<std::string>> CurrentGeneration(const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::optional<uint64_t> number, ReadCurrent(dir));
  if (!number.has_value()) return std::nullopt;
  return PathOfGeneration(dir, *number);
}

absl::StatusOr<std::string> CreateAsideFolder(const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, Disk::Real().List(dir));
  int number = 1;
  while (std::binary_search(names.begin(), names.end(), absl::StrCat(kSetAsidePrefix, number))) ++number;
  std::string aside = absl::StrCat(dir, "/", kSetAsidePrefix, number);
  KEEL_RETURN_IF_ERROR(Disk::Real().CreateDir(aside));
  return aside;
}

absl::Status SetStateAside(const std::string& dir) {
  Disk& disk = Disk::Real();
  KEEL_RETURN_IF_ERROR(disk.CreateDir(dir));
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(dir));
  const auto is_state = [](const std::string& name) { return name == kCurrentName || name.starts_with(kPrefix); };
  if (std::ranges::none_of(names, is_state)) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const std::string aside, CreateAsideFolder(dir));
  for (const std::string& name : names) {
    if (!is_state(name)) continue;
    KEEL_RETURN_IF_ERROR(disk.Rename(absl::StrCat(dir, "/", name), absl::StrCat(aside, "/", name)));
  }
  KEEL_RETURN_IF_ERROR(disk.SyncDir(aside));
  return disk.SyncDir(dir);
}

absl::Status ReplaceState(const std::string& dir, const std::string& checkpoint) {
  KEEL_RETURN_IF_ERROR(ReadRocksPoint(checkpoint).status());
  // The generation gets a new name, because a missing table that is put back later would replace one of its tables.
  uint64_t number = 1;
  for (const std::string& name : Disk::Real().List(dir).value_or(std::vector<std::string>()))
    number = std::max(number, NumberInName(name, ToAbsl(kPrefix)));
  ++number;
  KEEL_RETURN_IF_ERROR(SetStateAside(dir));
  KEEL_RETURN_IF_ERROR(Disk::Real().Rename(checkpoint, PathOfGeneration(dir, number)));
  return ReplaceFile(Disk::Real(), absl::StrCat(dir, "/", kCurrentName), absl::StrCat(ToAbsl(kPrefix), number, "\n"));
}

std::shared_ptr<StateMedium> FileMedium() {
  static const auto* const medium = new std::shared_ptr<StateMedium>(FileMedium(&Disk::Real()));
  return *medium;
}

std::shared_ptr<StateMedium> FileMedium(Disk* disk) { return std::make_shared<FileMediumImpl>(disk); }

}  // namespace keel::storage
