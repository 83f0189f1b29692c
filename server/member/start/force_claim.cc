#include "server/member/start/force_claim.h"

#include "base/log.h"
#include "server/member/joining/join_file.h"
#include "storage/data_dir.h"

namespace keel::server {

bool ClaimForce(const Config& config) {
  JoinFile file(config.data_dir);
  if (!config.join.empty() || !storage::DataDir::HasIdentity(config.data_dir).value_or(false) || !file.Read().ok())
    return false;
  const bool forces = config.force_new_cluster;
  if (file.record().was_forced() == forces) {
    if (forces && !config.has_run) {
      KEEL_LOG_WARN(
          "--force-new-cluster counts for one start, also one that fails, and the last start had it too; to use it "
          "again, start once without it");
    }
    return false;
  }
  const auto locked = storage::DataDir::Open(config.data_dir);
  const auto note = [forces](joining::Record& record) { record.set_was_forced(forces); };
  return locked.ok() && file.Read().ok() && file.Update(note).ok() && forces;
}

}  // namespace keel::server
