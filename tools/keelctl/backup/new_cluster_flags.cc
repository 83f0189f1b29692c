#include "tools/keelctl/backup/new_cluster_flags.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "server/member/restore/damaged_directory.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

void ReportSalvage(Context& context, const server::Restored& restored) {
  const storage::SalvageLoss& loss = restored.loss;
  if (loss.is_none()) {
    if (!loss.damaged_files.empty()) context.err << "the damage has cost only the history; all keys are restored\n";
    return;
  }
  for (const std::string& sentence : server::DescribeLoss(loss)) context.err << "Warning: " << sentence << "\n";
  if (restored.may_have_diverged) {
    context.err << "Warning: writes in the log may have had another outcome than before, also on other "
                   "keys. The folder state alone has all readable writes up to revision "
                << loss.last_revision.value() << ", and none of the log\n";
  }
  if (loss.has_suspended_auth && restored.last_log_index != 0)
    context.err << "Warning: users are lost, so the writes in the log were not checked against their rights\n";
  if (restored.lacks_root_password)
    context.err << "Warning: the password of root is lost; run `keelctl auth reset-root` on one restored directory\n";
  if (restored.has_users_without_auth) context.err << "Warning: there are users, but authentication is off\n";
  if (restored.mended_keys > 0)
    context.err << "changed " << restored.mended_keys << " keys so that ZooKeeper's tree is whole again\n";
  for (const std::string& rule : loss.borrowed_rules) context.err << "from another source: " << Printable(rule) << "\n";
  for (const std::string& key : loss.missing_keys) context.err << "missing: " << Printable(key) << "\n";
  for (const std::string& key : loss.older_keys) context.err << "older value: " << Printable(key) << "\n";
  for (const std::string& key : loss.revived_keys) context.err << "perhaps deleted: " << Printable(key) << "\n";
  for (const std::string& key : restored.refused_keys) context.err << "refused write: " << Printable(key) << "\n";
}

}  // namespace

void NewClusterFlags::AddTo(CLI::App* command) {
  command->add_option("--data-dir", data_dir, "the directory to make (default NAME.keel)");
  command->add_option("--wal-dir", wal_dir, "a new or empty directory for the member's log");
  command->add_option("--name", name, "the member's name")->capture_default_str();
  command->add_option("--initial-cluster", initial_cluster,
                      "the new cluster's members (default NAME=http://localhost:2380)");
  command->add_option("--initial-cluster-token", token, "the new cluster's token")->capture_default_str();
  command->add_option("--initial-advertise-peer-urls", peer_urls, "this member's URLs in --initial-cluster")
      ->capture_default_str();
  command->add_option("--bump-revision", bump_revision, "add this to the revision in the backup");
  command->add_flag("--mark-compacted", mark_compacted,
                    "compact everything up to the bumped revision, so that watchers and caches start over");
  command->add_flag("--advance-revision", advance_revision,
                    "at the first start, skip and compact all revisions that may have been used (needs keeld 0.4)");
  command->add_flag("--keep-leases", keep_leases,
                    "let clients go on with their sessions; only for a backup that lacks no write");
  command->add_flag("--keep-migrating", keep_migrating, "let a state from before a cut-over go on copying etcd");
  const auto not_empty = [](const std::string& value) { return std::string(value.empty() ? "it is empty" : ""); };
  command
      ->add_option("--with-log", with_logs,
                   "go on with the log in this stopped member's data directory or --wal-dir; may be repeated")
      ->check(not_empty);
  command->add_flag("--trust-log", trust_log, "take a log that has no hash to prove that it goes on from the backup");
  command->add_option("--encryption-key-file", encryption.file, "encrypt the directory with the key in this file")
      ->check(not_empty);
  command->add_option("--encryption-key-command", encryption.command, "the same, with the key that this command prints")
      ->check(not_empty);
  command->add_option("--encryption-old-key-file", encryption.old_files,
                      "also read members' files with the key in this file; may be repeated");
}

Outcome NewClusterFlags::Resolve(server::RestoreOptions* options) const {
  if (bump_revision < 0) return Outcome::BadArguments("--bump-revision must not be negative");
  if (bump_revision > 0 && !mark_compacted) {
    return Outcome::BadArguments("--mark-compacted required if --revision-bump > 0");
  }
  if (mark_compacted && bump_revision == 0) {
    return Outcome::BadArguments("--mark-compacted needs --bump-revision: without it the old revisions stay in use");
  }
  if (advance_revision && (keep_leases || bump_revision > 0))
    return Outcome::BadArguments("--advance-revision goes with neither --keep-leases nor --bump-revision");
  if (trust_log && with_logs.empty()) return Outcome::BadArguments("--trust-log needs --with-log");
  auto members = server::ParseInitialCluster(initial_cluster.empty() ? absl::StrCat(name, "=http://localhost:2380")
                                                                     : initial_cluster);
  if (!members.ok()) return Outcome::Of(members.status());
  auto urls = ParseUrlList(peer_urls);
  if (!urls.ok()) return Outcome::Of(urls.status());
  auto keys = server::LoadKeys(encryption);
  if (!keys.ok()) return Outcome::Of(keys.status());
  options->keys = *std::move(keys);
  options->name = name;
  options->data_dir = data_dir.empty() ? absl::StrCat(name, ".keel") : data_dir;
  options->wal_dir = wal_dir;
  options->initial_cluster = *std::move(members);
  options->initial_cluster_token = token;
  options->initial_advertise_peer_urls = *std::move(urls);
  options->bump_revision = bump_revision;
  options->advances_revision = advance_revision;
  options->keeps_leases = keep_leases;
  options->ends_migration = !keep_migrating;
  options->with_logs = with_logs;
  options->trusts_logs = trust_log;
  return Outcome::Ok();
}

void ReportRestored(Context& context, const server::RestoreOptions& options, const server::Restored& restored) {
  ReportSalvage(context, restored);
  if (restored.last_log_index != 0) context.err << "replayed the log to entry " << restored.last_log_index << "\n";
  if (!restored.log_warning.empty())
    context.err << "Warning: " << restored.log_warning << "; add the logs of the other members, if there are any\n";
  if (!restored.later_state.empty())
    context.err << "Warning: " << restored.later_state << " has a state with later writes; restore that to keep them\n";
  if (restored.is_log_unchecked) context.err << "Warning: no hash has proved that the log goes on from the backup\n";
  context.err << "restored " << restored.keys << " keys and " << restored.leases << " leases at revision "
              << restored.revision << " into " << options.data_dir << ": member "
              << absl::StrCat(absl::Hex(restored.member_id)) << " of cluster "
              << absl::StrCat(absl::Hex(restored.cluster_id)) << "\n";
  if (!options.advances_revision && options.bump_revision == 0) {
    context.err
        << "Warning: revisions after the backup will be used again, so the fencing tokens of locks can repeat, and "
           "watchers and waiters can miss changes; --advance-revision prevents that\n";
  }
  if (restored.has_ended_migration) {
    context.err << "Warning: this state is from before the cut-over of a migration, and now serves clients; stop etcd "
                   "if it still runs, and check the users. Keys with a lease go after a minute\n";
  }
  if (options.keeps_leases)
    context.err << "Warning: sessions go on, so a lock that was granted after the backup can get a second holder\n";
}

}  // namespace keel::ctl
