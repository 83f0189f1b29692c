#include "records/release/proposal.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"

namespace keel::release {
namespace {

// Finds the files edited after `revision`, and returns the values that they had then. If `revision` is compacted, it
// cannot find deleted files, returns nullopt for new ones, and adds the other edited files to `unknown`.
absl::StatusOr<Changes> ValuesBeforeEdits(const Commit& commit, const StoredConfig& stored, int64_t revision,
                                          std::set<std::string>* unknown) {
  const absl::StatusOr<Files> then = ReadConfigAt(commit, stored.prefix, revision);
  if (then.ok()) return ChangesBetween(stored.files, *then);
  if (!absl::IsOutOfRange(then.status())) return then.status();
  Changes before;
  for (const records::Pair& each : stored.released) {
    const std::string name = each.key.substr(stored.prefix.size());
    if (each.create_revision > revision) {
      before[name] = std::nullopt;
    } else if (each.mod_revision > revision) {
      unknown->insert(name);
    }
  }
  return before;
}

absl::Status CheckNothingIsStaged(const StoredConfig& stored) {
  if (stored.staged.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("a release is staged; 'keelctl config abort ", stored.prefix, "' takes it back"));
}

// Gives a rollback the schemas with which `files` were last in force, if the history knows them.
absl::StatusOr<Proposal> WithSchemasOf(const Commit& commit, const StoredConfig& stored, const Files& files,
                                       Proposal proposal) {
  proposal.is_rollback = true;
  const std::string id = records::IdOfFiles(files);
  for (auto it = stored.history.rbegin(); it != stored.history.rend(); ++it) {
    if (it->second.id != id || it->second.state != kReleased) continue;
    KEEL_ASSIGN_OR_RETURN(Contents contents, ReadRelease(commit, stored, it->first));
    proposal.schemas = std::move(contents.schemas);
    break;
  }
  return proposal;
}

}  // namespace

std::optional<records::StageSelector> Proposal::FirstAudience() const {
  return rollout.has_value() ? records::StageSelector{rollout->first_percent, rollout->first_labels} : selector;
}

absl::StatusOr<double> ParsePercent(const std::string& text) {
  double percent = 0;
  if (absl::SimpleAtod(absl::StripSuffix(text, "%"), &percent) && percent > 0 && percent <= 100) return percent;
  return absl::InvalidArgumentError(absl::StrCat("'", text, "' is not a number above 0 and up to 100"));
}

Proposal ProposeContents(const StoredConfig& stored, const Contents& wanted,
                         std::optional<records::StageSelector> selector) {
  Proposal proposal{.changes = ChangesBetween(stored.files, wanted.files), .schemas = wanted.schemas};
  if (selector.has_value() && !proposal.changes.empty()) {
    selector->seed = stored.prefix;
    proposal.selector = std::move(selector);
  }
  return proposal;
}

absl::StatusOr<Proposal> ProposePromotion(const Commit& commit, const StoredConfig& stored) {
  KEEL_ASSIGN_OR_RETURN(Stage stage, StageOf(stored));
  const int64_t staged_at = std::ranges::min_element(stored.staged, {}, &records::Pair::mod_revision)->mod_revision;
  std::set<std::string> unknown;
  KEEL_ASSIGN_OR_RETURN(const Changes edited, ValuesBeforeEdits(commit, stored, staged_at, &unknown));
  Proposal proposal{.changes = std::move(stage.changes)};
  for (const auto& [name, value] : ChangesBetween(stored.files, WithChanges(stored.files, proposal.changes))) {
    if (edited.contains(name) || unknown.contains(name)) proposal.overwritten.push_back(stored.prefix + name);
  }
  if (const Entry* const entry = Newest(stored.history, kStaged)) {
    KEEL_ASSIGN_OR_RETURN(Contents contents, ReadRelease(commit, stored, entry->number));
    proposal.schemas = std::move(contents.schemas);
    proposal.message = entry->message;
    proposal.origin = entry->origin;
  }
  return proposal;
}

absl::StatusOr<Proposal> ProposeAbort(const StoredConfig& stored) {
  if (stored.staged.empty()) return StageOf(stored).status();
  return Proposal();
}

absl::StatusOr<Proposal> ProposeRollback(const Commit& commit, const StoredConfig& stored) {
  KEEL_RETURN_IF_ERROR(CheckNothingIsStaged(stored));
  KEEL_ASSIGN_OR_RETURN(const Files previous, ReadPreviousConfig(commit, stored));
  const int64_t released_at = stored.previous.value_or(records::Pair()).mod_revision;
  std::set<std::string> unknown;
  KEEL_ASSIGN_OR_RETURN(const Changes edited, ValuesBeforeEdits(commit, stored, released_at, &unknown));
  Proposal proposal{.message = "undo the last release"};
  for (const auto& [name, value] : ChangesBetween(stored.files, previous)) {
    const auto as_released = edited.find(name);
    if (as_released != edited.end() && as_released->second == value) continue;
    proposal.changes[name] = value;
    if (as_released != edited.end() || unknown.contains(name)) proposal.overwritten.push_back(stored.prefix + name);
  }
  return WithSchemasOf(commit, stored, previous, std::move(proposal));
}

absl::StatusOr<Proposal> ProposeRollbackTo(const Commit& commit, const StoredConfig& stored, int64_t number,
                                           bool force) {
  KEEL_RETURN_IF_ERROR(CheckNothingIsStaged(stored));
  KEEL_ASSIGN_OR_RETURN(const Contents contents, ReadRelease(commit, stored, number));
  if (const Entry& entry = stored.history.at(number); entry.state != kReleased && !force) {
    return absl::FailedPreconditionError(absl::StrCat("release ", number, " was never in force (", entry.note,
                                                      "); --force releases it to all instances anyway"));
  }
  Proposal proposal = ProposeContents(stored, contents, std::nullopt);
  proposal.message = absl::StrCat("roll back to release ", number);
  proposal.is_rollback = stored.history.at(number).state == kReleased;
  return proposal;
}

absl::StatusOr<Proposal> ProposeRollbackToRevision(const Commit& commit, const StoredConfig& stored, int64_t revision) {
  KEEL_RETURN_IF_ERROR(CheckNothingIsStaged(stored));
  KEEL_ASSIGN_OR_RETURN(const Files wanted, ReadConfigAt(commit, stored.prefix, revision));
  if (wanted.empty()) return absl::NotFoundError(absl::StrCat(stored.prefix, " had no keys then; nothing was done"));
  return WithSchemasOf(
      commit, stored, wanted,
      {.changes = ChangesBetween(stored.files, wanted), .message = absl::StrCat("roll back to revision ", revision)});
}

}  // namespace keel::release
