#include "server/cluster/healing/forming.h"

#include <algorithm>
#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

std::optional<std::string> WhyNotBeginEmpty(const joining::Standing& own, const FirstData& data, bool forms_empty,
                                            const Survey& others) {
  if (!forms_empty && (data.has_archived_files || !data.archive_error.empty())) {
    return absl::StrCat(
        "all members are empty, but the archive ",
        data.has_archived_files ? "holds an earlier cluster" : "cannot be checked (" + data.archive_error + ")",
        "; mount their volumes, or restart the members with --restore-from=", data.archive_dir,
        ", or with --form-empty to begin without data");
  }
  for (const joining::Standing& other : others.answers) {
    if (!other.restores() && (!other.archive_is_in_use() || forms_empty)) continue;
    return absl::StrCat("all members are empty, but ", other.name(),
                        other.restores() ? " has --restore-from"
                                         : " has an --archive-dir that holds an earlier cluster or cannot be checked",
                        "; make that data available to ", own.name(), " and restart it with --restore-from, or ",
                        other.restores() ? "remove the flag" : "use --form-empty", " to begin without data");
  }
  return std::nullopt;
}

bool HasContent(const joining::RestoreSource& source) {
  return source.backup_id() != 0 || source.archive_revision() != 0;
}

// A backup does not say how new it is until it is unpacked, so the operator has to compare different ones.
std::optional<std::string> FindBetterSource(const FirstData& data, const joining::Standing& other) {
  const joining::RestoreSource& theirs = other.restore_source();
  if (!HasContent(data.source) || !HasContent(theirs)) return std::nullopt;  // The restore says what is wrong.
  if (theirs.backup_id() != data.source.backup_id()) {
    return absl::StrCat("the --restore-from of ", other.name(), " is not the same backup as ", data.restore_from,
                        "; compare them with `keelctl snapshot status` or `keelctl archive status`, and give all "
                        "members the newest");
  }
  if (theirs.archive_revision() <= data.source.archive_revision()) return std::nullopt;
  return absl::StrCat("--restore-from reaches revision ", data.source.archive_revision(), ", but that of ",
                      other.name(), " reaches ", theirs.archive_revision(), "; copy its files into ", data.restore_from,
                      ", or restart it without the flag to give them up");
}

std::optional<std::string> WhyNotRestore(const FirstData& data, const Survey& others) {
  for (const joining::Standing& other : others.answers) {
    if (std::optional<std::string> better = FindBetterSource(data, other); better.has_value()) return better;
  }
  const auto furthest = std::ranges::max_element(others.answers, {}, &joining::Standing::archived_revision);
  if (data.archive_dir != data.restore_from || furthest == others.answers.end() ||
      furthest->archived_revision() <= data.archived_revision)
    return std::nullopt;
  return absl::StrCat("--restore-from reaches revision ", data.archived_revision, ", but the --archive-dir of ",
                      furthest->name(), " reaches ", furthest->archived_revision(), "; copy its files into ",
                      data.restore_from, ", or restart ", furthest->name(),
                      " with another --archive-dir to give them up");
}

}  // namespace

std::optional<std::string> WhyNotBegin(const joining::Standing& own, const FirstData& data, bool forms_empty,
                                       const Survey& others) {
  return data.restore_from.empty() ? WhyNotBeginEmpty(own, data, forms_empty, others) : WhyNotRestore(data, others);
}

std::optional<std::string> FindLeftoverRestore(const joining::Standing& own, const FirstData& data,
                                               const Survey& others) {
  const auto spent = std::ranges::find_if(others.answers, [&data](const joining::Standing& other) {
    const joining::RestoreSource& theirs = other.restore_source();
    return theirs.is_spent() && theirs.backup_id() == data.source.backup_id() &&
           theirs.archive_revision() == data.source.archive_revision();
  });
  if (data.repeats_restore || (!data.source.is_spent() && spent == others.answers.end())) return std::nullopt;
  if (data.restore_from.empty()) {
    return absl::StrCat("--form-empty is left over, because the cluster in the archive of ",
                        data.source.is_spent() ? own.name() : spent->name(),
                        " has served with it; bring back the members' directories, or restart the members with "
                        "--restore-from and that archive in place of the flag, or restart ",
                        own.name(), " with --repeat-restore to begin without data");
  }
  return absl::StrCat(
      "--restore-from is left over, because ", data.source.is_spent() ? own.name() : spent->name(),
      " has served with it, and its data may lack the writes since; bring back the members' directories "
      "and check --data-dir, or give the flag another value with newer data",
      RevisionLeftInArchives(data, others) != 0 ? ", such as the --archive-dir" : "", ", or restart ", own.name(),
      " with --repeat-restore to load this data and give any later writes up");
}

int64_t RevisionLeftInArchives(const FirstData& data, const Survey& others) {
  if (data.archive_dir == data.restore_from) return 0;
  int64_t revision = data.archived_revision;
  for (const joining::Standing& other : others.answers) revision = std::max(revision, other.archived_revision());
  return revision;
}

}  // namespace keel::server
