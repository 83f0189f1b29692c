#include "server/member/start/force_claim.h"

#include "base/log.h"
#include "server/member/joining/join_file.h"
#include "server/member/start/volume_note.h"
#include "storage/data_dir.h"

namespace keel::server {
namespace {

bool NoteForceInDirectory(const Config& config, JoinFile* file) {
  const auto locked = storage::DataDir::Open(config.data_dir);
  const auto note = [&config](joining::Record& record) { record.set_was_forced(config.force_new_cluster); };
  return locked.ok() && file->Read().ok() && file->Update(note).ok();
}

}  // namespace

bool ClaimForce(const Config& config) {
  if (!config.join.empty() || config.has_run) return false;
  const bool forces = config.force_new_cluster;
  JoinFile file(config.data_dir);
  const bool has_record = storage::DataDir::HasIdentity(config.data_dir).value_or(false) && file.Read().ok();
  const bool is_in_record = has_record && file.record().was_forced();
  const bool was_forced = is_in_record || ReadVolumeNote(config).value_or(VolumeNote()).was_forced;
  if ((!forces && !was_forced) || storage::DataDir::IsInUse(config.data_dir)) return false;
  if (forces && was_forced) {
    KEEL_LOG_WARN(
        "--force-new-cluster counts for one start, also one that fails, and the last start had it too; to use it "
        "again, start once without it");
  }
  const bool is_noted = NoteForce(config);
  const bool is_recorded = has_record && is_in_record != forces && NoteForceInDirectory(config, &file);
  return forces && !was_forced && (is_noted || is_recorded);
}

void SpendForce(Config config) {
  if (!config.force_new_cluster || config.drill) return;
  config.join.clear();  // It is refused beside the flag, and may be the very mistake.
  if (config.data_dir.empty()) config.data_dir = config.name + ".keel";
  if (ClaimForce(config))
    KEEL_LOG_WARN("this failed start has used --force-new-cluster up; to use it again, start once without it");
}

}  // namespace keel::server
