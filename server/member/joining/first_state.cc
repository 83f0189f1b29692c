#include "server/member/joining/first_state.h"

#include <algorithm>
#include <filesystem>
#include <vector>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/member/joining/restore_source.h"
#include "server/member/restore/archive_restore.h"
#include "server/member/start/archive_reach.h"
#include "server/member/start/volume_note.h"
#include "server/upkeep/archive/catalog.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/succession.h"
#include "storage/data_dir.h"

namespace keel::server {
namespace {

constexpr absl::Duration kAwaitedPieceMax = absl::Seconds(10);  // An outage lasts at most so much longer.

absl::StatusOr<archive::Catalog> ListArchive(const std::string& place, archive::Checked depth) {
  return archive::ScanArchive(place, [depth](const archive::FileName&) { return depth; });
}

// The restored cluster would be a second one beside it, and would write into the same archive.
absl::Status CheckHasStopped(const archive::History& last, const Config& config) {
  const archive::FileList files = UsableFilesOf(last);
  if (config.archive_dir != config.restore_from || files.empty()) return absl::OkStatus();
  const absl::Duration age = absl::Now() - ServedTime(std::ranges::max(files, {}, archive::ServedTime));
  if (absl::AbsDuration(age) > std::min(config.archive_interval, kAwaitedPieceMax) + archive::kUpToDate)
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster ", archive::IdText(last.id),
                   " is still writing into the archive; if it runs on other hosts, stop either it or these members"));
}

absl::StatusOr<Restored> RestoreSource(const RestoreOptions& options, const Config& config) {
  std::error_code error;
  const bool is_bucket = archive::Location(options.file).is_bucket();
  if (!is_bucket && !std::filesystem::is_directory(options.file, error)) return RestoreSnapshot(options);
  KEEL_ASSIGN_OR_RETURN(const archive::Catalog catalog, ListArchive(options.file, archive::Checked::kHeader));
  if (is_bucket && catalog.histories.empty()) return RestoreSnapshot(options);  // The URL may name a backup.
  ArchiveRestoreOptions newest{.archive_dir = options.file, .selection = {.needs_consent = true}, .member = options};
  if (!catalog.histories.empty()) newest.selection.history = archive::IdText(LastInUse(catalog).id);
  if (catalog.histories.size() > 1) {
    KEEL_RETURN_IF_ERROR(CheckIsLast(LastInUse(catalog), catalog));
    if (!config.repeat_restore) KEEL_RETURN_IF_ERROR(CheckPassesOverNone(LastInUse(catalog), catalog));
    KEEL_LOG_WARN(
        "the archive holds several clusters, which `keelctl archive status` lists; taking the one that wrote last",
        {{"history", newest.selection.history}});
  }
  if (!catalog.histories.empty()) KEEL_RETURN_IF_ERROR(CheckHasStopped(LastInUse(catalog), config));
  KEEL_ASSIGN_OR_RETURN(const RestoredFromArchive restored, RestoreFromArchive(newest));
  if (!restored.warning.empty()) KEEL_LOG_WARN(restored.warning, {{"restore-from", options.file}});
  return restored.member;
}

}  // namespace

void WarnOfUnusableRestore(const Config& config) {
  if (config.restore_from.empty()) return;
  std::error_code ignored;
  if (storage::DataDir::HasIdentity(config.data_dir).value_or(false)) {
    KEEL_LOG_WARN("--restore-from has no effect, because this member has data; a restore needs empty members");
  } else if (!archive::Location(config.restore_from).is_bucket() &&
             !std::filesystem::exists(config.restore_from, ignored)) {
    KEEL_LOG_WARN("--restore-from names no file here; the member with the lowest name will wait for it",
                  {{"restore-from", config.restore_from}});
  }
}

FirstData LookAtFirstData(const Config& config) {
  FirstData data{
      .archive_dir = config.archive_dir, .restore_from = config.restore_from, .repeats_restore = config.repeat_restore};
  if (!config.restore_from.empty() || MayFormEmpty(config)) {
    data.source = DescribeRestoreSource(config.restore_from);
    ArchiveReach archived;
    if (config.archive_dir == config.restore_from) {
      archived.revision = data.source.archive_revision();
    } else if (!config.archive_dir.empty()) {
      archived = FindArchiveReach({.place = config.archive_dir}).value_or(ArchiveReach());
    }
    data.archived_revision = archived.revision;
    data.source.set_is_spent(IsSpent(config, data.source, archived));
  } else if (!config.archive_dir.empty()) {
    const absl::StatusOr<archive::Catalog> catalog = ListArchive(config.archive_dir, archive::Checked::kName);
    data.has_archived_files = catalog.ok() && !catalog->histories.empty();
    if (!absl::IsNotFound(catalog.status())) data.archive_error = std::string(catalog.status().message());
  }
  return data;
}

absl::Status RestoreFirstState(const Config& config, int64_t archived_revision, std::string* gone_back) {
  std::error_code ignored;
  std::filesystem::remove_all(RestoreWorkDir(config.data_dir), ignored);  // A crash may have left a partial copy.
  KEEL_LOG_INFO("restoring the cluster", {{"restore-from", config.restore_from}});
  RestoreOptions options{.file = config.restore_from,
                         .data_dir = config.data_dir,
                         .name = config.name,
                         .initial_cluster = config.initial_cluster,
                         .initial_cluster_token = config.initial_cluster_token,
                         .initial_advertise_peer_urls = config.initial_advertise_peer_urls,
                         .advances_revision = true};
  options.used_revision = archived_revision;
  if (!config.repeat_restore) options.archived_revision = archived_revision;
  options.identity_files = config.restore_identity;
  KEEL_ASSIGN_OR_RETURN(options.keys, LoadKeys(config.encryption));
  const absl::StatusOr<Restored> restored = RestoreSource(options, config);
  if (!restored.ok())
    return absl::FailedPreconditionError(absl::StrCat("--restore-from: ", restored.status().message(),
                                                      absl::StrContains(restored.status().message(), "--identity")
                                                          ? " (keeld calls that flag --restore-identity)"
                                                          : ""));
  KEEL_LOG_INFO("restored the cluster", {{"keys", restored->keys}, {"revision", restored->revision}});
  const VolumeNote note = ReadVolumeNote(config).value_or(VolumeNote());
  if (restored->revision < archived_revision) {
    *gone_back = absl::StrCat("--restore-from has loaded revision ", restored->revision,
                              ", but the archive has later writes, up to revision ", archived_revision);
    KEEL_LOG_WARN(*gone_back +
                  "; to keep those, restore them with `keelctl restore --history`, because this cluster now writes "
                  "last (docs/outage.md, step 4)");
  } else if (restored->revision < note.restored_revision()) {
    *gone_back = absl::StrCat("--restore-from has loaded revision ", restored->revision, ", but ", config.name,
                              " had served revision ", note.revision, " since an earlier restore or recovery");
    KEEL_LOG_WARN(*gone_back + "; if the flag is left over, stop the members and bring their directories back");
  } else if (restored->revision < note.revision && std::filesystem::is_directory(config.restore_from, ignored)) {
    *gone_back = absl::StrCat("the archive of --restore-from ends at revision ", restored->revision, ", but ",
                              config.name, " had served revision ", note.revision);
    KEEL_LOG_WARN(*gone_back + "; check that the archive is mounted, and has the files of all members");
  }
  return absl::OkStatus();
}

}  // namespace keel::server
