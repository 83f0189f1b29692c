#pragma once

// Two majorities of one cluster can serve while they cannot reach each other: after a recovery, an accepted loss or a
// start on older copies. When they meet, the side that has begun to serve later stops, as it would not have started had
// it seen the other one. This does no I/O.

#include <optional>
#include "server/cluster/healing/standing.h"

namespace keel::server {

// Returns true if `lister` has any member at the address of `process`, so that all of its side call there.
bool Claims(const joining::Standing& lister, const joining::Standing& process);

// Says since when a side serves. A starting member takes it over from its side, so it outlasts a rolling restart.
struct Tenure {
  static constexpr int64_t kNever = INT64_MAX;

  int64_t since = kNever;       // As Standing.serves_since.
  uint64_t rollback_index = 0;  // A later rollback ends it.
};
Tenure TenureOf(const Fellows& side);

// Returns true if `founder` is a member of the cluster of `lister` that has lost its directory, and has begun empty
// under its first flags: alone, or on a retired host while some of those members are missing. Nobody has consented to
// that, so it outranks no majority, however long it has served.
bool HasFoundedAgain(const joining::Standing& founder, const joining::Standing& lister);

// Returns true if the side of `member` yields to that of `other`, however long it has served: it has founded the
// cluster again, or its leader has evidently been set back with its memory.
bool HasFalseTenure(const joining::Standing& member, const joining::Standing& other);

// Returns false if `other` is of a cluster that only has the same id, because old flags have been used again at retired
// addresses.
bool Compete(const joining::Standing& one, const joining::Standing& other);

// Returns the doubtful heir of the founding of `own`, unless another answer could stop that member too.
std::optional<joining::DoubtfulHeir> FindDoubtfulHeir(const joining::Standing& own, const Survey& survey);

// Returns true if the heir's recovery does not replace `side`. Either the heir is a copy, because its original is in
// `side`, at its listed address and with all that the heir had. Or `side` has removed it, and has a sound majority.
bool IsVoid(const joining::DoubtfulHeir& heir, const Fellows& side);
// Returns true if `member` is such an heir.
bool HasVoidRecovery(const joining::Standing& member, const Fellows& side);

// Returns true if `other` has committed the last entry of `member` that may be a client's write.
bool HasNoWriteBeyond(const joining::Standing& member, const joining::Standing& other);

// Returns true if `side` runs, has begun to serve without entries that `other` had committed by then, and has had
// neither a client's write nor an operator's consent since. Such a side gives stale answers, and loses nothing by
// stopping. It must also count on a member of `other`, or `other` must have grown from it and still count on it. That
// is because copies of a whole cluster look like a cluster that has moved.
bool IsIdleBehind(const Fellows& side, const Fellows& other);

// Returns a member whose side outranks that of `own`, or null. That member has a leader, unless it is of a sound
// majority and the side of `own` IsIdleBehind() it.
const joining::Standing* ElderRival(const joining::Standing& own, const Survey& survey);

// Copies of a cluster's volumes know only the originals' addresses. If an original that is still starting told them of
// each other, they would elect a leader, and take the originals' places.
bool MayTellOfCallers(const joining::Standing& own, const joining::Request& request);

// Copies of a cluster's volumes may serve at other addresses. Returns the survey without them, if a leader lists the
// starting member at its own address, has a majority without it, and its side does not have to yield to them. It also
// leaves out a member that HasVoidRecovery().
Survey WithoutClones(const joining::Standing& own, const Survey& survey);

}  // namespace keel::server
