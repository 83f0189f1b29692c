#include "records/release/environments.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "records/release/file_modes.h"
#include "records/release/file_rules.h"
#include "records/release/instances.h"
#include "records/release/nested_configs.h"

namespace keel::release {
namespace {

absl::StatusOr<Copy> CopyOfRelease(const Commit& commit, const StoredConfig& source, int64_t number) {
  Copy copy;
  KEEL_ASSIGN_OR_RETURN(copy.contents, ReadRelease(commit, source, number));
  copy.origin = absl::StrCat("release ", number, " of ", source.prefix);
  const Entry& entry = source.history.at(number);
  if (entry.state != kReleased)
    return absl::FailedPreconditionError(copy.origin + " was never in force, so it is not copied");
  if (entry.author.empty()) copy.unverified = copy.contents.files;
  return copy;
}

absl::StatusOr<Copy> CopyInForce(const Commit& commit, const StoredConfig& source) {
  if (source.files.empty()) return absl::NotFoundError(absl::StrCat("nothing is released below ", source.prefix));
  Copy copy;
  if (const Entry* const entry = Newest(source.history, kReleased)) {
    KEEL_ASSIGN_OR_RETURN(copy, CopyOfRelease(commit, source, entry->number));
  }
  if (const Changes edits = ChangesBetween(copy.contents.files, source.files); !edits.empty()) {
    KEEL_ASSIGN_OR_RETURN(const std::string nested, FindNestedConfig(commit, source.prefix, edits));
    if (!nested.empty())
      return absl::FailedPreconditionError(
          absl::StrCat(nested, " is a configuration of its own; correct the prefix ", source.prefix));
    copy.contents.files = source.files;
    copy.unverified = WithChanges(copy.unverified, edits);
    copy.origin = absl::StrCat("the keys of ", source.prefix, " at revision ", source.revision);
    copy.warnings.push_back(source.prefix + " has keys that were written outside its history");
  }
  if (!source.staged.empty())
    copy.warnings.push_back(absl::StrCat("the staged release of ", source.prefix, " is left out"));
  // A user who may not see the instances may still copy.
  for (const Standing& each :
       StandingsOf(source, ReadInstances(commit, source.prefix).value_or(std::vector<Instance>()))) {
    if (each.state == "accepted") continue;
    copy.warnings.push_back(
        absl::StrCat("in ", source.prefix, ", ", each.instance, " reports ", each.state, ": ", each.detail));
    break;
  }
  return copy;
}

absl::Status KeepTargetFiles(const StoredConfig& target, const std::vector<std::string>& patterns, Copy* copy) {
  Files& files = copy->contents.files;
  for (const std::string& pattern : patterns) {
    const auto matches = [&](const auto& file) { return MatchesAny({pattern}, file.first); };
    if (std::ranges::none_of(files, matches) && std::ranges::none_of(target.files, matches))
      return absl::InvalidArgumentError(absl::StrCat("'", pattern, "' is to be kept, but matches no file"));
  }
  const auto is_kept = [&](const auto& file) { return MatchesAny(patterns, file.first); };
  Modes modes = ModesOf(files);
  std::erase_if(modes, is_kept);
  std::erase_if(files, is_kept);
  std::erase_if(copy->unverified, is_kept);
  for (const auto& mode : ModesOf(target.files)) {
    if (is_kept(mode)) modes.insert(mode);
  }
  for (const auto& file : target.files) {
    if (!is_kept(file)) continue;
    files.insert(file);
    if (SchemaFor(file.first, copy->contents.schemas).has_value()) copy->unverified.insert(file);
  }
  SetModes(modes, &files);
  return files.empty() ? absl::InvalidArgumentError("a release needs at least one file") : absl::OkStatus();
}

// Production may have schemas that the source lacks, and a copy must not take them away.
void KeepTargetSchemas(const Files& schemas, Copy* copy) {
  for (const auto& [name, text] : schemas) {
    const auto [kept, is_added] = copy->contents.schemas.emplace(name, text);
    if (kept->second != text) copy->warnings.push_back(absl::StrCat("the source's ", name, " replaces the target's"));
    for (const auto& file : copy->contents.files) {
      if (is_added && SchemaFor(file.first, copy->contents.schemas).has_value()) copy->unverified.insert(file);
    }
  }
}

}  // namespace

absl::StatusOr<Copy> ReadCopy(const Commit& commit, const StoredConfig& target, const CopyOrder& order) {
  KEEL_ASSIGN_OR_RETURN(const std::string prefix, ConfigPrefix(order.source));
  if (prefix.starts_with(target.prefix) || target.prefix.starts_with(prefix))
    return absl::InvalidArgumentError(
        absl::StrCat(prefix, " and ", target.prefix, " overlap; name two separate configurations"));
  KEEL_ASSIGN_OR_RETURN(const StoredConfig source, ReadStoredConfig(commit, prefix));
  KEEL_ASSIGN_OR_RETURN(
      Copy copy, order.number.has_value() ? CopyOfRelease(commit, source, *order.number) : CopyInForce(commit, source));
  KEEL_RETURN_IF_ERROR(KeepTargetFiles(target, order.kept, &copy));
  KeepTargetSchemas(target.schemas.value_or(Files()), &copy);
  return copy;
}

}  // namespace keel::release
