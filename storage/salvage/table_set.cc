#include "storage/salvage/table_set.h"

#include <cstdarg>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/state/encrypted_files.h"
#include "storage/state/manifest_tail.h"
#include "storage/state/rocks_engine.h"
#include "storage/state/rocks_open.h"
#include "storage/state/rocks_scrub.h"
#include "storage/state/varint.h"

namespace keel::storage {
namespace {

namespace fs = std::filesystem;

class NoLog final : public rocksdb::Logger {
 public:
  using Logger::Logv;
  void Logv(const char* /*format*/, va_list /*arguments*/) override {}
};

absl::StatusOr<std::unique_ptr<rocksdb::DB>> OpenLeniently(const std::string& dir, rocksdb::Env* env,
                                                           const std::vector<std::string>& family_names) {
  rocksdb::DBOptions options;
  options.env = env;
  options.info_log = std::make_shared<NoLog>();
  options.paranoid_checks = false;
  options.skip_stats_update_on_db_open = true;
  options.max_open_files = 32;
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  families.reserve(family_names.size());
  for (const std::string& name : family_names) families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status status = OpenRocksDb(RocksAccess::kReadOnly, options, dir, families, &handles, &db);
  // A cut manifest may lack a column family.
  if (status.IsInvalidArgument()) return absl::DataLossError(status.ToString());
  KEEL_RETURN_IF_ERROR(FromOwnFiles(status, absl::StrCat("cannot read ", dir)));
  for (rocksdb::ColumnFamilyHandle* const handle : handles)
    db->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  return db;
}

absl::Status Link(const fs::path& file, const fs::path& link) {
  std::error_code error;
  fs::create_symlink(fs::absolute(file), link, error);
  return error ? ErrnoStatus(error.value(), absl::StrCat("link ", file.string())) : absl::OkStatus();
}

// These are tags of RocksDB's VersionEdit, which all its versions read.
enum EditTag : uint8_t { kLogNumberTag = 2, kNextFileTag = 3, kLastSequenceTag = 4, kNewFileTag = 100 };

void AppendVarints(std::initializer_list<uint64_t> numbers, std::string* out) {
  for (const uint64_t number : numbers) AppendVarint(number, out);
}

// Puts the table into level 0. An iterator merges all tables there by the sequence numbers of their entries, so the
// key range and the sequence numbers in the manifest only have to be well-formed and distinct.
void AppendTable(uint64_t number, uint64_t bytes, std::string* edit) {
  AppendVarints({kNewFileTag, 0, number, bytes}, edit);
  for (const std::string_view key : {"\x01", "\xff"}) {
    AppendVarint(key.size() + sizeof(uint64_t), edit);
    edit->append(key);
    AppendLittleEndian64(1, edit);  // It is a value, with the sequence number 0.
  }
  AppendVarints({2 * number, 2 * number + 1}, edit);
}

class TableSetIterator final : public EngineIterator {
 public:
  explicit TableSetIterator(rocksdb::DB* db) : it_(db->NewIterator(rocksdb::ReadOptions())) {}

  void SeekToFirst() override { it_->SeekToFirst(); }
  void Seek(std::string_view key) override { it_->Seek(key); }
  void SeekForPrev(std::string_view key) override { it_->SeekForPrev(key); }
  void Next() override { it_->Next(); }
  bool Valid() const override { return it_->Valid(); }
  std::string_view key() const override { return it_->key().ToStringView(); }
  std::string_view value() const override { return it_->value().ToStringView(); }
  absl::Status status(std::string_view what) const override { return FromRocks(it_->status(), what); }

 private:
  const std::unique_ptr<rocksdb::Iterator> it_;
};

}  // namespace

absl::Status LinkFiles(const std::string& database, const std::string& links) {
  KEEL_RETURN_IF_ERROR(CreateDirs(links));
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, Disk::Real().List(database));
  for (const std::string& name : names) KEEL_RETURN_IF_ERROR(Link(fs::path(database) / name, fs::path(links) / name));
  return absl::OkStatus();
}

absl::StatusOr<std::vector<ListedTable>> ListTables(const std::string& links) {
  KEEL_RETURN_IF_ERROR(CheckManifestExists(links));
  const absl::StatusOr<bool> is_whole = ManifestTail::IsWhole(links);
  if (!is_whole.ok() && !IsDeviceError(is_whole.status())) return is_whole.status();
  if (!is_whole.value_or(false)) return absl::DataLossError("the manifest is damaged");
  KEEL_ASSIGN_OR_RETURN(const auto db,
                        OpenLeniently(links, EncryptedEnv(), {rocksdb::kDefaultColumnFamilyName, kHistoryFamily}));
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  std::vector<ListedTable> tables;
  tables.reserve(files.size());
  for (const rocksdb::LiveFileMetaData& file : files)
    tables.push_back(
        {file.relative_filename, file.column_family_name, file.size, file.smallestkey, file.largestkey, file.level});
  return tables;
}

absl::StatusOr<TableSet> TableSet::Open(const std::vector<std::string>& paths, const std::string& scratch,
                                        rocksdb::Env* env) {
  KEEL_RETURN_IF_ERROR(CreateDirs(scratch));
  constexpr uint64_t kBeyondAll = uint64_t{1} << 55;
  std::string edit;
  AppendVarints({kLogNumberTag, 0, kNextFileTag, kBeyondAll, kLastSequenceTag, kBeyondAll}, &edit);
  for (const std::string& path : paths) {
    const fs::path name = fs::path(path).filename();
    uint64_t bytes = 0;
    KEEL_RETURN_IF_ERROR(FromRocks(env->GetFileSize(path, &bytes), path));
    KEEL_RETURN_IF_ERROR(Link(path, scratch / name));
    AppendTable(NumberInName(name.stem().string(), ""), bytes, &edit);
  }
  const std::string manifest = absl::StrCat(kManifestPrefix, "000001");
  KEEL_RETURN_IF_ERROR(ReplaceFile(Disk::Real(), scratch + "/" + manifest, ManifestOf(edit)));
  KEEL_RETURN_IF_ERROR(ReplaceFile(Disk::Real(), scratch + "/CURRENT", manifest + "\n"));
  TableSet set;
  KEEL_ASSIGN_OR_RETURN(set.db_, OpenLeniently(scratch, env, {rocksdb::kDefaultColumnFamilyName}));
  return set;
}

std::unique_ptr<EngineIterator> TableSet::NewIterator() const { return std::make_unique<TableSetIterator>(db_.get()); }

}  // namespace keel::storage
