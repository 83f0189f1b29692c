#include "tools/keelctl/backup/etcd_export.h"

#include <stdlib.h>

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "client/src/snapshot_file.h"
#include "server/member/layer_list.h"
#include "server/member/restore/backup_input.h"
#include "server/store/apply/families.h"
#include "server/upkeep/archive/s3/address.h"
#include "storage/disk.h"
#include "storage/export/etcd_database.h"
#include "storage/snapshot/backup_file.h"
#include "storage/state/auth_book.h"
#include "storage/state/meta_codec.h"
#include "storage/state/rocks_engine.h"
#include "tools/keelctl/backup/snapshot_output.h"

namespace keel::ctl {
namespace {

constexpr size_t kExportPieceBytes = 256 << 10;

absl::Status UnpackKeelBackup(std::string_view backup, bool skip_hash_check, const std::string& dir) {
  KEEL_RETURN_IF_ERROR(storage::CheckUnpacked(backup));
  if (!backup.empty() && !storage::IsSnapshotStream(backup)) {
    return absl::InvalidArgumentError(
        "this is no backup in Keel's format; a file that etcdctl saved is in etcd's format already");
  }
  KEEL_ASSIGN_OR_RETURN(const std::string_view image, storage::BackupImage(backup, skip_hash_check));
  return storage::UnpackSnapshot(image, dir);
}

absl::Status WriteEtcdDatabase(const std::string& checkpoint, const Maintenance::SnapshotProgress& progress,
                               client::SnapshotFile* file) {
  KEEL_ASSIGN_OR_RETURN(const auto database,
                        storage::EtcdDatabase::Open(checkpoint, server::AllFamilies().private_prefixes()));
  for (bool more = true; more;) {
    KEEL_ASSIGN_OR_RETURN(more, database->MeasureStep());
  }
  Sha256 digest;
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const std::string piece, database->Next(kExportPieceBytes));
    if (piece.empty()) return file->Append(digest.Finish());
    digest.Update(piece);
    KEEL_RETURN_IF_ERROR(file->Append(piece));
    progress(file->bytes(), database->total_bytes() - file->bytes());
  }
}

absl::Status FindLeftOut(const std::string& checkpoint, LeftOutOfEtcd* left_out) {
  KEEL_ASSIGN_OR_RETURN(const auto state, storage::OpenRocksEngineForReading(checkpoint));
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> settings, state->GetMeta(storage::kAuthKey));
  // The export itself refuses damaged settings.
  if (storage::AuthBook book; settings.has_value() && book.Load(storage::kAuthKey, *settings) == true)
    left_out->tokens = book.settings().static_tokens().size();
  const std::unique_ptr<storage::EngineIterator> meta = state->MetaIterator();
  for (meta->Seek(storage::kNamespacePrefix); meta->Valid() && meta->key().starts_with(storage::kNamespacePrefix);
       meta->Next())
    left_out->namespaces.emplace_back(meta->key().substr(storage::kNamespacePrefix.size()));
  return meta->status("scan of meta");
}

}  // namespace

absl::StatusOr<uint64_t> ExportToEtcd(const EtcdExportOptions& options, const Maintenance::SnapshotProgress& progress,
                                      LeftOutOfEtcd* left_out) {
  std::error_code error;
  const bool is_same_object = server::archive::s3::IsUrl(options.file) && options.file == options.backup;
  if (is_same_object || std::filesystem::equivalent(options.backup, options.file, error)) {
    return absl::InvalidArgumentError(absl::StrCat(options.file, " is the backup itself; name another file"));
  }
  const std::string temporary = std::filesystem::temp_directory_path(error).string();
  if (error) return storage::ErrnoStatus(error.value(), "find the directory for temporary files (TMPDIR)");
  const server::BackupSource source{.path = options.backup, .identity_files = options.identity_files};
  KEEL_ASSIGN_OR_RETURN(const auto backup, server::OpenBackup(source, temporary));
  std::string scratch = absl::StrCat(temporary, "/keel-export-XXXXXX");
  if (mkdtemp(scratch.data()) == nullptr) {
    return storage::ErrnoStatus(errno, absl::StrCat("make a directory in ", temporary));
  }
  const absl::Cleanup remove_scratch = [&] { std::filesystem::remove_all(scratch, error); };
  const std::string checkpoint = absl::StrCat(scratch, "/unpacked");
  if (const absl::Status status = UnpackKeelBackup(backup->bytes(), options.skip_hash_check, checkpoint);
      !status.ok()) {
    return absl::Status(status.code(), absl::StrCat(server::BackupName(options.backup), ": ", status.message()));
  }
  KEEL_RETURN_IF_ERROR(FindLeftOut(checkpoint, left_out));
  uint64_t bytes = 0;
  const auto produce = [&](const std::string& path) {
    client::SnapshotFile file(path);
    KEEL_RETURN_IF_ERROR(file.Open());
    KEEL_RETURN_IF_ERROR(WriteEtcdDatabase(checkpoint, progress, &file));
    bytes = file.bytes();
    return file.Finish();
  };
  KEEL_RETURN_IF_ERROR(WriteSnapshot(options.file, options.recipients, produce));
  return bytes;
}

}  // namespace keel::ctl
