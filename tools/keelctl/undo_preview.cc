#include "tools/keelctl/undo_preview.h"

#include <map>
#include <sstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

struct VerdictTraits {
  bool writes = false;
  const char* label = "";
  const char* summary = "";
};

VerdictTraits TraitsOf(UndoVerdict verdict) {
  switch (verdict) {
    case UndoVerdict::kRestore:
      return {true, "restore  ", "to restore"};
    case UndoVerdict::kOverwrite:
      return {true, "overwrite", "to overwrite"};
    case UndoVerdict::kDelete:
      return {true, "delete   ", "to delete"};
    case UndoVerdict::kKeepChanged:
      return {false, "keep     ", "changed since, and left alone without --overwrite"};
    case UndoVerdict::kKeepNew:
      return {false, "keep     ", "created since, and left alone without --delete-new"};
    case UndoVerdict::kSkipLeased:
      return {false, "skip     ", "with a lease that has ended, and skipped without --drop-ended-leases"};
    case UndoVerdict::kSame:
      break;
  }
  return {false, "", "unchanged"};
}

std::string ShownPair(const KeyValue* pair) {
  constexpr size_t kValueBytes = 40;
  if (pair == nullptr) return "absent";
  return Shown(pair->value, kValueBytes) + (pair->lease == 0 ? "" : absl::StrCat(" on lease ", absl::Hex(pair->lease)));
}

// Remembers which leases have ended, because many keys share one.
class EndedLeases {
 public:
  explicit EndedLeases(Leases& leases) : leases_(leases) {}

  absl::StatusOr<bool> HasEnded(LeaseId id) {
    constexpr size_t kRememberedMax = 100000;
    if (const auto known = ended_.find(id); known != ended_.end()) return known->second;
    if (ended_.size() == kRememberedMax) ended_.clear();
    KEEL_ASSIGN_OR_RETURN(const LeaseTimeToLiveResponse lease, leases_.TimeToLive(id));
    return ended_[id] = lease.ttl_seconds < 0;
  }

 private:
  Leases& leases_;
  std::map<LeaseId, bool> ended_;
};

}  // namespace

absl::StatusOr<UndoPlan> PreviewUndo(Leases& leases, UndoPast past, PairCursor now, const UndoPreviewOptions& options,
                                     std::ostream& out, std::ostream& terminal) {
  KEEL_ASSIGN_OR_RETURN(ScratchFile file, OpenScratchFile());
  UndoPlan plan(std::move(file));
  EndedLeases ended(leases);
  std::map<UndoVerdict, int64_t> counts;
  // A short list waits until the progress bar has ended. A full one takes the bar's place.
  const bool lists_all = options.shown_keys == 0;
  std::ostringstream short_list;
  std::ostream& list = lists_all ? out : short_list;
  const auto decide = [&](const std::string& key, const KeyValue* then, const KeyValue* current) -> absl::Status {
    bool lease_has_ended = false;
    if (then != nullptr && then->lease != 0 && (current == nullptr || current->lease != then->lease)) {
      KEEL_ASSIGN_OR_RETURN(lease_has_ended, ended.HasEnded(then->lease));
    }
    const UndoVerdict verdict = DecideUndo(then, current, lease_has_ended, options.rules);
    if ((++counts[verdict] <= options.shown_keys || lists_all) && verdict != UndoVerdict::kSame) {
      list << TraitsOf(verdict).label << " " << Shown(key) << ": was " << ShownPair(then) << ", is "
           << ShownPair(current) << "\n";
    }
    if (!TraitsOf(verdict).writes) return absl::OkStatus();
    const int64_t seen = current == nullptr ? 0 : current->mod_revision;
    if (then == nullptr) return plan.Add({.key = key, .deletes = true, .seen_revision = seen});
    return plan.Add(
        {.key = key, .value = then->value, .lease = lease_has_ended ? 0 : then->lease, .seen_revision = seen});
  };
  {
    ProgressBar bar(terminal, "comparing");
    int64_t done = 0;
    KEEL_RETURN_IF_ERROR(
        JoinByKey(past.pairs, now, [&](const std::string& key, const KeyValue* then, const KeyValue* current) {
          if (then != nullptr && !lists_all) {
            ++done;
            bar.Show(done, past.keys, absl::StrCat(done, " keys"));
          }
          return Interrupt::happened() ? absl::CancelledError("interrupted") : decide(key, then, current);
        }));
  }
  out << short_list.str();
  for (const auto& [verdict, count] : counts) {
    const bool is_cut = !lists_all && count > options.shown_keys && verdict != UndoVerdict::kSame;
    out << count << (count == 1 ? " key " : " keys ") << TraitsOf(verdict).summary
        << (is_cut ? " (--show 0 lists all)\n" : "\n");
  }
  return plan;
}

}  // namespace keel::ctl
