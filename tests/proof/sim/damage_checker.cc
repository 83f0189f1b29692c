#include "tests/proof/sim/damage_checker.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace keel::sim {

DamageChecker::DamageChecker(Ledger* ledger, const std::vector<raft::EntryId>* committed)
    : ledger_(*ledger),
      committed_(*committed),
      only_damaged_(ledger, kNames[0]),
      gives_no_vote_(ledger, kNames[1]),
      restores_(ledger, kNames[2]) {}

void DamageChecker::OnDamageFound(const Member& member, const std::string& what) {
  only_damaged_.Require(WasDamaged(member.id()), [&] {
    return absl::StrCat("member ", member.node(), " finds damage, though nothing was done to its disk: ", what);
  });
}

void DamageChecker::OnRecovered(const Member& member, const storage::RaftLog::Recovered& found) {
  if (found.hard_state.abstains) OnDamageFound(member, "it abstains");
  if (!WasDamaged(member.id())) return;
  Disk& disk = disks_.at(member.id());
  disk.abstains = found.hard_state.abstains;
  disk.promised = std::max(disk.promised, member.durable_hard_state().term);
  for (size_t index = committed_.size() - 1; index > disk.owed.index.value(); --index) {
    if (member.durable().Covers(committed_[index])) disk.owed = committed_[index];
  }
}

void DamageChecker::OnStarted(const Member& member) {
  if (WasDamaged(member.id())) disks_.at(member.id()).has_unread_damage = false;
  // End the run if a rolled-back member is the only voter: it elects itself without a message for OnSend() to catch.
  if (IsForgetful(member.id()) && member.status().membership.voters == std::vector{member.id()}) EndRun();
}

void DamageChecker::OnWrite(const Member& member, const raft::HardState& hard_state) {
  if (!WasDamaged(member.id()) || hard_state.abstains) return;
  Disk& disk = disks_.at(member.id());
  if (!std::exchange(disk.abstains, false) || disk.is_rolled_back) return;
  restores_.Require(member.durable().Covers(disk.owed), [&] {
    return absl::StrCat("member ", member.node(), " votes again without the committed entry ", disk.owed.index.value());
  });
}

void DamageChecker::OnSend(const Member& member, const raft::Message& message) {
  if (!WasDamaged(member.id())) return;
  const Disk& disk = disks_.at(member.id());
  const auto* const request = std::get_if<raft::VoteRequest>(&message.body);
  const auto* const vote = std::get_if<raft::VoteResponse>(&message.body);
  if ((request != nullptr && request->pre_vote) || (vote != nullptr && (vote->pre_vote || !vote->granted))) return;
  const bool votes = request != nullptr || vote != nullptr;
  gives_no_vote_.Require(!votes || !member.durable_hard_state().abstains, [&] {
    return absl::StrCat("member ", member.node(), " votes in term ", message.term.value(), " while it abstains");
  });
  // A rollback is harmless once the log has an entry from a term newer than any the member had stored (`promised`).
  // That entry comes after every committed entry that the member had acknowledged.
  if (!disk.is_rolled_back || member.durable().last().term > disk.promised) return;
  const auto* const beat = std::get_if<raft::HeartbeatResponse>(&message.body);
  if (votes || message.term < disk.promised || (beat != nullptr && beat->condition_unmet)) EndRun();
}

void DamageChecker::EndRun() {
  ++ledger_.totals["runs ended by an unnoticed rollback"];
  throw RunStopped{};
}

}  // namespace keel::sim
