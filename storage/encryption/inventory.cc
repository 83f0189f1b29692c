#include "storage/encryption/inventory.h"

#include <filesystem>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/data_dir.h"
#include "storage/encryption/data_file.h"
#include "storage/filler.h"

namespace keel::storage {
namespace {

using Use = InventoryFile::Use;

// Returns nullopt for a file that holds no data or is not Keel's. `dir_use` is set if the directory decides the use.
std::optional<Use> UseOfFile(const std::string& name, std::optional<Use> dir_use) {
  if (!HoldsUserData(name)) return std::nullopt;
  if (name.starts_with(kRewritePrefix) || name == "index.tmp" || name.ends_with(".partial")) return Use::kUnfinished;
  if (dir_use.has_value()) return dir_use;
  if (name.starts_with(kSetAsidePrefix)) return Use::kSetAside;
  if (name.starts_with("spare-")) return Use::kPassing;
  if (name.ends_with(".log")) return Use::kSegment;
  if (name.ends_with(".sst") || name.starts_with("MANIFEST-")) return Use::kDatabase;
  if (name == "index") return Use::kIndex;
  if (name.ends_with(".piece") || name.ends_with(".base") || name == "PROGRESS") return Use::kSpooled;
  return std::nullopt;
}

void AddFile(const std::string& path, Use use, Inventory* inventory) {
  const absl::StatusOr<std::unique_ptr<DiskFile>> file = Disk::Real().Open(path);
  if (absl::IsNotFound(file.status())) return;
  const absl::StatusOr<std::string> head = file.ok() ? ReadHead(**file) : file.status();
  if (head.ok() && (head->empty() || IsAllFiller(*head))) return;
  std::error_code error;
  const uint64_t bytes = std::filesystem::file_size(path, error);
  inventory->files.push_back({.path = path,
                              .use = use,
                              .bytes = error ? 1 : bytes,
                              .key_id = head.ok() ? KeyIdOf(path, *head) : head.status()});
}

absl::Status AddDir(const std::string& dir, std::optional<Use> dir_use, Inventory* inventory) {
  const absl::StatusOr<std::vector<std::string>> names = Disk::Real().List(dir);
  if (absl::IsNotFound(names.status())) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(names.status());
  inventory->dirs.push_back(dir);
  absl::Status status;
  for (const std::string& name : *names) {
    const std::string path = absl::StrCat(dir, "/", name);
    std::error_code ignored;
    if (!std::filesystem::is_directory(path, ignored)) {
      if (const std::optional<Use> use = UseOfFile(name, dir_use)) AddFile(path, *use, inventory);
    } else if (dir_use.has_value() || name.starts_with("gen-")) {
      status.Update(AddDir(path, dir_use, inventory));
    } else if (name == "outgoing") {
      status.Update(AddDir(path, Use::kUnfinished, inventory));
    } else if (name == "incoming" || name.starts_with(kSetAsidePrefix) || name.starts_with(kFormerDataPrefix)) {
      status.Update(AddDir(path, name == "incoming" ? Use::kPassing : Use::kSetAside, inventory));
    }
  }
  return status;
}

// Goes on after an error, and returns the first one.
absl::Status AddDataDir(const std::string& data_dir, Inventory* inventory) {
  absl::Status status;
  const std::vector<std::string> names = Disk::Real().List(data_dir).value_or(std::vector<std::string>());
  for (const char* part : {"/log", "/state", "/archive"}) {
    status.Update(AddDir(data_dir + part, std::nullopt, inventory));
    for (const std::string& name : names) {
      if (name.starts_with(kFormerDataPrefix))
        status.Update(AddDir(absl::StrCat(data_dir, "/", name, part), Use::kSetAside, inventory));
    }
  }
  return status;
}

}  // namespace

absl::StatusOr<Inventory> TakeInventory(const std::string& data_dir) {
  Inventory inventory;
  KEEL_RETURN_IF_ERROR(AddDataDir(data_dir, &inventory));
  return inventory;
}

absl::Status CheckKeys(const std::string& data_dir, const Keyring& keys) {
  Inventory inventory;
  AddDataDir(data_dir, &inventory).IgnoreError();  // The start reports a directory that it needs and cannot list.
  for (const InventoryFile& file : inventory.files) {
    if (file.use == Use::kSetAside || file.use == Use::kUnfinished || file.use == Use::kPassing) continue;
    if (absl::IsFailedPrecondition(file.key_id.status())) return file.key_id.status();
    const std::string id = file.key_id.value_or("");
    if (!id.empty() && keys.Find(id) == nullptr) return MissingKeyError(file.path, id, keys);
  }
  return absl::OkStatus();
}

}  // namespace keel::storage
