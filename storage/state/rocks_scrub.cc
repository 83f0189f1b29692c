#include "storage/state/rocks_scrub.h"

#include <algorithm>
#include <cerrno>
#include <map>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"
#include "rocksdb/file_system.h"
#include "rocksdb/sst_file_reader.h"
#include "storage/encryption/data_file.h"
#include "storage/state/encrypted_files.h"
#include "storage/state/manifest_tail.h"
#include "storage/state/rocks_engine.h"

namespace keel::storage {
namespace {

constexpr size_t kScrubReadBytes = 256U << 10;

class PacedFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  PacedFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, const ScrubPace* pace)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), pace_(*pace) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* context) const override {
    rocksdb::IOStatus status = target()->Read(offset, size, options, result, scratch, context);
    if (status.ok() && !pace_(result->size()).ok()) return rocksdb::IOStatus::IOError("the scrub was ended");
    return status;
  }

 private:
  const ScrubPace& pace_;
};

// A file system that reads with direct I/O, so that a scrub checks the device and evicts nothing from the page cache.
class ScrubFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit ScrubFiles(const ScrubPace* pace) : FileSystemWrapper(EncryptedFiles()), pace_(pace) {}

  const char* Name() const override { return "KeelScrubFiles"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    rocksdb::FileOptions direct = options;
    direct.use_direct_reads = true;
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, direct, file, context);
    // Falls back if the file system has no direct I/O. The page cache must not hide a damaged envelope, though.
    if (!status.ok() && !status.IsCorruption() && !IsDeviceError(FromRocks(status, path))) {
      status = target()->NewRandomAccessFile(path, options, file, context);
    }
    if (status.ok()) *file = std::make_unique<PacedFile>(std::move(*file), pace_);
    return status;
  }

 private:
  const ScrubPace* const pace_;
};

absl::Status ScrubTable(const std::string& path, const ScrubPace& pace) {
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<ScrubFiles>(&pace));
  rocksdb::Options options;
  options.env = env.get();
  rocksdb::SstFileReader reader(options);
  rocksdb::ReadOptions read;
  read.readahead_size = kScrubReadBytes;
  rocksdb::Status status = reader.Open(path);
  if (status.ok()) status = reader.VerifyChecksum(read);
  KEEL_RETURN_IF_ERROR(pace(0));  // Checks for cancellation first, because RocksDB may report it as corruption.
  return FromOwnFiles(status, absl::StrCat("scrub of ", path));
}

absl::Status ScrubManifest(const std::string& path, uint64_t size, const ScrubPace& pace) {
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DiskFile> stored, Disk::Real().Open(path));
  stored->DropCache();
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DataFile> file, DataFile::Open(Disk::Real(), path));
  KEEL_ASSIGN_OR_RETURN(const std::string content, ReadWhole(*file));
  if (const uint64_t whole = ScanManifest(content).whole_bytes; whole < size) {
    return absl::DataLossError(absl::StrCat("state: ", path, " is damaged at offset ", whole));
  }
  const std::string dir = ParentOf(path);
  KEEL_RETURN_IF_ERROR(CheckManifestExists(dir));
  // During a switch the file names a later manifest than the one in use, but never an earlier one.
  const absl::StatusOr<std::string> current = ReadWhole(Disk::Real(), dir + "/CURRENT");
  if (current.ok() && NumberInName(*current, kManifestPrefix) < NumberInName(path, dir + "/" + kManifestPrefix))
    return absl::DataLossError(absl::StrCat("state: ", dir, "/CURRENT is an older copy"));
  return pace(content.size());
}

