#include "server/member/restore/damaged_directory.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "server/member/restore/backup_input.h"
#include "server/member/restore/former_log.h"
#include "server/member/restore/member_directory.h"
#include "storage/disk.h"
#include "storage/encryption/inventory.h"
#include "storage/log/log_runs.h"
#include "storage/snapshot/backup_file.h"
#include "storage/state/rocks_engine.h"

namespace keel::server {
namespace {

constexpr size_t kNamedLossesMax = 10;

std::string JoinFirstOf(std::vector<std::string> names) {
  if (names.size() > kNamedLossesMax + 1) {
    names[kNamedLossesMax] = absl::StrCat("and ", names.size() - kNamedLossesMax, " more");
    names.resize(kNamedLossesMax + 1);
  }
  return absl::StrJoin(names, ", ");
}

// Returns the directory of the database that `source` has. A backup is unpacked into `unpacked`.
absl::StatusOr<std::string> DatabaseToFillFrom(const std::string& source, const std::string& unpacked,
                                               const RestoreOptions& options) {
  if (std::error_code ignored; std::filesystem::is_directory(source, ignored)) {
    KEEL_ASSIGN_OR_RETURN(const MemberState state, FindMemberState(source));
    // Without its key a file would look damaged.
    if (!state.is_set_aside) KEEL_RETURN_IF_ERROR(storage::CheckKeys(storage::ParentOf(state.dir), options.keys));
    return state.generation;
  }
  storage::BackupUnpacker unpacker(unpacked);
  bool is_first = true;
  KEEL_RETURN_IF_ERROR(ReadBackup({source, options.identity_files, nullptr}, [&](std::string_view chunk) {
    if (!std::exchange(is_first, false) || !chunk.starts_with('\0')) return unpacker.Append(chunk);
    return absl::InvalidArgumentError("it is in etcd's format; restore it into a directory, and name that one");
  }));
  KEEL_RETURN_IF_ERROR(unpacker.Finish(/*skip_hash_check=*/false));
  return unpacked;
}

absl::StatusOr<std::vector<storage::LogRun>> RunsAfter(uint64_t index, const std::string& member_dir,
                                                       const storage::Keyring& keys) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<FormerCluster> logs, FindFormerLogs({member_dir}, keys));
  const std::string& dir = logs.front().front().dir;
  const storage::KeyScope key_scope(dir, keys);
  return storage::ReadLogRuns(storage::Disk::Real(), dir, raft::Index(index));
}

std::optional<uint64_t> CountEntriesAfter(uint64_t index, const std::string& member_dir, const storage::Keyring& keys) {
  const auto runs = RunsAfter(index, member_dir, keys);
  if (!runs.ok() || runs->size() > 1) return std::nullopt;
  if (runs->empty()) return 0;
  if (runs->front().before.value() != index) return std::nullopt;
  return runs->front().entries.size();
}

std::optional<uint64_t> EntriesAfter(const RestoreOptions& options, storage::AppliedPosition applied) {
  if (options.with_logs.empty()) return std::nullopt;
  return CountEntriesAfter(applied.index, options.with_logs.front(), options.keys);
}

// The options of a salvage, whose scratch directory goes with this object.
class SalvageSetup {
 public:
  SalvageSetup(const RestoreOptions& restore, const std::string& generation, const std::string& dir)
      : options_{.sources = {{restore.file, generation}},
                 .scratch = dir + "-salvage",
                 .entries_after = std::bind_front(EntriesAfter, std::cref(restore))} {}
  ~SalvageSetup() {
    std::error_code ignored;
    std::filesystem::remove_all(options_.scratch, ignored);
  }
  SalvageSetup(const SalvageSetup&) = delete;
  SalvageSetup& operator=(const SalvageSetup&) = delete;

  storage::SalvageOptions& options() { return options_; }

 private:
  storage::SalvageOptions options_;
};

std::string HowToLoseLess(const RestoreOptions& options, const storage::SalvageLoss& loss) {
  std::string advice;
  // A founding stands for the first entry.
  if (EntriesAfter(options, {.index = 1}).value_or(0) > 0) {
    absl::StrAppend(&advice, " The log has never been truncated, so first try `keelctl restore --with-log ",
                    options.with_logs.front(), "`, which needs no state if the cluster has begun empty.");
  }
  for (size_t i = 0; i < options.fill_from.size() && !loss.has_position; ++i) {
    const std::optional<storage::AppliedPosition>& position = loss.source_positions.at(i + 1);
    if (!position.has_value() || !CountEntriesAfter(position->index, options.fill_from[i], options.keys)) continue;
    absl::StrAppend(&advice, " ", options.fill_from[i], " still has its place in the log, so try to restore that one.");
  }
  advice += " A backup with --with-log loses nothing if the log reaches back to it.";
  if (!options.fill_from.empty()) return advice;
  return advice +
         " Otherwise add --fill-from with the directory of each other member, even a damaged one, and with the newest "
         "backup.";
}

std::string NameAffectedKeys(const storage::SalvageLoss& loss, std::set<std::string> keys) {
  for (const auto* const list : {&loss.missing_keys, &loss.older_keys, &loss.revived_keys})
    keys.insert(list->begin(), list->end());
  if (keys.empty()) return "";
  std::vector<std::string> names;
  names.reserve(keys.size());
  for (const std::string& key : keys) names.push_back(absl::Utf8SafeCHexEscape(key));
  const bool omits_lost = !loss.revisions.empty() && loss.missing_keys.empty() && loss.older_keys.empty();
  return absl::StrCat(omits_lost ? "; no source names the keys of those revisions, but further keys to check are "
                                 : "; among the affected keys are ",
                      JoinFirstOf(std::move(names)));
}

}  // namespace

