#include "server/cluster/healing/turns.h"

namespace keel::server {

TurnStep NextTurn(const joining::Standing& own, const Survey& survey) {
  const Fellows fellows(own, survey);
  bool is_alone = true;
  for (const joining::Standing* const other : fellows.all()) {
    if (other == &own || !other->asks_to_leave()) continue;
    if (other->member_id() < own.member_id()) return TurnStep::kStandBack;
    is_alone = false;
  }
  // A member that has just left may still seem connected, but does not answer as one that runs.
  const auto stays = [&own](const joining::Standing& other) {
    return &other != &own && !other.waits() && CanVote(other);
  };
  const bool is_spared = own.voters_size() <= 2 || fellows.CanElect(stays);  // Of two voters, neither can be spared.
  return own.asks_to_leave() && is_alone && is_spared ? TurnStep::kLeave : TurnStep::kAsk;
}

}  // namespace keel::server
