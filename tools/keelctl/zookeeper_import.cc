#include "tools/keelctl/zookeeper_import.h"

#include <filesystem>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/model/commands.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/store/apply/command_family.h"
#include "storage/mapped_file.h"
#include "tools/keelctl/keel_calls.h"

namespace keel::ctl {

namespace zk = server::zookeeper;

namespace {

using FilesByZxid = std::map<int64_t, std::string>;

// Finds the files named KIND.ZXID, in the folder version-2 if there is one.
absl::StatusOr<FilesByZxid> ListZooKeeperFiles(std::filesystem::path dir, const std::string& kind) {
  std::error_code error;
  if (std::filesystem::is_directory(dir / "version-2", error)) dir /= "version-2";
  FilesByZxid files;
  for (std::filesystem::directory_iterator each(dir, error), end; !error && each != end; each.increment(error)) {
    const std::vector<std::string> parts = absl::StrSplit(each->path().filename().string(), '.');
    const bool is_known = parts.size() == 2 || (parts.size() == 3 && (parts[2] == "gz" || parts[2] == "snappy"));
    if (int64_t zxid = 0; is_known && parts[0] == kind && absl::SimpleHexAtoi(parts[1], &zxid))
      files[zxid] = each->path();
  }
  if (error) return absl::NotFoundError(absl::StrCat("cannot read ", dir.string(), ": ", error.message()));
  if (!files.empty()) return files;
  return absl::NotFoundError(absl::StrCat(
      dir.string(), " has no file ", kind, ".ZXID; ",
      kind == "log"
          ? "give ZooKeeper's dataLogDir as --log-dir, or --snapshot-only to do without the changes since the snapshot"
          : "give ZooKeeper's dataDir"));
}

absl::Status ReadSnapshotFile(const std::string& path, int64_t zxid, ZooKeeperImage* image) {
  constexpr size_t kUnpackedBytesMax = size_t{3} << 30;
  KEEL_ASSIGN_OR_RETURN(const auto file, storage::MappedFile::Open(path));
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> plain,
                        UnpackZooKeeperSnapshot(file->bytes(), kUnpackedBytesMax));
  *image = {};
  return image->ReadSnapshot(plain.has_value() ? *plain : file->bytes(), zxid);
}

absl::Status ReadImage(const FilesByZxid& snapshots, const FilesByZxid& logs, ZooKeeperImage* image,
                       std::vector<std::string>* warnings) {
  auto snapshot = snapshots.rbegin();
  for (; snapshot != snapshots.rend(); ++snapshot) {
    const absl::Status read = ReadSnapshotFile(snapshot->second, snapshot->first, image);
    if (read.ok()) break;
    warnings->push_back(absl::StrCat(snapshot->second, " is not used: ", read.message()));
  }
  if (snapshot == snapshots.rend()) return absl::DataLossError("no snapshot can be read");
  // A log is named after its first transaction.
  auto log = logs.upper_bound(snapshot->first);
  if (log != logs.begin()) --log;
  for (; log != logs.end(); ++log) {
    KEEL_ASSIGN_OR_RETURN(const auto file, storage::MappedFile::Open(log->second));
    const absl::Status replayed = image->ReplayLog(file->bytes());
    if (!replayed.ok()) return absl::DataLossError(absl::StrCat(log->second, ": ", replayed.message()));
  }
  if (image->zxid() < snapshots.rbegin()->first)
    return absl::DataLossError("the logs do not reach the newest snapshot");
  return image->Finish();
}

// Sends the steps of one import or drop.
class TreeReplacement {
 public:
  using Step = zk::Replace::Step;

  explicit TreeReplacement(Client* client) : client_(*client) {}

  // Drops the tree if `image` is null.
  absl::Status Run(Step first, const ZooKeeperImage* image) {
    KEEL_RETURN_IF_ERROR(Send(first).status());
    absl::Status status = Clear();
    if (status.ok()) status = image == nullptr ? Send(Step::kDrop).status() : Fill(*image);
    if (status.ok()) return status;
    return {status.code(),
            absl::StrCat(status.message(),
                         "; the tree may be closed to clients until an import with --overwrite, or a drop, succeeds")};
  }

 private:
  absl::Status Clear() {
    while (true) {
      KEEL_ASSIGN_OR_RETURN(const api::ImportResponse response, Send(Step::kClear));
      if (response.reply().empty()) return absl::OkStatus();
    }
  }

  // The sessions come last, because their time runs from then.
  absl::Status Fill(const ZooKeeperImage& image) {
    next_.zxid = image.zxid();
    for (const auto& [path, node] : image.nodes()) KEEL_RETURN_IF_ERROR(Add(node, &next_.nodes));
    for (const auto& [id, millis] : image.session_timeouts())
      KEEL_RETURN_IF_ERROR(Add(zk::Session{id, 0, millis, zk::HashPassword(ZooKeeperPasswordOf(id))}, &next_.sessions));
    return Send(Step::kOpen).status();
  }

  template <typename Record>
  absl::Status Add(const Record& record, std::vector<Record>* list) {
    constexpr size_t kStepBytes = 256 << 10;
    const size_t bytes = zk::Encode(record).size();
    if (bytes_ + bytes > kStepBytes) KEEL_RETURN_IF_ERROR(Send(Step::kAdd).status());
    list->push_back(record);
    bytes_ += bytes;
    return absl::OkStatus();
  }

  absl::StatusOr<api::ImportResponse> Send(Step step) {
    next_.step = step;
    bytes_ = 0;
    api::ImportRequest request;
    request.set_family(server::zookeeper::kFamily);
    request.set_request(zk::EncodeCommand(std::exchange(next_, {next_.run})));
    return CallImport(client_, request);
  }

  Client& client_;
  zk::Replace next_{.run = static_cast<int64_t>(Random::EntropySeed() | 1)};
  size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<ZooKeeperImage> ReadZooKeeperDirectory(const ZooKeeperSource& source,
                                                      std::vector<std::string>* warnings) {
  KEEL_ASSIGN_OR_RETURN(const FilesByZxid snapshots, ListZooKeeperFiles(source.data_dir, "snapshot"));
  FilesByZxid logs;
  if (!source.is_snapshot_only) {
    KEEL_ASSIGN_OR_RETURN(logs, ListZooKeeperFiles(source.log_dir.empty() ? source.data_dir : source.log_dir, "log"));
  }
  ZooKeeperImage image;
  if (const absl::Status read = ReadImage(snapshots, logs, &image, warnings); !read.ok()) {
    return absl::DataLossError(
        absl::StrCat(read.message(), "; nothing was imported; try the files of another server of the ensemble"));
  }
  warnings->insert(warnings->end(), image.warnings().begin(), image.warnings().end());
  return image;
}

absl::Status ImportZooKeeperTree(const ZooKeeperImage& image, bool overwrites, Client& client) {
  return TreeReplacement(&client).Run(overwrites ? zk::Replace::Step::kClose : zk::Replace::Step::kCloseUnused, &image);
}

absl::Status DropZooKeeperTree(Client& client) {
  return TreeReplacement(&client).Run(zk::Replace::Step::kClose, nullptr);
}

}  // namespace keel::ctl
