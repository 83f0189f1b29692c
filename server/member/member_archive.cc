#include "server/member/member_archive.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "server/member/joining/restore_source.h"
#include "server/member/start/last_write.h"
#include "server/upkeep/archive/location.h"
#include "server/upkeep/archive/s3/address.h"
#include "server/upkeep/archive/shell/shell_command.h"
#include "storage/member_disk.h"
#include "storage/mount_table.h"

namespace keel::server {
namespace {

absl::Status CheckAtLeast(const char* flag, absl::Duration value, absl::Duration least) {
  if (value >= least) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("--", flag, " is ", absl::FormatDuration(value),
                                                 "; it must be at least ", absl::FormatDuration(least)));
}

// Returns the normalized path with a final slash. It does not touch the archive's file system, which may hang.
absl::Status AboutFlag(const char* flag, const absl::Status& status) {
  return status.ok() ? status : absl::Status(status.code(), absl::StrCat("--", flag, ": ", status.message()));
}

}  // namespace

bool IsArchiving(const Config& config) { return !config.archive_dir.empty() || !config.archive_command.empty(); }

absl::Status CheckArchiveFlags(const Config& config) {
  KEEL_RETURN_IF_ERROR(
      AboutFlag("archive-recipient", archive::age::ParseRecipients(config.archive_recipients).status()));
  if (!IsArchiving(config)) {
    if (config.archive_recipients.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "--archive-recipient encrypts the archive; set --archive-dir or --archive-command too");
  }
  if (!config.archive_dir.empty() && !config.archive_command.empty()) {
    return absl::InvalidArgumentError("--archive-dir and --archive-command are mutually exclusive; set one of them");
  }
  if (archive::s3::IsUrl(config.archive_dir)) {
    KEEL_RETURN_IF_ERROR(AboutFlag("archive-dir", archive::s3::ParsePrefix(config.archive_dir).status()));
  } else if (!config.archive_dir.empty() &&
             storage::AbsoluteDir(config.archive_dir).starts_with(storage::AbsoluteDir(config.data_dir))) {
    return absl::InvalidArgumentError(absl::StrCat("--archive-dir ", config.archive_dir, " is within --data-dir ",
                                                   config.data_dir,
                                                   " and would be lost with it; name a directory on another disk"));
  }
  if (config.archive_dir.empty() && absl::StripAsciiWhitespace(config.archive_command).empty()) {
    return absl::InvalidArgumentError("--archive-command is blank and would discard every file; write a command");
  }
  KEEL_RETURN_IF_ERROR(archive::ExpandCommand(config.archive_command, "", "").status());
  KEEL_RETURN_IF_ERROR(CheckAtLeast("archive-interval", config.archive_interval, absl::Milliseconds(100)));
  KEEL_RETURN_IF_ERROR(CheckAtLeast("archive-base-interval", config.archive_base_interval, absl::Seconds(1)));
  KEEL_RETURN_IF_ERROR(CheckAtLeast("archive-retention", config.archive_retention, absl::ZeroDuration()));
  return CheckAtLeast("archive-command-timeout", config.archive_command_timeout, absl::Milliseconds(100));
}

