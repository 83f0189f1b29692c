#include "server/member/start/force_claim.h"

#include <unistd.h>
#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "proto/founding.pb.h"
#include "server/cluster/founding/record_file.h"
#include "server/member/joining/join_file.h"
#include "server/member/start/volume_note.h"
#include "storage/cache_folder.h"
#include "storage/data_files.h"
#include "storage/state/beginning.h"

namespace keel::server {
namespace {

constexpr char kUnreadSettingsMark[] = "settings.failed";

std::string AddressMarkOf(const Config& config) {
  const std::vector<Url>& urls = config.initial_advertise_peer_urls;
  const std::string address = !config.address.empty() ? config.address
                              : urls.empty()          ? "localhost:2380"
                                                      : urls.front().Target();
  return absl::StrCat(absl::Hex(Crc32c(address)), ".failed");
}

// Returns true if a start since the member's last one may have had the flag, and has not got at the directory.
bool HasStrayClaim(const Config& config, const joining::Record& record) {
  const absl::Time started_at = absl::FromUnixMicros(record.started_at());
  const absl::Time unread_at = storage::ModifiedAt(storage::CachePathOf(kUnreadSettingsMark));
  return storage::ModifiedAt(storage::CachePathOf(AddressMarkOf(config))) > started_at ||
         (!config.settings_file.empty() && unread_at > std::max(started_at, storage::ModifiedAt(config.settings_file)));
}

// Versions before 0.4 do not note the flag. It leaves a founding by this member alone, on data that was there before.
bool MayBeFromOlderVersion(const Config& config, const joining::Record& record) {
  founding::Record founded;
  return record.started_at() == 0 &&
         ReadRecordFile(storage::Disk::Real(), config.data_dir + "/" + storage::kFoundingName, &founded).ok() &&
         founded.charter().seats_size() == 1 && founded.origin() != storage::EmptyBeginning();
}

bool NoteForceInDirectory(const Config& config, JoinFile* file) {
  const auto locked = storage::DataDir::Open(config.data_dir);
  const auto note = [&config](joining::Record& record) { record.set_was_forced(config.force_new_cluster); };
  return locked.ok() && file->Read().ok() && file->Update(note).ok();
}

}  // namespace

bool ClaimForce(const Config& config) {
  if (!config.join.empty() || config.has_run || config.drill) return false;
  const bool forces = config.force_new_cluster;
  JoinFile file(config.data_dir);
  const bool has_record = storage::DataDir::HasIdentity(config.data_dir).value_or(false) && file.Read().ok();
  const joining::Record record = file.record();
  const bool was_forced = record.was_forced() || ReadVolumeNote(config).value_or(VolumeNote()).was_forced ||
                          (forces && (HasStrayClaim(config, record) || MayBeFromOlderVersion(config, record)));
  if (!forces) ::unlink(storage::CachePathOf(AddressMarkOf(config)).c_str());
  const std::string& owner = record.last_name().empty() ? record.name() : record.last_name();
  const bool is_in_use = (forces || was_forced) && storage::DataDir::IsInUse(config.data_dir);
  const bool is_stray = !has_record || is_in_use || (!owner.empty() && owner != config.name);
  if (forces && is_stray) storage::WriteCacheFile(AddressMarkOf(config), "").IgnoreError();
  if ((!forces && !was_forced) || is_in_use) return false;
  if (forces && was_forced) {
    KEEL_LOG_WARN(
        "--force-new-cluster counts for one start, also one that fails, and the last start had it too; to use it "
        "again, start once without it");
  }
  const bool is_noted = NoteForce(config);
  const bool is_recorded = has_record && record.was_forced() != forces && NoteForceInDirectory(config, &file);
  return forces && !was_forced && (is_noted || is_recorded);
}

void SpendForce(Config config) {
  if (!config.force_new_cluster) return;
  config.join.clear();  // It is refused beside the flag, and may be the very mistake.
  config.SetDefaultDataDir();
  if (ClaimForce(config))
    KEEL_LOG_WARN("this failed start has used --force-new-cluster up; to use it again, start once without it");
}

void NoteUnreadSettings() { storage::WriteCacheFile(kUnreadSettingsMark, "").IgnoreError(); }

}  // namespace keel::server
