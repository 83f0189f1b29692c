// The parts of an apply batch that copy another store's history with its revisions.

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "storage/state/apply_batch_impl.h"
#include "storage/state/record_place.h"

namespace keel::storage {
namespace {

// Returns why `kv` cannot follow `before`, the key's latest entry, or null if it can.
const char* ImportConflict(const KeyValueFields& kv, const IndexEntry* before, ImportedHistory history) {
  if (kv.key.empty()) return "it has no key";
  const bool deletes = kv.version == 0;
  if (deletes ? kv.create.value() != 0 || kv.lease.value() != 0 || !kv.value.empty()
              : kv.version < 0 || kv.create.value() < 1 || kv.create > kv.mod) {
    return "its version does not fit its other fields";
  }
  if (before == nullptr && history == ImportedHistory::kCompacted) return nullptr;
  if (before == nullptr || !before->is_live()) {
    return kv.version == 1 && kv.create == kv.mod ? nullptr : "it changes a key that does not exist";
  }
  if (deletes) return nullptr;
  if (kv.version == 1 || kv.create != before->create) return "it creates a key that exists";
  const bool skips = history == ImportedHistory::kComplete && kv.version - 1 != before->version;
  return skips ? "it skips a version of its key" : nullptr;
}

}  // namespace

absl::Status ApplyBatch::Impl::Import(int32_t sub, const KeyValueFields& kv, ImportedHistory history) {
  KEEL_CHECK(in_entry_ && changes_in_entry_ == 0);
  const Before before = LookUp(kv.key);
  const char* conflict = ImportConflict(kv, before.latest.has_value() ? &before.latest->entry : nullptr, history);
  if (!IsValidSub(sub) || kv.mod <= Revision(1) || kv.mod < point_.current || kv.mod <= point_.compact) {
    conflict = "it is out of order";
  }
  if (conflict != nullptr) {
    return absl::InvalidArgumentError(absl::StrCat("change ", kv.mod.value(), ".", sub, " is impossible: ", conflict));
  }
  Record record;
  record.tombstone = kv.version == 0;
  record.kv = ShareKeyValue(kv);
  Change(kv.key, before,
         {.mod = {.revision = kv.mod, .sub = sub}, .create = kv.create, .version = kv.version, .lease = kv.lease},
         std::move(record));
  imported_.push_back(std::exchange(entry_events_, nullptr));
  point_.current = kv.mod;
  return absl::OkStatus();
}

void ApplyBatch::Impl::SkipTo(Revision revision) {
  KEEL_CHECK(in_entry_ && changes_in_entry_ == 0);
  if (revision <= point_.current) return;
  point_.current = revision;
  const std::string stored = EncodeNumber(static_cast<uint64_t>(revision.value()));
  writes_->PutMeta(kAdvancedKey, stored);
  Hash('A', stored);
}

bool ApplyBatch::Impl::HasLeases() const {
  absl::ReaderMutexLock lock(&generation_->mu);
  const LeaseBook& committed = generation_->published.leases;
  size_t revoked = 0;
  for (const auto& [id, lease] : leases_) {
    if (lease.has_value()) return true;
    if (committed.Find(id) != nullptr) ++revoked;
  }
  return committed.size() > revoked;
}

void ApplyBatch::Impl::SetMigration(std::string record) {
  KEEL_CHECK(in_entry_);
  writes_->PutMeta(kMigrationKey, record);
  Hash('m', record);
  migration_ = std::move(record);
}

absl::Status ApplyBatch::Import(int32_t sub, const KeyValueFields& kv, ImportedHistory history) {
  return impl_->Import(sub, kv, history);
}
void ApplyBatch::SkipTo(Revision revision) { impl_->SkipTo(revision); }
bool ApplyBatch::HasLeases() const { return impl_->HasLeases(); }
void ApplyBatch::SetMigration(std::string record) { impl_->SetMigration(std::move(record)); }

}  // namespace keel::storage
