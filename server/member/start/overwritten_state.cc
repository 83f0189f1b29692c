#include "server/member/start/overwritten_state.h"

#include <algorithm>
#include <utility>
#include <vector>
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/member/bootstrap.h"

namespace keel::server {

absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenBesideLaterStates(storage::DataDir& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> folders, storage::SetLaterStatesAside(dir.state_dir()));
  for (const std::string& folder : folders) {
    KEEL_LOG_WARN(
        "an older copy has been written over the state; the later state is kept (docs/outage.md, \"Older copies\")",
        {{"path", folder}});
  }
  return OpenStore(dir);
}

void CompareWithLaterStates(const std::string& state_dir, const std::vector<storage::LaterState>& states,
                            Situation* found) {
  joining::Standing& own = found->own;
  const auto end_of = [](const storage::LaterState& state) {
    return std::pair(state.applied.term, state.applied.index);
  };
  const auto furthest = std::ranges::max_element(states, {}, end_of);
  if (furthest == states.end() || end_of(*furthest) <= LogEnd(own)) return;
  const auto [term, index] = end_of(*furthest);
  own.set_later_state_index(index);
  own.set_later_state_folder(furthest->folder);
  if (index > own.forgotten_index()) {
    own.set_forgotten_index(index);
    own.set_forgotten_term(term);
    own.clear_forgotten_leader();
  }
  own.set_synced_index(std::max(own.synced_index(), index));
  // A damaged member does not vote anyway, and one that is set back has its cause already.
  if (!CanVote(own) || !HasState(own) || !found->damage.empty()) return;
  own.set_is_set_back(true);
  found->damage = absl::StrCat("the log ends with entry ", own.last_index(), ", but ", state_dir, "/", furthest->folder,
                               " had reached entry ", index);
}

}  // namespace keel::server
