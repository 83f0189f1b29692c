#include "tools/keelctl/migrate/migrate_copier.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "storage/import/etcd_contents.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/pair_cursor.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

constexpr char kMigrateAnew[] = "restart Keel's members with empty data directories, and migrate again";

absl::Status CompactedPastCopy(int64_t compact_revision, int64_t copied) {
  return absl::DataLossError(absl::StrCat("etcd has compacted its history to revision ", compact_revision,
                                          ", past the copy's revision ", copied, "; ", kMigrateAnew));
}

auto ComparedFields(const KeyValue& kv) {
  return std::tie(kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease);
}

}  // namespace

absl::Status MigrationCopier::Load() {
  KEEL_ASSIGN_OR_RETURN(const MigrationSource::Snapshot snapshot, etcd_.Download(ends_.terminal));
  KEEL_ASSIGN_OR_RETURN(const storage::Revision compacted, storage::ReadEtcdCompactRevision(snapshot.image));
  const int64_t compact = std::max<int64_t>(compacted.value(), 0);
  const int64_t loaded = keel_.state().last_revision();
  // A later compaction may have removed the deletions of keys that an interrupted load has copied.
  if (loaded != 0 && compact >= loaded && compact != keel_.state().snapshot_compact_revision()) {
    return CompactedPastCopy(compact, loaded);
  }
  // The users go first, so that the keys are never less protected than in etcd.
  KEEL_RETURN_IF_ERROR(SendAccounts(snapshot.image));
  int64_t total = 0;
  KEEL_RETURN_IF_ERROR(snapshot.image.ForEach("key", [&](std::string_view, std::string_view, uint64_t) {
    ++total;
    return absl::OkStatus();
  }));
  keel_.set_snapshot_compact_revision(compact);
  ProgressBar bar(ends_.terminal, "loading");
  int64_t done = 0;
  absl::Status added;  // This is kept apart, so that an error of Keel's is not reported as damage in the snapshot.
  const auto add = [&](storage::ChangeId change, const storage::KeyValueFields& kv) {
    ++done;
    if (done % 1024 == 0 || done == total) bar.Show(done, total, absl::StrCat(done, " of ", total, " changes"));
    return added = keel_.Add(change.sub, kv);
  };
  const absl::Status read = storage::ForEachEtcdChange(snapshot.image, add);
  KEEL_RETURN_IF_ERROR(added);
  KEEL_RETURN_IF_ERROR(read);
  return keel_.Flush();
}

absl::Status MigrationCopier::CopyChanges() {
  constexpr int kResponsesMax = 4096;  // The caller gets its turn however fast etcd changes.
  KEEL_RETURN_IF_ERROR(ends_.retry.Check());
  if (watcher_ == nullptr) watcher_ = etcd_.client().Watch("", {.prefix = true, .start_revision = revision() + 1});
  for (int i = 0; i < kResponsesMax; ++i) {
    const absl::StatusOr<WatchResponse> response = watcher_->Next(absl::Now() + absl::Milliseconds(i == 0 ? 100 : 0));
    if (absl::IsDeadlineExceeded(response.status())) break;
    if (absl::IsOutOfRange(response.status())) return CompactedPastCopy(watcher_->compact_revision(), revision());
    if (!response.ok()) return {response.status().code(), absl::StrCat("etcd's watch: ", response.status().message())};
    // A response holds whole revisions, each with its changes in order.
    int64_t previous = 0;
    int32_t sub = 0;
    for (const Event& event : response->events) {
      const KeyValue& kv = event.kv;
      sub = std::exchange(previous, kv.mod_revision) == kv.mod_revision ? sub + 1 : 0;
      KEEL_RETURN_IF_ERROR(keel_.Add(sub, {.key = kv.key,
                                           .create = storage::Revision(kv.create_revision),
                                           .mod = storage::Revision(kv.mod_revision),
                                           .version = kv.version,
                                           .value = kv.value,
                                           .lease = storage::LeaseId(kv.lease)}));
    }
  }
  return keel_.Flush();
}

absl::StatusOr<int64_t> MigrationCopier::CatchUp() {
  KEEL_ASSIGN_OR_RETURN(const ResponseHeader head, etcd_.Head());
  if (head.revision < revision()) {
    return absl::DataLossError(absl::StrCat("etcd is at revision ", head.revision, ", behind the copy's revision ",
                                            revision(), ", as after a restore; ", kMigrateAnew));
  }
  ProgressBar bar(ends_.terminal, "catching up");
  const int64_t first = revision();
  absl::Time advanced = Clock::Real().Now();
  while (revision() < head.revision) {
    const int64_t before = revision();
    KEEL_RETURN_IF_ERROR(CopyChanges());
    if (revision() > before) advanced = Clock::Real().Now();
    if (Clock::Real().Now() - advanced > ends_.retry.patience()) {
      return absl::UnavailableError(absl::StrCat("etcd does not send the changes after revision ", revision()));
    }
    bar.Show(revision() - first, head.revision - first, absl::StrCat("revision ", revision()));
  }
  return revision();
}

