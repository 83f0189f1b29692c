#include "server/member/restore/lossy_state.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "server/member/layer_list.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/families.h"
#include "server/store/apply/overlay.h"
#include "storage/state/apply_batch.h"
#include "storage/state/auth_book.h"

namespace keel::server {
namespace {

// A root that has to be made has no password, so only `keelctl auth reset-root` opens the cluster.
void MendAuth(bool was_enabled, storage::AuthBook* book, Restored* restored) {
  auth::Settings settings = book->settings();
  // A token from before a user's last change of password is invalid.
  for (const std::string& name : book->UserNames())
    settings.set_revision(std::max(settings.revision(), book->FindUser(name)->password_revision() + 1));
  settings.set_enabled(settings.enabled() || was_enabled);
  if (settings.enabled()) {
    const authpb::User* const stored = book->FindUser(storage::kRootName);
    restored->lacks_root_password = stored == nullptr;
    authpb::User root = stored != nullptr ? *stored : authpb::User();
    root.set_name(storage::kRootName);
    if (!storage::HasRole(root, storage::kRootName)) root.add_roles(storage::kRootName);
    std::sort(root.mutable_roles()->begin(), root.mutable_roles()->end());
    book->PutUser(std::move(root));
  }
  restored->has_users_without_auth = !settings.enabled() && !book->empty();
  if (!book->empty()) book->SetSettings(std::move(settings));
}

absl::StatusOr<int64_t> MendLayers(storage::ApplyBatch* batch) {
  Overlay keys(batch);
  for (const CommandFamily* const family : AllFamilies().all()) family->mend(keys);
  KEEL_RETURN_IF_ERROR(keys.status());
  for (const auto& [key, stored] : keys.changes()) {
    if (stored.has_value()) {
      etcdserverpb::PutRequest request;
      request.set_key(key);
      request.set_value(stored->value);
      KEEL_RETURN_IF_ERROR(batch->Put(request, nullptr));
    } else {
      etcdserverpb::DeleteRangeRequest request;
      request.set_key(key);
      KEEL_RETURN_IF_ERROR(batch->DeleteRange(request, nullptr));
    }
  }
  return std::ssize(keys.changes());
}

// A lease that is granted and revoked leaves nothing behind but its id in the running hash.
absl::Status MixIntoHash(uint64_t number, storage::ApplyBatch* batch) {
  const storage::LeaseId id(static_cast<int64_t>(number >> 1U | 1U));
  KEEL_RETURN_IF_ERROR(batch->LeaseGrant(id, 1));
  return batch->LeaseRevoke(id);
}

}  // namespace

absl::Status MendLossyState(const storage::SalvageLoss& loss, storage::StateStore* store, Restored* restored) {
  // The batch needs a position, which only a bootstrapped state has. The restore founds it anew afterwards.
  if (!store->bootstrapped()) KEEL_RETURN_IF_ERROR(store->Bootstrap({.cluster_id = 1, .members = {{.id = 1}}}));
  storage::ApplyBatch batch = store->BeginBatch();
  batch.BeginEntry({.index = store->applied().index + 1, .term = store->applied().term});
  KEEL_RETURN_IF_ERROR(MixIntoHash(loss.content_hash, &batch));
  if (loss.may_lack_meta()) {
    KEEL_RETURN_IF_ERROR(batch.EditAuth([&](storage::AuthBook* book) {
      MendAuth(loss.has_suspended_auth, book, restored);
      return absl::OkStatus();
    }));
  }
  KEEL_ASSIGN_OR_RETURN(restored->mended_keys, MendLayers(&batch));
  batch.EndEntry();
  return batch.Commit().status();
}

}  // namespace keel::server
