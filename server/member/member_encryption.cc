#include "server/member/member_encryption.h"

#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/member/member_archive.h"
#include "storage/encryption/data_file.h"
#include "storage/encryption/inventory.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

bool HasPlainArchive(const Config& config) { return IsArchiving(config) && config.archive_recipients.empty(); }

}  // namespace

absl::StatusOr<std::unique_ptr<storage::KeyScope>> UnlockDataDir(const Config& config, storage::Keyring keys) {
  KEEL_RETURN_IF_ERROR(storage::CheckKeys(config.data_dir, keys));
  // Even if no encrypted file is left, a forgotten flag must not make a repair fetch the data in plain.
  const auto identity = storage::DataDir::ReadIdentity(config.data_dir).value_or(std::nullopt);
  if (keys.empty() && identity.has_value() && identity->is_encrypted) {
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", config.data_dir,
                     " is encrypted, but the member was given no key; pass it with --encryption-key-file, or with "
                     "--encryption-old-key-file to switch encryption off (docs/encryption.md)"));
  }
  return std::make_unique<storage::KeyScope>(config.data_dir, std::move(keys));
}

absl::Status BeginReencryption(storage::DataDir& dir) {
  using Use = storage::InventoryFile::Use;
  const std::shared_ptr<const storage::Keyring> keys = storage::KeysFor(dir.path());
  if (keys == nullptr) return absl::OkStatus();
  if (keys->current.has_value()) KEEL_RETURN_IF_ERROR(dir.SetEncrypted(true));
  // A copy for the archive command is not synced, so one from before a power cut must never be used.
  std::error_code ignored;
  std::filesystem::remove_all(dir.path() + "/archive/outgoing", ignored);
  // The Reencryptor reports whatever is left outdated here.
  const storage::Inventory inventory = storage::TakeInventory(dir.path()).value_or(storage::Inventory());
  for (const storage::InventoryFile& file : inventory.files) {
    if (file.use == Use::kUnfinished) dir.disk().Remove(file.path).IgnoreError();
  }
  for (const storage::InventoryFile& file : inventory.files) {
    if (file.use != Use::kIndex && file.use != Use::kSpooled) continue;
    if (!file.key_id.ok() || *file.key_id == keys->current_id()) continue;
    const absl::Status rewritten = storage::RewriteFile(dir.disk(), file.path);
    if (rewritten.ok()) continue;
    KEEL_LOG_WARN("cannot rewrite a file for the current encryption settings", {{"error", rewritten}});
    if (file.use == Use::kIndex) dir.disk().Remove(file.path).IgnoreError();  // The history has all that it holds.
  }
  return absl::OkStatus();
}

void ReportEncryption(const Config& config, const storage::Keyring& keys, Metrics* metrics) {
  if (keys.current.has_value()) {
    KEEL_LOG_INFO("encryption at rest is on", {{"key-id", keys.current_id()}});
  } else if (!keys.empty()) {
    KEEL_LOG_WARN("encryption at rest is being switched off, because the member was given only an old key");
  }
  if (!config.encryption.file.empty() && storage::KeysFor(config.encryption.file) != nullptr) {
    KEEL_LOG_WARN("the encryption key is inside the data directory, so every copy of the data includes it; move it",
                  {{"path", config.encryption.file}});
  }
  const bool has_plain_archive = keys.current.has_value() && HasPlainArchive(config);
  if (has_plain_archive)
    KEEL_LOG_WARN("the member's data is encrypted, but its archive is not; set --archive-recipient");
  metrics->AddSeries({.name = "keel_encryption_plain_archive",
                      .help = "1 if this member encrypts its data directory, but writes a plain archive.",
                      .value = [has_plain_archive] { return has_plain_archive ? 1.0 : 0.0; }});
}

}  // namespace keel::server
