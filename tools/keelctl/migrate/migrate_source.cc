#include "tools/keelctl/migrate/migrate_source.h"

#include <algorithm>
#include <stop_token>
#include <utility>

#include "absl/synchronization/blocking_counter.h"
#include "absl/time/clock.h"
#include "base/human_size.h"
#include "base/status_macros.h"
#include "tools/keelctl/backup/scratch_file.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

// The key for reads whose result does not matter.
constexpr char kMigrationProbeKey[] = "keel-migrate";

}  // namespace

absl::Status CallInGroups(size_t count, const std::function<void(size_t, const Taken&)>& start) {
  constexpr size_t kGroupCalls = 256;
  for (size_t first = 0; first < count; first += kGroupCalls) {
    std::vector<absl::Status> outcomes(std::min(kGroupCalls, count - first));
    absl::BlockingCounter pending(static_cast<int>(outcomes.size()));
    for (size_t i = 0; i < outcomes.size(); ++i) {
      start(first + i, [&, i](const absl::Status& status) {
        outcomes[i] = status;
        pending.DecrementCount();
      });
    }
    pending.Wait();
    for (const absl::Status& outcome : outcomes) KEEL_RETURN_IF_ERROR(outcome);
  }
  return absl::OkStatus();
}

absl::StatusOr<ResponseHeader> MigrationSource::Head() {
  KEEL_ASSIGN_OR_RETURN(const RangeResponse read, retry_("etcd", [&] { return etcd_.kv().Get(kMigrationProbeKey); }));
  return read.header;
}

absl::StatusOr<int64_t> MigrationSource::CompactRevision(int64_t known) {
  return retry_("etcd", [&]() -> absl::StatusOr<int64_t> {
    const int64_t oldest = std::max<int64_t>(known, 1);
    absl::Status read = etcd_.kv().Get(kMigrationProbeKey, {.revision = oldest}).status();
    if (read.ok()) return known;
    if (!absl::IsOutOfRange(read)) return read;
    // A refused watch is the only cheap answer that names the compact revision.
    const auto watcher = etcd_.Watch(kMigrationProbeKey, {.start_revision = oldest});
    KEEL_ASSIGN_OR_RETURN(const WatchResponse refusal, watcher->Next(absl::Now() + absl::Seconds(5)));
    return std::max(known, refusal.compact_revision);
  });
}

absl::StatusOr<std::optional<AuthStatusResponse>> MigrationSource::AuthStatus() {
  const absl::StatusOr<AuthStatusResponse> status = retry_("etcd", [&] { return etcd_.auth().Status(); });
  if (absl::IsUnimplemented(status.status())) return std::nullopt;
  if (!status.ok()) return status.status();
  return *status;
}

absl::StatusOr<bool> MigrationSource::HasAccounts() {
  return retry_("etcd", [&]() -> absl::StatusOr<bool> {
    KEEL_ASSIGN_OR_RETURN(const NamesResponse users, etcd_.auth().ListUsers());
    KEEL_ASSIGN_OR_RETURN(const NamesResponse roles, etcd_.auth().ListRoles());
    return !users.names.empty() || !roles.names.empty();
  });
}

absl::StatusOr<MigrationSource::Snapshot> MigrationSource::Download(std::ostream& terminal) {
  return retry_("etcd's snapshot", [&]() -> absl::StatusOr<Snapshot> {
    KEEL_ASSIGN_OR_RETURN(const ScratchFile scratch, OpenScratchFile());
    const std::string path = absl::StrCat("/proc/self/fd/", fileno(scratch.get()));
    ProgressBar bar(terminal, "saving");
    std::stop_source stop;
    const auto show = [&](uint64_t received, uint64_t remaining) {
      if (!retry_.Check().ok()) stop.request_stop();
      bar.Show(static_cast<double>(received), static_cast<double>(received + remaining),
               HumanSize(static_cast<int64_t>(received)));
    };
    // The read brings the member up to date, and the client stays with that member.
    KEEL_RETURN_IF_ERROR(etcd_.kv().Get(kMigrationProbeKey).status());
    const auto saved = etcd_.maintenance().SaveEtcdSnapshot("", path, show, {.cancel = stop.get_token()});
    KEEL_RETURN_IF_ERROR(retry_.Check());
    if (absl::IsResourceExhausted(saved.status())) {
      return absl::ResourceExhaustedError(absl::StrCat(saved.status().message(), "; $TMPDIR must hold the snapshot"));
    }
    KEEL_RETURN_IF_ERROR(saved.status());
    KEEL_ASSIGN_OR_RETURN(auto file, storage::MappedFile::Open(path));
    KEEL_ASSIGN_OR_RETURN(const storage::BboltImage image, storage::BboltImage::Open(file->bytes()));
    return Snapshot{.file = std::move(file), .image = image};
  });
}

absl::StatusOr<LeaseTtls> MigrationSource::ListLeases(const LeaseTtls& known) {
  return retry_("etcd", [&]() -> absl::StatusOr<LeaseTtls> {
    // A member lists the leases that it knows, however far it lags. So a linearizable read goes first.
    KEEL_ASSIGN_OR_RETURN(const RangeResponse barrier, etcd_.kv().Get(kMigrationProbeKey));
    KEEL_ASSIGN_OR_RETURN(const LeaseListResponse listed, etcd_.leases().List());
    if (listed.header.member_id != barrier.header.member_id) {
      return absl::UnavailableError("two calls reached different members; name the members, not a proxy, in --from");
    }
    LeaseTtls ttls;
    KEEL_RETURN_IF_ERROR(CallInGroups(listed.leases.size(), [&](size_t i, const Taken& done) {
      const auto id = static_cast<uint64_t>(listed.leases[i]);
      int64_t* const ttl = &ttls[id];
      if (const auto found = known.find(id); found != known.end()) {
        *ttl = found->second;
        return done(absl::OkStatus());
      }
      etcd_.leases().TimeToLiveAsync(listed.leases[i], {}, {}, [ttl, done](const auto& lease) {
        if (lease.ok()) *ttl = lease->granted_ttl_seconds;
        done(lease.status());
      });
    }));
    std::erase_if(ttls, [](const auto& lease) { return lease.second <= 0; });  // These have ended since the list.
    return ttls;
  });
}

absl::StatusOr<std::vector<uint64_t>> MigrationSource::CorruptAlarms() {
  KEEL_ASSIGN_OR_RETURN(const AlarmResponse listed, retry_("etcd", [&] { return etcd_.maintenance().Alarms(); }));
  std::vector<uint64_t> ids;
  for (const Alarm& alarm : listed.alarms) {
    if (alarm.type == AlarmType::kCorrupt) ids.push_back(alarm.member_id);
  }
  return ids;
}

absl::Status MigrationSource::SetCorruptAlarm(uint64_t member_id, bool raised) {
  const Alarm alarm{.member_id = member_id, .type = AlarmType::kCorrupt};
  Maintenance& etcd = etcd_.maintenance();
  return retry_("etcd", [&] { return raised ? etcd.ActivateAlarm(alarm) : etcd.DisarmAlarm(alarm); }).status();
}

}  // namespace keel::ctl
