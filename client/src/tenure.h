#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "client/src/core.h"
#include "client/src/session_core.h"
#include "keel/txn.h"

namespace keel::client {

// Finds out that a holder has lost its grant although its session's clock still runs: the key was deleted, the lease
// was revoked, or the cluster was rolled back. Every recipe that holds something has one.
//
// It watches the key, and reads it whenever a stream begins or fails. It relies on no history and no order of
// revisions, so compactions and restores need no special case. A grant that ends within a moment costs no request.
//
// Thread-compatible. No call blocks or calls back, so the owner may hold its own lock.
class Tenure {
 public:
  struct Claim {
    std::string key;
    int64_t token = 0;  // The create_revision of the key.
    // An older key with this prefix excludes the holder, and a restore can bring one back. It may be empty.
    std::string rivals;
  };

  Tenure(Core& core, std::shared_ptr<SessionCore> session);
  ~Tenure() { End(); }
  Tenure(const Tenure&) = delete;
  Tenure& operator=(const Tenure&) = delete;

  // Observes a grant in place of the last one.
  void Begin(Claim claim);
  // Stops observing. A holder calls it before it deletes its own key.
  void End();

  // Returns whether the last grant was found lost before End().
  bool is_lost() const;
  // Returns the condition that `key` has this token. It never holds for a token of 0, nor once the grant is lost,
  // because after a restore the key and the token may exist without the grant.
  Compare IsOwner(const std::string& key, int64_t token) const;
  // Returns the transaction that deletes the key of the last grant, unless it has become somebody else's.
  Txn Release(const std::string& key, int64_t token) const;

 private:
  class Lookout;

  Core& core_;
  const std::shared_ptr<SessionCore> session_;
  std::shared_ptr<Lookout> lookout_;  // Pending callbacks share it.
};

}  // namespace keel::client