absl::Status MigrationCopier::CopyCompaction() {
  KEEL_ASSIGN_OR_RETURN(const int64_t compact, etcd_.CompactRevision(keel_.status().compact_revision()));
  return CompactTo(compact);
}

absl::Status MigrationCopier::CompactTo(int64_t compact) {
  if (compact <= keel_.status().compact_revision() || compact > revision()) return absl::OkStatus();
  api::MigrationStepRequest step;
  step.set_compact_revision(compact);
  return keel_.Send(std::move(step));
}

absl::Status MigrationCopier::CopyAccounts(bool is_final) {
  constexpr int kSnapshotsMax = 3;
  for (int snapshots = 0;; ++snapshots) {
    KEEL_ASSIGN_OR_RETURN(const std::optional<AuthStatusResponse> auth, etcd_.AuthStatus());
    const api::MigrationState& copied = keel_.state();
    if (auth.has_value()) {
      if (auth->auth_revision == copied.auth_revision() && auth->enabled == copied.auth_enabled()) break;
    } else {
      if (!is_final || snapshots > 0) break;
      KEEL_ASSIGN_OR_RETURN(const bool has_accounts, etcd_.HasAccounts());
      if (!has_accounts && copied.auth_revision() <= 1) break;
    }
    if (snapshots == kSnapshotsMax) return absl::FailedPreconditionError("etcd's users or roles keep changing");
    KEEL_ASSIGN_OR_RETURN(const MigrationSource::Snapshot snapshot, etcd_.Download(ends_.terminal));
    KEEL_RETURN_IF_ERROR(SendAccounts(snapshot.image));
    if (!is_final) break;
  }
  return absl::OkStatus();
}

absl::Status MigrationCopier::SendAccounts(const storage::BboltImage& image) {
  KEEL_ASSIGN_OR_RETURN(const storage::EtcdAccounts accounts, storage::ReadEtcdAccounts(image));
  api::MigrationStepRequest step;
  api::MigrationStepRequest::Accounts& sent = *step.mutable_accounts();
  sent.mutable_users()->Add(accounts.users.begin(), accounts.users.end());
  sent.mutable_roles()->Add(accounts.roles.begin(), accounts.roles.end());
  sent.set_enabled(accounts.enabled);
  sent.set_revision(accounts.revision);
  return keel_.Send(std::move(step));
}

absl::StatusOr<std::string> MigrationCopier::Verify() {
  constexpr int kAttempts = 5;
  for (int attempt = 1;; ++attempt) {
    KEEL_ASSIGN_OR_RETURN(const int64_t reached, CatchUp());
    absl::StatusOr<std::string> verdict = CompareAt(reached);
    // The revision is out of range if etcd has compacted it meanwhile, or if a member that lags has answered.
    if (!absl::IsOutOfRange(verdict.status()) || attempt == kAttempts) return verdict;
  }
}

absl::StatusOr<std::string> MigrationCopier::CompareAt(int64_t at) {
  const auto hash = [&](const char* name, Client& cluster) {
    return ends_.retry(name, [&] { return cluster.maintenance().HashKv("", at, {.timeout = absl::Minutes(10)}); });
  };
  KEEL_RETURN_IF_ERROR(CopyCompaction());
  const absl::StatusOr<HashKvResponse> theirs = hash("etcd", etcd_.client());
  if (absl::IsOutOfRange(theirs.status())) return CompareKeysAt(at);  // etcd 3.4 does not hash its compact revision.
  KEEL_RETURN_IF_ERROR(theirs.status());
  KEEL_RETURN_IF_ERROR(CompactTo(theirs->compact_revision));
  KEEL_ASSIGN_OR_RETURN(const HashKvResponse ours, hash("Keel", keel_.client()));
  if (ours.hash == theirs->hash) return absl::StrCat("hashes match at revision ", at, ": ", ours.hash);
  // etcd's hash also covers records that no client can read, such as the one that a restore with --bump-revision adds.
  return CompareKeysAt(at);
}

absl::StatusOr<std::string> MigrationCopier::CompareKeysAt(int64_t at) {
  const RangeOptions all{.prefix = true, .revision = at, .serializable = true};
  PairCursor theirs(etcd_.client(), "", all);
  PairCursor ours(keel_.client(), "", all);
  ProgressBar bar(ends_.terminal, "comparing");
  int64_t keys = 0;
  KEEL_RETURN_IF_ERROR(JoinByKey(theirs, ours, [&](const std::string& key, const KeyValue* a, const KeyValue* b) {
    if (a == nullptr || b == nullptr || ComparedFields(*a) != ComparedFields(*b)) {
      return absl::DataLossError(
          absl::StrCat("the key ", Shown(key), " differs between etcd and Keel at revision ", at, "; ", kMigrateAnew));
    }
    ++keys;
    bar.Show(keys, keel_.status().keys(), absl::StrCat(keys, " keys"));
    return ends_.retry.Check();
  }));
  return absl::StrCat("all ", keys, " keys match at revision ", at, "; the hashes did not confirm the history");
}

}  // namespace keel::ctl
