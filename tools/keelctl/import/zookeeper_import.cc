#include "tools/keelctl/import/zookeeper_import.h"

#include <filesystem>
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/random.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "keel/maintenance.h"
#include "keel/namespaces.h"
#include "server/layers/zookeeper/model/commands.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/model/tree.h"
#include "server/store/apply/command_family.h"
#include "storage/mapped_file.h"
#include "tools/keelctl/import/zookeeper_config.h"
#include "tools/keelctl/keel_calls.h"

namespace keel::ctl {

namespace zk = server::zookeeper;

namespace {

using FilesByZxid = std::map<int64_t, std::string>;

constexpr size_t kTreeStepBytes = 256 << 10;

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
  return files;
}

absl::Status NoZooKeeperFileError(const std::string& dir, const std::string& kind) {
  return absl::NotFoundError(absl::StrCat(
      dir, " has no file ", kind, ".ZXID; ",
      kind == "log"
          ? "give ZooKeeper's dataLogDir as --log-dir, or --snapshot-only to do without the changes since the snapshot"
          : "give ZooKeeper's dataDir"));
}

// Orders sets of logs by how far they reach.
std::pair<int64_t, uintmax_t> ReachOf(const FilesByZxid& logs) {
  if (logs.empty()) return {};
  std::error_code ignored;
  return {logs.rbegin()->first, std::filesystem::file_size(logs.rbegin()->second, ignored)};
}

// It sees only the processes that this user may inspect.
bool IsOpenInSomeProcess(const std::string& file) {
  std::error_code error;
  const std::filesystem::path wanted = std::filesystem::canonical(file, error);
  if (error) return false;
  using Listing = std::filesystem::directory_iterator;
  for (Listing process("/proc", error); process != Listing(); process.increment(error)) {
    for (Listing fd(process->path() / "fd", error); fd != Listing(); fd.increment(error)) {
      if (std::filesystem::read_symlink(fd->path(), error) == wanted) return true;
    }
  }
  return false;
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
  if (snapshots.empty()) {
    image->BeginEmpty();
  } else if (snapshot == snapshots.rend()) {
    return absl::DataLossError("no snapshot can be read");
  }
  // A log is named after its first transaction.
  auto log = logs.upper_bound(image->zxid());
  if (log != logs.begin()) --log;
  for (; log != logs.end(); ++log) {
    KEEL_ASSIGN_OR_RETURN(const auto file, storage::MappedFile::Open(log->second));
    const absl::Status replayed = image->ReplayLog(file->bytes());
    if (!replayed.ok()) return absl::DataLossError(absl::StrCat(log->second, ": ", replayed.message()));
  }
  if (!snapshots.empty() && image->zxid() < snapshots.rbegin()->first)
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
    const size_t bytes = zk::Encode(record).size();
    if (bytes_ + bytes > kTreeStepBytes) KEEL_RETURN_IF_ERROR(Send(Step::kAdd).status());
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

// Sends a step as large as the import's largest. It belongs to no run, so a member that takes it refuses it at apply.
absl::Status ProbeLargestStep(const ZooKeeperImage& image, Client& client) {
  constexpr size_t kSessionBytes = 64, kAdvisedMarginBytes = 16 << 10;
  size_t total = kSessionBytes * image.session_timeouts().size();
  std::pair<size_t, std::string> largest;
  for (const auto& [path, node] : image.nodes()) {
    const size_t bytes = zk::Encode(node).size();
    total += bytes;
    if (bytes > largest.first) largest = {bytes, path};
  }
  const size_t bytes = std::max(largest.first, std::min(total, kTreeStepBytes));
  api::ImportRequest request;
  request.set_family(zk::kFamily);
  request.set_request(
      zk::EncodeCommand(zk::Replace{.step = zk::Replace::Step::kAdd, .nodes = {{.data = std::string(bytes, ' ')}}}));
  absl::Status answer = CallImport(client, request).status();
  if (absl::StrContains(answer.message(), "has taken over")) return absl::OkStatus();
  if (!absl::StrContains(answer.message(), "too large") && !absl::StrContains(answer.message(), "larger than"))
    return answer;
  return absl::FailedPreconditionError(
      absl::StrCat("the import needs requests of ", bytes, " bytes, and its largest node, ", largest.second, ", has ",
                   largest.first, "; restart the members with --max-request-bytes=", bytes + kAdvisedMarginBytes));
}

struct TreeSize {
  int64_t keys = 0;
  int64_t bytes = 0;
};

// Measures the keys below `prefix` that the import will write.
TreeSize SizeBelow(const std::string& prefix, const ZooKeeperImage& image) {
  TreeSize size;
  const auto add = [&](const std::string& key, const std::string& value) {
    if (key.starts_with(prefix)) size = {size.keys + 1, size.bytes + std::ssize(key) + std::ssize(value)};
  };
  add(zk::kHeadKey, zk::Encode(zk::Head(), zk::News()));
  for (const auto& [path, node] : image.nodes()) zk::ForEachKeyOf(node, add);
  for (const auto& [id, millis] : image.session_timeouts()) {
    add(zk::SessionKey(id), zk::Encode(zk::Session{.password_hash = zk::HashPassword("")}));
    add(zk::LeaseKey(id), "");
  }
  return size;
}

absl::Status CheckNamespacesTakeTree(const ZooKeeperImage& image, Client& client) {
  KEEL_ASSIGN_OR_RETURN(const NamespacesResponse listed, client.namespaces().List());
  for (const NamespaceStatus& space : listed.namespaces) {
    const bool is_within = space.prefix.starts_with(zk::kTreePrefix);
    if (!is_within && !std::string_view(zk::kTreePrefix).starts_with(space.prefix)) continue;
    const TreeSize size = SizeBelow(space.prefix, image);
    for (const auto& [unit, use, added] :
         {std::tuple("bytes", space.bytes, size.bytes), std::tuple("keys", space.keys, size.keys)}) {
      const int64_t needed = added + (is_within ? 0 : use.used);
      if (use.limit == 0 || needed <= use.limit) continue;
      return absl::FailedPreconditionError(absl::StrCat("the namespace ", space.prefix, " needs room for ", needed, " ",
                                                        unit, "; raise its limit with `keelctl namespace set ",
                                                        space.prefix, " --max-", unit, "=N`"));
    }
  }
  return absl::OkStatus();
}

// The former tree stays as history, and each of its keys gets a tombstone.
absl::Status CheckStoreTakesTree(const ZooKeeperImage& image, Client& client) {
  constexpr int64_t kBytesPerRecord = 64, kBytesPerTombstone = 160;
  KEEL_ASSIGN_OR_RETURN(const RangeResponse former,
                        client.kv().Get(zk::kTreePrefix, {.prefix = true, .count_only = true}));
  const TreeSize size = SizeBelow("", image);
  const int64_t needed = size.bytes + kBytesPerRecord * size.keys + kBytesPerTombstone * former.count;
  absl::Status asked = absl::UnavailableError("no member has said how much space it has");
  for (const std::string& endpoint : client.endpoints()) {
    const absl::StatusOr<StatusResponse> member = client.maintenance().Status(endpoint);
    if (!member.ok()) continue;
    asked = absl::OkStatus();
    if (const int64_t free = member->db_size_quota - member->db_size_in_use;
        member->db_size_quota > 0 && needed > free) {
      return absl::FailedPreconditionError(absl::StrCat("the tree needs about ", needed, " bytes, but ", endpoint,
                                                        " has room for ", free,
                                                        "; raise --quota-backend-bytes, or free space"));
    }
  }
  return asked;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ReadZooKeeperConfig(const std::string& file, ZooKeeperSource* source,
                                                             std::vector<std::string>* warnings) {
  KEEL_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(file));
  ZooKeeperSettings settings;
  for (const char* name : {"environment", "zookeeper-env.sh", "java.env"}) {
    const absl::StatusOr<std::string> options = ReadSmallFile(std::filesystem::path(file).replace_filename(name));
    if (absl::IsNotFound(options.status())) continue;
    KEEL_RETURN_IF_ERROR(options.status());
    ParseJavaOptions(*options, &settings, warnings);
  }
  ParseZooCfg(text, &settings, warnings);
  if (settings.contains("dynamicConfigFile"))
    ParseZooCfg(ReadSmallFile(settings["dynamicConfigFile"]).value_or(""), &settings, warnings);
  // A dataDir that is given is a copy, to which the server's logs may not belong.
  if (source->data_dir.empty()) {
    source->data_dir = settings["dataDir"];
    if (source->log_dir.empty()) source->log_dir = settings["dataLogDir"];
  }
  if (source->data_dir.empty()) return absl::InvalidArgumentError(file + " names no dataDir; give ZooKeeper's zoo.cfg");
  return KeeldFlagsFor(settings, warnings);
}

absl::Status CheckZooKeeperImport(const ZooKeeperImage& image, bool overwrites, Client& client) {
  KEEL_ASSIGN_OR_RETURN(const RangeResponse nodes,
                        client.kv().Get(zk::kNodePrefix, {.prefix = true, .count_only = true}));
  if (!overwrites && nodes.count > std::ssize(zk::kBuiltInPaths)) return zk::TreeInUseError();
  KEEL_RETURN_IF_ERROR(CheckNamespacesTakeTree(image, client));
  KEEL_RETURN_IF_ERROR(CheckStoreTakesTree(image, client));
  return ProbeLargestStep(image, client);
}

absl::StatusOr<ZooKeeperImage> ReadZooKeeperDirectory(const ZooKeeperSource& source,
                                                      std::vector<std::string>* warnings) {
  KEEL_ASSIGN_OR_RETURN(const FilesByZxid snapshots, ListZooKeeperFiles(source.data_dir, "snapshot"));
  const std::string& log_dir = source.log_dir.empty() ? source.data_dir : source.log_dir;
  FilesByZxid logs;
  if (!source.is_snapshot_only) {
    KEEL_ASSIGN_OR_RETURN(logs, ListZooKeeperFiles(log_dir, "log"));
  }
  if (logs.empty() && snapshots.empty()) return NoZooKeeperFileError(source.data_dir, "snapshot");
  if (logs.empty() && !source.is_snapshot_only) return NoZooKeeperFileError(log_dir, "log");
  if (!logs.empty()) {
    KEEL_ASSIGN_OR_RETURN(const FilesByZxid beside, ListZooKeeperFiles(source.data_dir, "log"));
    if (ReachOf(beside) > ReachOf(logs)) {
      return absl::FailedPreconditionError(
          absl::StrCat(source.data_dir, " has later logs than ", log_dir,
                       "; nothing was imported; name only the folders that ZooKeeper used last"));
    }
    if (IsOpenInSomeProcess(logs.rbegin()->second))
      warnings->push_back(
          "ZooKeeper seems to run, and what it writes from now on will be missing; stop it before the final import");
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
