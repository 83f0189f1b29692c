#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include "server/cluster/healing/way_out.h"
#include "tests/proof/sim/joining/site.h"

namespace keel::sim::join {

// An operator who does whatever `keelctl doctor` advises, even if waiting would have done. It keeps the account of the
// writes whose loss it has accepted: those that no member held when it gave its consent.
class Operator {
 public:
  Operator(World* world, Site* site) : world_(*world), site_(*site) {}

  std::optional<server::WayOut> AskDoctor() const;
  // Takes the advised step, and gives it time. Returns false if there is none, or if it is to mend a passing fault.
  bool FollowAdvice();
  // Requires that `state` holds every acknowledged write whose loss was not accepted.
  void CheckWrites(const State& state) const;

 private:
  void AcceptLoss();
  void Restore(const std::string& former_member);

  World& world_;
  Site& site_;
  std::set<int64_t> accepted_;
};

}  // namespace keel::sim::join
