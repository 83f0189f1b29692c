#include "server/cluster/healing/log_salvage.h"

#include <algorithm>
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

using storage::LogRun;

bool IsCommittedAt(const LogRun& run, raft::Index index, const joining::Ancestry& ancestry) {
  const joining::Ancestry::Term* const term = FindTermAt(ancestry, index.value());
  return term != nullptr && run.TermAt(index) == raft::Term(term->term());
}

// Returns the last index up to which `log` is known to equal the log that `run` comes from.
std::optional<raft::Index> LastCommonIndex(const LogRun& run, const LogRun& log, const joining::Ancestry& ancestry) {
  const raft::Index lowest = std::max(run.before, log.before);
  for (raft::Index end = std::min(run.last(), log.last()) + 1; end > lowest; end = end - 1) {
    if (run.TermAt(end - 1) == log.TermAt(end - 1)) return end - 1;
  }
  if (run.term_before.has_value() || !log.TermAt(run.before).has_value()) return std::nullopt;
  // Neighbours belong together if one leader has made both, or if both are committed.
  const bool are_committed = (run.before == log.before || IsCommittedAt(log, run.before, ancestry)) &&
                             IsCommittedAt(run, run.before + 1, ancestry);
  return are_committed || log.TermAt(run.before) == run.TermAt(run.before + 1) ? std::optional(run.before)
                                                                               : std::nullopt;
}

// Lets `log` end as `run` does. Returns false, and changes nothing, if they cannot be joined.
bool JoinRun(const LogRun& run, const joining::Ancestry& ancestry, LogRun* log) {
  const std::optional<raft::Index> common = LastCommonIndex(run, *log, ancestry);
  if (!common.has_value()) return false;
  log->entries.resize(*common - log->before);
  log->entries.insert(log->entries.end(), run.entries.begin() + static_cast<ptrdiff_t>(*common - run.before),
                      run.entries.end());
  return true;
}

bool JoinRunOverGap(const LogRun& run, const BorrowedRuns& borrowed, const joining::Ancestry& ancestry, LogRun* log) {
  if (borrowed.empty()) return false;
  LogRun bridged = *log;
  for (const auto& [key, bridge] : borrowed) {
    const bool adds_nothing = bridged.TermAt(bridge.last()) == bridge.TermAt(bridge.last());
    if (adds_nothing || !JoinRun(bridge, ancestry, &bridged) || !JoinRun(run, ancestry, &bridged)) continue;
    *log = std::move(bridged);
    return true;
  }
  return false;
}

}  // namespace

LogSalvage SalvageLog(raft::EntryId applied, const std::vector<LogRun>& own, const BorrowedRuns& borrowed,
                      const joining::Ancestry& ancestry) {
  LogSalvage salvage{.log = {.before = applied.index, .term_before = applied.term}};
  LogRun& log = salvage.log;
  std::vector<raft::Index> gaps;
  for (const LogRun& run : own) {
    if (JoinRun(run, ancestry, &log)) {
      gaps.clear();
    } else if (JoinRunOverGap(run, borrowed, ancestry, &log)) {
      gaps.clear();
      salvage.has_borrowed = true;
    } else {
      gaps.push_back(run.before);
    }
  }
  if (gaps.empty()) return salvage;
  salvage.resumes_after = std::ranges::min(gaps);
  salvage.wanted_through = std::ranges::max(gaps) + 1;
  // The damaged records may have replaced any entry that is not known to be committed.
  raft::Index& after = salvage.wanted_after = std::min(log.last(), salvage.resumes_after);
  while (after > log.before && !IsCommittedAt(log, after, ancestry)) after = after - 1;
  return salvage;
}

}  // namespace keel::server
