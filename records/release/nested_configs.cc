#include "records/release/nested_configs.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::release {
namespace {

constexpr size_t kFoldersPerRead = 32;

absl::Status NestedConfigError(const StoredConfig& stored, const std::string& nested) {
  return absl::FailedPreconditionError(
      absl::StrCat(nested, " is a configuration of its own, which this change of ", stored.prefix,
                   " would overwrite; nothing was done. Correct the prefix, or use keelctl with --force"));
}

std::set<std::string> FoldersOf(const std::string& prefix, const Changes& files) {
  std::set<std::string> folders;
  for (const auto& [name, text] : files) {
    for (size_t slash = name.find('/'); slash != std::string::npos; slash = name.find('/', slash + 1))
      folders.insert(prefix + name.substr(0, slash + 1));
  }
  return folders;
}

// The files of a configuration inside another would reach all of the outer one's instances at once.
absl::Status CheckIsNotNested(const Commit& commit, const std::string& prefix) {
  for (const std::string& outer : FoldersOf("", {{prefix, std::nullopt}})) {
    if (outer == prefix || outer == "/") continue;
    const auto found = commit({.ops = {records::Op::Get(HeadKey(outer)), records::Op::Get(PreviousKey(outer))}});
    if (absl::IsPermissionDenied(found.status())) continue;  // The user's rights were made for the longer prefix.
    KEEL_RETURN_IF_ERROR(found.status());
    if (found->reads[0].empty() && found->reads[1].empty()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(prefix, " lies inside the configuration ", outer,
                     "; nothing was done. Correct the prefix, or use keelctl with --force"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckSparesNestedConfigs(const Commit& commit, const StoredConfig& stored, const Proposal& proposal) {
  for (const records::Pair& kv : stored.staged) {
    const std::string owner = records::DecodeStagedChange(kv.value).value_or(records::StagedChange()).selector.seed;
    if (owner != stored.prefix && owner.starts_with(stored.prefix)) return NestedConfigError(stored, owner);
  }
  KEEL_ASSIGN_OR_RETURN(const std::string nested, FindNestedConfig(commit, stored.prefix, proposal.changes));
  if (!nested.empty()) return NestedConfigError(stored, nested);
  // Keys beside a release's files count as edits of it, which the next release records and replaces.
  if (!stored.history.empty() || stored.previous.has_value() || !stored.staged.empty()) return absl::OkStatus();
  for (const auto& change : proposal.changes) {
    if (change.second.has_value()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the first release of ", stored.prefix, " would delete keys that no release has written, such as ",
        stored.prefix, change.first, "; nothing was done. Correct the prefix, or use keelctl with --force"));
  }
  return CheckIsNotNested(commit, stored.prefix);
}

absl::StatusOr<std::string> FindNestedConfig(const Commit& commit, const std::string& prefix, const Changes& files) {
  std::set<std::string> folders = FoldersOf(prefix, files);
  while (!folders.empty()) {
    std::vector<std::string> asked;
    records::Txn txn;
    for (; !folders.empty() && asked.size() < kFoldersPerRead; folders.erase(folders.begin())) {
      asked.push_back(*folders.begin());
      txn.ops.push_back(records::Op::Get(HeadKey(asked.back())));
      txn.ops.push_back(records::Op::Get(PreviousKey(asked.back())));  // Version 0.2 wrote no head.
    }
    KEEL_ASSIGN_OR_RETURN(const records::TxnResult found, commit(txn));
    for (size_t i = 0; i < found.reads.size(); ++i) {
      if (!found.reads[i].empty()) return asked[i / 2];
    }
  }
  return std::string();
}

}  // namespace keel::release
