#include "tests/proof/sim/full/foundings.h"

#include "absl/strings/str_cat.h"

namespace keel::sim {

Foundings::Foundings(World* world, Ledger* ledger, bool waits_for_all, int initial_members)
    : world_(*world),
      ledger_(*ledger),
      waits_for_all_(waits_for_all),
      initial_members_(initial_members),
      one_cluster_(ledger, "no-second-cluster"),
      one_directory_(ledger, "one-directory-per-member"),
      never_mix_(ledger, "foundings-never-mix"),
      second_founding_(ledger, "second-founding") {}

Oracle& Foundings::OracleOf(uint64_t id) {
  return oracles_.try_emplace(id == first_ ? 0 : id, &world_, &ledger_).first->second;
}

void Foundings::OnAdmitted(int node, uint64_t directory_id, uint64_t id) {
  if (has_damage_ && id == fingerprint_) return;
  if (first_ == 0) first_ = id;
  ids_[node] = id;
  one_directory_.Require(directories_.try_emplace({id, node}, directory_id).first->second == directory_id,
                         [&] { return absl::StrCat("a founding admits a second directory of member ", node); });
  for (const auto& other : ids_) {
    second_founding_.Reached(other.second != id);
    if (has_damage_ && !waits_for_all_) continue;
    // The flags name no member that joined later. So nothing can stop initial members that have all lost their data.
    const bool has_later_member = node > initial_members_ || other.first > initial_members_;
    if (has_later_member && std::cmp_equal(damaged_initial_members_.size(), initial_members_)) continue;
    one_cluster_.Require(other.second == id, [&] {
      return absl::StrCat("members ", node, " and ", other.first, " belong to different foundings");
    });
  }
}

void Foundings::OnAccepted(int node, uint64_t id, int caller, uint64_t callers_id) {
  never_mix_.Require(id == callers_id,
                     [&] { return absl::StrCat("member ", node, " accepts member ", caller, " of another founding"); });
}

void Foundings::OnDamaged(int node) {
  has_damage_ = true;
  if (node <= initial_members_) damaged_initial_members_.insert(node);
  ids_.erase(node);
}

}  // namespace keel::sim
