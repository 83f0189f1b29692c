#include "storage/log/diagnosis.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "raft/mutant.h"

namespace keel::storage {
namespace {

LogPosition EndOf(const RecoveredLog& log) {
  if (log.segments.empty()) return {};
  return {.sequence = log.segments.active().header.sequence, .offset = log.segments.active().end};
}

// Rereads `log` from a segment after the damage, provided that all skipped entries are already applied.
absl::Status SkipAppliedDamage(Disk& disk, const std::string& dir, raft::Index applied, RecoveredLog* log) {
  const std::vector<uint64_t> sequences = log->sequences;
  for (const uint64_t first : sequences) {
    if (log->damage.ok() || first <= EndOf(*log).sequence) continue;
    KEEL_ASSIGN_OR_RETURN(RecoveredLog later, RecoverLog(disk, dir, first));
    if (later.facts.start.index > applied) break;
    if (!later.segments.empty()) *log = std::move(later);
  }
  return absl::OkStatus();
}

// Returns why the last writes may be missing from `log`, or an empty string if the log is complete.
std::string WhyEndIsDoubtful(const RecoveredLog& log, const std::optional<VoteRecord>& copy,
                             const RaftLogOptions& options) {
  if (!log.damage.ok()) return std::string(log.damage.message());
  if (KEEL_MUTANT(kLostLogUnnoticed)) return "";
  if (log.segments.empty() && (copy || options.starts > 0))
    return absl::StrCat("the log in ", options.dir, " is missing");
  if (!copy || !(EndOf(log) < copy->synced)) return "";
  return absl::StrCat(log.segments.active().path, " ends at offset ", EndOf(log).offset,
                      ", but the log was synced up to offset ", copy->synced.offset, " of ",
                      SegmentName(copy->synced.sequence));
}

std::string DoubtfulEntries(raft::Index held, const std::optional<VoteRecord>& copy) {
  std::string text = absl::StrCat("; entries after ", held.value(), " may be lost");
  if (copy) absl::StrAppend(&text, " (the last one known to have been synced is ", copy->last.value(), ")");
  return text;
}

}  // namespace

absl::StatusOr<LogDiagnosis> DiagnoseLog(Disk& disk, const RaftLogOptions& options) {
  KEEL_ASSIGN_OR_RETURN(const std::optional<VoteRecord> copy, VoteFile(&disk, options.vote_path).Read());
  LogDiagnosis found;
  RecoveredLog& log = found.log;
  if (copy) found.synced = copy->last;
  if (!absl::IsNotFound(disk.List(options.dir).status())) {
    KEEL_ASSIGN_OR_RETURN(log, RecoverLog(disk, options.dir));
  }
  const absl::Status first_damage = log.damage;
  if (options.applied) KEEL_RETURN_IF_ERROR(SkipAppliedDamage(disk, options.dir, options.applied->index, &log));
  const raft::Index applied = options.applied.value_or(log.facts.start).index;
  const bool has_gap = applied < log.facts.start.index;

  if (const std::string why = WhyEndIsDoubtful(log, copy, options); !why.empty()) {
    // Trusts the vote file only if the member's latest run wrote it. An older version may have voted without updating
    // it.
    const bool knows_vote = copy && copy->start >= options.starts;
    found.damage = {.loss = knows_vote ? LogDamage::Loss::kEntries : LogDamage::Loss::kVote,
                    .what = why + DoubtfulEntries(has_gap ? applied : std::max(applied, log.facts.last), copy)};
  } else if (has_gap) {
    const std::string state =
        applied == raft::Index(0) ? "is missing" : absl::StrCat("ends with entry ", applied.value());
    found.damage = {.what = absl::StrCat("the state ", state, ", and the log in ", options.dir, " begins after entry ",
                                         log.facts.start.index.value(), DoubtfulEntries(applied, copy))};
  } else {
    if (!first_damage.ok()) {
      found.damage = {.loss = LogDamage::Loss::kNothing, .what = std::string(first_damage.message())};
      found.to_set_aside = std::exchange(log.obsolete, {});
    }
    return found;
  }

  for (const uint64_t sequence : log.sequences) {
    found.to_set_aside.push_back(absl::StrCat(options.dir, "/", SegmentName(sequence)));
  }
  log.obsolete.clear();
  raft::HardState& state = log.facts.hard_state;
  if (copy) log.next_sequence = std::max(log.next_sequence, copy->synced.sequence + 1);
  if (copy && (copy->term > state.term || (copy->term == state.term && state.vote == raft::kNobody))) {
    state.term = copy->term;
    state.vote = copy->vote;
  }
  return found;
}

}  // namespace keel::storage