std::vector<std::string> DescribeLoss(const storage::SalvageLoss& loss) {
  std::vector<std::string> sentences;
  std::vector<std::string> ranges;
  ranges.reserve(loss.revisions.size());
  for (const auto& [first, last] : loss.revisions)
    ranges.push_back(first == last ? absl::StrCat(last.value()) : absl::StrCat(first.value(), " to ", last.value()));
  if (!ranges.empty()) {
    sentences.push_back(absl::StrCat("writes of the revisions ", JoinFirstOf(ranges),
                                     " may be lost, so their keys may be missing, older, or back after a deletion"));
  }
  if (!loss.revived_keys.empty()) {
    sentences.push_back(absl::StrCat("a deletion that has been compacted away cannot be ruled out for ",
                                     loss.revived_keys.size(), " of the keys"));
  }
  if (!loss.unproven_sources.empty()) {
    sentences.push_back(
        absl::StrCat("keys come from ", JoinFirstOf(loss.unproven_sources), ", which may be of another cluster"));
  }
  if (loss.lacks_manifest)
    sentences.emplace_back(
        "nothing proves that all tables are there, also those with leases, users, roles and namespaces");
  if (loss.has_damaged_meta) {
    sentences.emplace_back(
        "leases, users, roles and namespaces may be missing, older, or back after a deletion, and authentication may "
        "be off");
  }
  if (!loss.has_position) {
    sentences.push_back(absl::StrCat("the state's place in the log is unknown, so any writes after revision ",
                                     loss.last_revision.value(), " are lost"));
  }
  return sentences;
}

absl::Status ForgetRewrittenKeys(const storage::StateStore& store, storage::SalvageLoss* loss) {
  const storage::ReadView view = store.View();
  for (std::vector<std::string>* const keys : {&loss->missing_keys, &loss->older_keys}) {
    std::vector<std::string> affected;
    for (std::string& key : *keys) {
      KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> found, view.Find(key));
      if (!found.has_value() || found->mod.revision <= loss->revision) affected.push_back(std::move(key));
    }
    *keys = std::move(affected);
  }
  return absl::OkStatus();
}

absl::Status CheckLossIsAccepted(const RestoreOptions& options, const storage::SalvageLoss& loss,
                                 const Restored& restored) {
  const std::string damage =
      absl::StrCat("the state of ", options.file, ": ", loss.damaged_files.empty() ? "it is damaged" : "damage in ",
                   JoinFirstOf(loss.damaged_files));
  if (!loss.is_none() && !options.skips_damage) {
    return absl::DataLossError(
        absl::StrCat(damage, ": ", absl::StrJoin(DescribeLoss(loss), "; "),
                     restored.may_have_diverged ? "; writes in the log may have another outcome than before" : "",
                     NameAffectedKeys(loss, restored.refused_keys), ".", HowToLoseLess(options, loss),
                     " To accept this, add --skip-damaged (docs/outage.md, \"From a damaged state\")"));
  }
  if (options.advances_revision || options.bump_revision > 0) return absl::OkStatus();
  return absl::DataLossError(damage + ": all keys can be restored, but without their history; add --advance-revision");
}

absl::StatusOr<bool> HasCutManifest(const RestoreOptions& options, const std::string& generation,
                                    const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const bool is_cut, storage::HasCutManifest(SalvageSetup(options, generation, dir).options()));
  if (!is_cut) return false;
  // The log makes up for a write that a power cut has torn.
  const absl::StatusOr<storage::StatePoint> opened = storage::ReadRocksPoint(dir);
  return !opened.ok() || !EntriesAfter(options, opened->applied).has_value();
}

absl::Status SalvageGeneration(const RestoreOptions& options, const std::string& generation, const std::string& dir,
                               storage::SalvageLoss* loss) {
  SalvageSetup setup(options, generation, dir);
  storage::SalvageOptions& salvage = setup.options();
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(salvage.scratch));
  for (const std::string& source : options.fill_from) {
    const absl::StatusOr<std::string> database =
        DatabaseToFillFrom(source, absl::StrCat(salvage.scratch, "/backup-", salvage.sources.size()), options);
    if (!database.ok()) {
      return absl::Status(database.status().code(),
                          absl::StrCat("--fill-from ", source, ": ", database.status().message()));
    }
    salvage.sources.push_back({source, *database});
  }
  KEEL_ASSIGN_OR_RETURN(*loss, storage::SalvageState(salvage, dir));
  return absl::OkStatus();
}

absl::Status CheckNoSourceIsAhead(const RestoreOptions& options, const storage::SalvageLoss& loss,
                                  const storage::StateStore& store) {
  const storage::Revision reached = std::max(store.current_revision(), loss.last_revision);
  for (size_t i = 0; i < options.fill_from.size(); ++i) {
    const std::string& source = options.fill_from[i];
    const auto runs = RunsAfter(store.applied().index, source, options.keys);
    // The entries of an earlier term were never committed.
    const bool has_later_log = loss.has_position && runs.ok() && !runs->empty() &&
                               runs->back().entries.back().id.term.value() >= store.applied().term;
    const storage::Revision revision = loss.source_revisions.at(i + 1);
    if (revision <= reached && !has_later_log) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "--fill-from ", source, " reaches further than the result, which would end at revision ", reached.value(), "; ",
        has_later_log ? "add it as --with-log too, and only if that is refused, " : "", "restore that one, and name ",
        options.file, " with --fill-from if it is damaged"));
  }
  return absl::OkStatus();
}

}  // namespace keel::server
