#include "server/upkeep/reencryptor.h"

#include <algorithm>
#include <utility>

#include "base/clock.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "storage/encryption/data_file.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

// A pass over the outdated files is followed by a pause that doubles within these bounds.
constexpr absl::Duration kSurveyPauseMin = absl::Milliseconds(50);
constexpr absl::Duration kSurveyPauseMax = absl::Seconds(30);

}  // namespace

Reencryptor::Reencryptor(const storage::Keyring* keys, storage::DataDir* data_dir, storage::StateStore* store,
                         Metrics* metrics)
    : keys_(*keys), data_dir_(*data_dir), store_(*store) {
  is_finished_ = keys_.empty() || Survey().value_or(false);
  metrics->AddSeries({.name = "keel_encryption_enabled",
                      .help = "1 if this member encrypts the files that it writes.",
                      .value = [this] { return keys_.current.has_value() ? 1.0 : 0.0; }});
  metrics->AddSeries({.name = "keel_encryption_rewriting",
                      .help = "1 until all files of this member are known to match its encryption settings.",
                      .value = [this] { return is_finished_ ? 0.0 : 1.0; }});
  metrics->AddSeries({.name = "keel_encryption_plain_bytes",
                      .help = "Bytes of files that are still plain although this member has an encryption key.",
                      .value = [this] { return static_cast<double>(plain_bytes_); }});
  metrics->AddSeries({.name = "keel_encryption_old_key_bytes",
                      .help = "Bytes of files that are still encrypted under an old key.",
                      .value = [this] { return static_cast<double>(old_key_bytes_); }});
  if (!is_finished_) job_.Start();
}

absl::Duration Reencryptor::Step() {
  if (outdated_.empty()) {
    const absl::StatusOr<bool> finished = Survey();
    Complain(finished.status());
    is_finished_ = finished.value_or(false);
    if (is_finished_) return Job::kUntilWoken;
    idle_pause_ = std::clamp(2 * idle_pause_, kSurveyPauseMin, kSurveyPauseMax);
    return idle_pause_;
  }
  const storage::InventoryFile file = std::move(outdated_.back());
  outdated_.pop_back();
  const absl::Time begin = Clock::Real().Now();
  const absl::Status rewritten = Rewrite(file);
  if (rewritten.ok()) (CountsAsPlain(file) ? plain_bytes_ : old_key_bytes_) -= file.bytes;
  if (!absl::IsNotFound(rewritten)) Complain(rewritten);
  return Clock::Real().Now() - begin;  // Requests have the disk to themselves for half of the time.
}

absl::StatusOr<bool> Reencryptor::Survey() {
  KEEL_ASSIGN_OR_RETURN(storage::Inventory inventory, storage::TakeInventory(data_dir_.path()));
  uint64_t plain = 0;
  uint64_t old = 0;
  for (storage::InventoryFile& file : inventory.files) {
    // A file with a damaged envelope is not plain, and no key opens it.
    if (file.key_id.ok() ? *file.key_id == keys_.current_id() : absl::IsDataLoss(file.key_id.status())) continue;
    (CountsAsPlain(file) ? plain : old) += file.bytes;
    outdated_.push_back(std::move(file));
  }
  plain_bytes_ = plain;
  old_key_bytes_ = old;
  if (!outdated_.empty()) return false;
  // The operator may now destroy the old key, so a power cut must not bring back a file that needs it.
  for (const std::string& dir : inventory.dirs) KEEL_RETURN_IF_ERROR(data_dir_.disk().SyncDir(dir));
  KEEL_RETURN_IF_ERROR(data_dir_.SetEncrypted(keys_.current.has_value()));
  KEEL_LOG_INFO(keys_.current.has_value() ? "all files are encrypted under the current key; no old key is needed"
                                          : "all files are plain; no encryption key is needed");
  return true;
}

absl::Status Reencryptor::Rewrite(const storage::InventoryFile& file) {
  if (file.use == storage::InventoryFile::Use::kDatabase) return store_.RewriteTable(file.path);
  if (file.use != storage::InventoryFile::Use::kSetAside) return absl::NotFoundError("the file's owner will remove it");
  return storage::RewriteFile(data_dir_.disk(), file.path, [this](size_t) {
    return job_.Sleep(absl::ZeroDuration()) ? absl::OkStatus() : errors::kStopped();
  });
}

bool Reencryptor::CountsAsPlain(const storage::InventoryFile& file) const {
  return file.key_id.ok() ? file.key_id->empty() : keys_.old.empty();
}

void Reencryptor::Complain(const absl::Status& status) {
  if (status.ok() || status == errors::kStopped() || Clock::Real().Now() < next_complaint_) return;
  next_complaint_ = Clock::Real().Now() + absl::Minutes(1);
  KEEL_LOG_WARN("cannot rewrite a file for the current encryption settings; trying again", {{"error", status}});
}

}  // namespace keel::server
