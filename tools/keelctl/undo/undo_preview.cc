#include "tools/keelctl/undo/undo_preview.h"

#include <map>
#include <sstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

struct VerdictTraits {
  const char* label = "";
  const char* summary = "";
};

VerdictTraits TraitsOf(api::UndoStep::Verdict verdict) {
  switch (verdict) {
    case api::UndoStep::RESTORE:
      return {"restore  ", "to restore"};
    case api::UndoStep::OVERWRITE:
      return {"overwrite", "to overwrite"};
    case api::UndoStep::DELETE:
      return {"delete   ", "to delete"};
    case api::UndoStep::KEEP_CHANGED:
      return {"keep     ", "changed since, and left alone without --overwrite"};
    case api::UndoStep::KEEP_NEW:
      return {"keep     ", "created since, and left alone without --delete-new"};
    case api::UndoStep::SKIP_LEASED:
      return {"skip     ", "with a lease that has ended, and skipped without --drop-ended-leases"};
    case api::UndoStep::SKIP_TIED:
      return {"skip     ",
              "skipped as part of a session or a registered instance, which only its client can make again"};
    default:
      break;
  }
  return {"", "unchanged"};
}

std::string ShownObject(const api::Object& object) {
  constexpr size_t kValueBytes = 40;
  if (object.key().empty()) return "absent";
  return absl::StrCat(Shown(object.value(), kValueBytes),
                      object.lease() == 0 ? "" : absl::StrCat(" on lease ", absl::Hex(object.lease())),
                      object.remark().empty() ? "" : " ", object.remark());
}

}  // namespace

absl::StatusOr<UndoPlan> PreviewUndo(objects::Keyspace& keys, const objects::Selection& selection, objects::Cursor past,
                                     objects::Cursor now, const UndoPreviewOptions& options, std::ostream& out,
                                     std::ostream& terminal) {
  KEEL_ASSIGN_OR_RETURN(ScratchFile file, OpenScratchFile());
  UndoPlan plan(std::move(file));
  api::UndoRules rules;
  rules.set_overwrite(options.overwrite);
  rules.set_delete_new(options.delete_new);
  rules.set_drop_ended_leases(options.drop_ended_leases);
  std::map<api::UndoStep::Verdict, int64_t> counts;
  // A short list waits until the progress bar has ended. A full one takes the bar's place.
  const bool lists_all = options.shown_keys == 0;
  std::ostringstream short_list;
  std::ostream& list = lists_all ? out : short_list;
  {
    ProgressBar bar(terminal, "comparing");
    int64_t done = 0;
    const auto take = [&, total = past.count()](const api::UndoStep& step) {
      if (Interrupt::happened()) return absl::CancelledError("interrupted");
      if (step.has_past() && !lists_all) {
        ++done;
        bar.Show(done, total, absl::StrCat(done, " keys"));
      }
      if ((++counts[step.verdict()] <= options.shown_keys || lists_all) && step.verdict() != api::UndoStep::SAME) {
        list << TraitsOf(step.verdict()).label << " "
             << Shown(objects::NameOf(step.has_past() ? step.past() : step.now())) << ": was "
             << ShownObject(step.past()) << ", is " << ShownObject(step.now()) << "\n";
      }
      const std::optional<api::ObjectChange> change = objects::ChangeOf(step);
      return change.has_value() ? plan.Add(*change) : absl::OkStatus();
    };
    KEEL_RETURN_IF_ERROR(objects::PlanUndo(keys, selection, std::move(past), std::move(now), rules, take));
  }
  out << short_list.str();
  for (const auto& [verdict, count] : counts) {
    const bool is_cut = !lists_all && count > options.shown_keys && verdict != api::UndoStep::SAME;
    out << count << (count == 1 ? " key " : " keys ") << TraitsOf(verdict).summary
        << (is_cut ? " (--show 0 lists all)\n" : "\n");
  }
  return plan;
}

}  // namespace keel::ctl