absl::Status CheckArchiveBucket(const Config& config) {
  const archive::Location location(config.archive_dir);
  if (!location.is_bucket()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(AboutFlag("archive-dir", location.List().status()));
  KEEL_RETURN_IF_ERROR(AboutFlag("archive-dir", location.ProbeUpload()));
  if (config.archive_retention > absl::ZeroDuration())
    KEEL_RETURN_IF_ERROR(AboutFlag("archive-dir", location.ProbeRemoval()));
  return AboutFlag("archive-dir", location.ProbeRead());
}

archive::ArchiverOptions ArchiverOptionsOf(const Config& config, const Bootstrapped& data) {
  const bool is_bucket = archive::s3::IsUrl(config.archive_dir);
  const auto recipients = archive::age::ParseRecipients(config.archive_recipients);
  KEEL_CHECK_OK(recipients.status());
  const bool is_repairing = data.initial.hard_state.abstains && !data.damage.has_dropped_fork;
  return {
      .dir = config.archive_dir.empty() || is_bucket ? config.archive_dir : storage::AbsoluteDir(config.archive_dir),
      .command = config.archive_command,
      .command_timeout = config.archive_command_timeout,
      .interval = config.archive_interval,
      .base_interval = config.archive_base_interval,
      .retention = config.archive_retention,
      // Archives a new snapshot if this member may have lost entries. A restore must not replay those entries from
      // another member's files. The same holds if its state has differed from the others'.
      .base_at_start = data.is_forced || data.damage.is_accepted || data.damage.has_new_state,
      .kept_index = is_repairing ? UINT64_MAX : data.initial.last.value(),
      .is_quiet_when_idle = is_bucket,
      .recipients = *recipients,
      .backlog_bytes = config.archive_backlog_bytes,
      .cluster_id = data.identity.cluster_id,
      .directory_id = data.identity.directory_id,
      .process = data.process,
      .founding_flag = FoundingFlagOf(config),
      .member_name = config.name,
      .data_dir = data.data_dir->path(),
      .scratch_dir = data.data_dir->incoming_dir(),
      .disk_room = [disk = &data.data_dir->disk()] { return disk->BytesUntilLow(); },
      .ancestry = [ancestry = data.ancestry] { return ancestry->Get(); },
      .last_write = [log = data.log.get()] { return FindLastWrite(*log).value(); }};
}

void AddArchiveSeries(const archive::Archiver* archiver, Metrics* metrics) {
  metrics->AddSeries({.name = "keel_archive_lag_seconds",
                      .help = "Age of the oldest applied change that cannot be restored from the archive yet.",
                      .value = [archiver] { return absl::ToDoubleSeconds(archiver->stats().lag); }});
  metrics->AddSeries({.name = "keel_archive_lag_limit_seconds",
                      .help = "The lag of the archive beyond which the member logs an error.",
                      .value = [archiver] { return absl::ToDoubleSeconds(archiver->stats().lag_limit); }});
  metrics->AddSeries({.name = "keel_archive_failures_total",
                      .help = "Failed attempts to write, store or remove a file of the archive, and gaps in it.",
                      .kind = Metrics::Series::Kind::kCounter,
                      .value = [archiver] { return static_cast<double>(archiver->stats().failures); }});
  metrics->AddSeries(
      {.name = "keel_archive_failing",
       .help = "1 if the last attempt to write a base snapshot, or to read and prune the archive, has failed.",
       .value = [archiver] { return archiver->stats().is_failing ? 1.0 : 0.0; }});
  metrics->AddSeries({.name = "keel_archive_contested",
                      .help = "1 if this member has found that two sides of its cluster have written into the archive.",
                      .value = [archiver] { return archiver->stats().is_contested ? 1.0 : 0.0; }});
  metrics->AddSeries(
      {.name = "keel_archive_last_base_timestamp_seconds",
       .help = "When this member took the newest base snapshot that the archive has; 0: there is none yet.",
       .value = [archiver] { return absl::ToDoubleSeconds(archiver->stats().last_base - absl::UnixEpoch()); }});
  metrics->AddSeries(
      {.name = "keel_archive_first_base_timestamp_seconds",
       .help = "When this member took its oldest base snapshot in --archive-dir; 0: not known.",
       .value = [archiver] { return absl::ToDoubleSeconds(archiver->stats().first_base - absl::UnixEpoch()); }});
  metrics->AddSeries({.name = "keel_archive_backlog_bytes",
                      .help = "Bytes of pieces that wait on this member's disk for the archive.",
                      .value = [archiver] { return static_cast<double>(archiver->stats().backlog_bytes); }});
}

}  // namespace keel::server
