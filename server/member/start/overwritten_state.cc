#include "server/member/start/overwritten_state.h"

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/member/bootstrap.h"
#include "storage/state/later_state.h"

namespace keel::server {

absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenBesideLaterStates(storage::DataDir& dir, JoinFile* file) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<storage::LaterState> states, storage::SetLaterStatesAside(dir.state_dir()));
  for (const storage::LaterState& state : states) {
    KEEL_LOG_WARN(
        "an older copy has been written over the state; the later state is kept (docs/outage.md, \"Older copies\")",
        {{"path", state.folder}, {"applied-index", state.applied.index}});
    KEEL_RETURN_IF_ERROR(file->Update([&state](joining::Record& record) {
      if (state.applied.index <= record.later_state().index()) return;
      joining::LaterState& noted = *record.mutable_later_state();
      noted.set_folder(std::filesystem::path(state.folder).filename());
      noted.set_term(state.applied.term);
      noted.set_index(state.applied.index);
    }));
  }
  return OpenStore(dir);
}

void CompareWithLaterState(const joining::LaterState& later, const std::string& state_dir, Situation* found) {
  joining::Standing& own = found->own;
  if (std::pair(later.term(), later.index()) <= LogEnd(own)) return;
  const std::string folder = absl::StrCat(state_dir, "/", later.folder());
  if (std::error_code ignored; std::filesystem::exists(folder, ignored)) own.set_later_state_index(later.index());
  if (later.index() > own.forgotten_index()) {
    own.set_forgotten_index(later.index());
    own.set_forgotten_term(later.term());
  }
  own.set_synced_index(std::max(own.synced_index(), later.index()));
  // A damaged member does not vote anyway, and one that is set back has its cause already.
  if (!CanVote(own) || !HasState(own) || !found->damage.empty()) return;
  own.set_is_set_back(true);
  found->damage = absl::StrCat("the log ends with entry ", own.last_index(), ", but ", folder, " had reached entry ",
                               later.index());
}

}  // namespace keel::server
