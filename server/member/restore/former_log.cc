#include "server/member/restore/former_log.h"

#include <algorithm>
#include <filesystem>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/founding/founding_file.h"
#include "server/cluster/peer/ancestry.h"
#include "server/member/joining/join_file.h"
#include "server/member/start/ancestry_keeper.h"
#include "storage/encryption/data_file.h"
#include "storage/log/segment.h"

namespace keel::server {
namespace {

// Without its key a segment would look damaged, and its entries would be left out.
absl::Status CheckSegments(const FormerLog& log, const storage::Keyring& keys) {
  KEEL_ASSIGN_OR_RETURN(std::vector<std::string> names, storage::Disk::Real().List(log.dir));
  std::erase_if(names, [](const std::string& name) { return !storage::SequenceOfName(name).has_value(); });
  if (names.empty()) return UnusableLog(log, "holds no log; name a member's data directory or --wal-dir");
  for (const std::string& name : names) {
    const std::string path = absl::StrCat(log.dir, "/", name);
    KEEL_ASSIGN_OR_RETURN(const auto file, storage::Disk::Real().Open(path));
    const std::string id = storage::KeyIdOf(path, storage::ReadHead(*file).value_or("")).value_or("");
    if (!id.empty() && keys.Find(id) == nullptr)
      return UnusableLog(
          log,
          absl::StrCat("is encrypted with the key ", id,
                       keys.empty() ? "; give it with --encryption-key-file"
                                    : "; add that one with --encryption-old-key-file. Leaving this log out loses the "
                                      "writes that only it has"));
  }
  return absl::OkStatus();
}

// A backup that knows the log's member needs none of the small files, so their damage is no error here.
absl::StatusOr<FormerLog> FindFormerLog(const std::string& path, const storage::Keyring& keys) {
  std::error_code ignored;
  const std::string inner = PathOfMemberFile(path, "log");
  FormerLog log{.given = path, .dir = std::filesystem::is_directory(inner, ignored) ? inner : path};
  if (log.dir != inner && std::filesystem::is_symlink(inner, ignored)) {
    return UnusableLog(log,
                       absl::StrCat("has a link to its log in ", std::filesystem::read_symlink(inner, ignored).string(),
                                    ", which is gone; if the log has moved, run `ln -sfn NEW_PLACE ", inner, "`"));
  }
  KEEL_RETURN_IF_ERROR(CheckSegments(log, keys));
  log.identity = storage::DataDir::ReadIdentity(path).value_or(std::nullopt);
  if (!log.identity.has_value()) return log;
  log.founding_id = FoundingFile::ReadId(&storage::Disk::Real(), path, nullptr, {}).value_or(std::nullopt);
  JoinFile join_file(path);
  join_file.Read().IgnoreError();
  log.ancestry = MergeAncestries(join_file.record().ancestry(),
                                 ReadAppliedFile(path, *log.identity).value_or(joining::Ancestry()));
  return log;
}

absl::Status CheckMayGoTogether(const FormerLog& one, const FormerLog& other) {
  for (const FormerLog* const log : {&one, &other}) {
    if (!log->founding_id.has_value())
      return UnusableLog(*log,
                         "is no member's data directory; only those can be joined to another log. If the source is a "
                         "member's directory, name its folder state instead. If only the --wal-dirs are left, restore "
                         "with each one alone, and keep the result that reaches the latest entry");
  }
  if (one.founding_id != other.founding_id || !MayHaveForked(one.ancestry, other.ancestry)) return absl::OkStatus();
  return UnusableLog(other, absl::StrCat("is of another side of a fork than ", one.given, "; leave one of them out"));
}

}  // namespace

absl::Status UnusableLog(const FormerLog& log, const std::string& why) {
  return absl::FailedPreconditionError(absl::StrCat("--with-log=", log.given, " ", why));
}

absl::StatusOr<std::vector<FormerCluster>> FindFormerLogs(const std::vector<std::string>& paths,
                                                          const storage::Keyring& keys) {
  std::vector<FormerCluster> clusters;
  for (const std::string& path : paths) {
    KEEL_ASSIGN_OR_RETURN(FormerLog log, FindFormerLog(path, keys));
    for (const FormerCluster& cluster : clusters) {
      for (const FormerLog& earlier : cluster) KEEL_RETURN_IF_ERROR(CheckMayGoTogether(earlier, log));
    }
    const auto own = std::ranges::find(clusters, log.founding_id,
                                       [](const FormerCluster& each) { return each.front().founding_id; });
    (own != clusters.end() ? *own : clusters.emplace_back()).push_back(std::move(log));
  }
  return clusters;
}

absl::StatusOr<std::unique_ptr<storage::LogClaim>> ClaimFormerLog(const FormerLog& log, uint64_t owner) {
  auto claim = storage::LogClaim::Take(log.dir, owner);
  if (absl::IsFailedPrecondition(claim.status()))
    return UnusableLog(log, "is in use; stop its member, and name it once");
  if (!absl::IsUnavailable(claim.status())) return claim;
  return UnusableLog(log, "has the log of another member; see where its link log leads");
}

}  // namespace keel::server