// Runs `check` on the manifest and on each table. An error counts only if the database still uses the file afterwards.
absl::Status CheckLiveFiles(rocksdb::DB* db,
                            absl::FunctionRef<absl::Status(const std::string& path, uint64_t manifest_bytes)> check) {
  const auto list = [db](std::vector<std::string>* names, uint64_t* manifest_bytes) {
    return FromRocks(db->GetLiveFiles(*names, manifest_bytes, /*flush_memtable=*/false), "list of the files");
  };
  std::vector<std::string> names;
  uint64_t manifest_bytes = 0;
  KEEL_RETURN_IF_ERROR(list(&names, &manifest_bytes));
  for (const std::string& name : names) {
    if (!name.ends_with(".sst") && !name.starts_with("/MANIFEST")) continue;
    const absl::Status status = check(db->GetName() + name, manifest_bytes);
    if (status.ok()) continue;
    std::vector<std::string> now;
    uint64_t ignored = 0;
    KEEL_RETURN_IF_ERROR(list(&now, &ignored));
    if (std::ranges::find(now, name) == now.end()) continue;
    return absl::IsNotFound(status) ? absl::DataLossError(absl::StrCat("state: ", status.message())) : status;
  }
  return absl::OkStatus();
}

}  // namespace

uint64_t NumberInName(absl::string_view name, absl::string_view prefix) {
  uint64_t number = 0;
  return absl::ConsumePrefix(&name, prefix) && absl::SimpleAtoi(name, &number) ? number : 0;
}

absl::Status FromOwnFiles(const rocksdb::Status& status, std::string_view what) {
  if (status.ok()) return absl::OkStatus();
  const absl::Status converted = FromRocks(status, what);
  // RocksDB reports any failure to open a table as corruption, but a refusal by the system says nothing about the file.
  if (absl::StrContains(converted.message(), kMissingKeyText)) return absl::InternalError(converted.message());
  for (int error = 1; error <= EHWPOISON; ++error) {
    if (error == ENOENT || error == EIO) continue;
    if (absl::StrContains(converted.message(), ": " + std::generic_category().message(error)))
      return absl::InternalError(converted.message());
  }
  const bool is_damage =
      status.IsPathNotFound() || status.IsNotFound() || status.IsNotSupported() || IsDeviceError(converted);
  return is_damage ? absl::DataLossError(converted.message()) : converted;
}

absl::Status CheckManifestExists(const std::string& dir) {
  const absl::StatusOr<std::string> current = ReadWhole(Disk::Real(), dir + "/CURRENT");
  if (!absl::IsNotFound(current.status())) KEEL_RETURN_IF_ERROR(current.status());
  const absl::StatusOr<std::vector<std::string>> names = Disk::Real().List(dir);
  if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
  if (current.ok()) {
    if (std::ranges::any_of(*names, [&](const std::string& name) { return name + "\n" == *current; }))
      return absl::OkStatus();
    return absl::DataLossError(
        absl::StrCat("state: ", dir, "/CURRENT is damaged, or the manifest that it names is missing"));
  }
  if (std::ranges::none_of(*names, [](const std::string& name) { return name.ends_with(".sst"); }))
    return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("state: ", dir, "/CURRENT is missing"));
}

absl::Status CheckFilesExist(rocksdb::DB* db) {
  return CheckLiveFiles(db, [](const std::string& path, uint64_t) { return Disk::Real().Open(path).status(); });
}

absl::Status ScrubDatabase(rocksdb::DB* db, const ScrubPace& pace) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  std::map<std::string, uint64_t> sizes;
  for (const rocksdb::LiveFileMetaData& table : tables) sizes[db->GetName() + table.name] = table.size;
  return CheckLiveFiles(db, [&](const std::string& path, uint64_t manifest_bytes) {
    if (!path.ends_with(".sst")) return ScrubManifest(path, manifest_bytes, pace);
    KEEL_RETURN_IF_ERROR(ScrubTable(path, pace));
    // A table of another state has sound checksums too.
    uint64_t size = 0;
    if (!sizes.contains(path) || !db->GetEnv()->GetFileSize(path, &size).ok() || size == sizes[path])
      return absl::OkStatus();
    return absl::DataLossError(absl::StrCat("state: ", path, " is another table than the one that was written there"));
  });
}

}  // namespace keel::storage
