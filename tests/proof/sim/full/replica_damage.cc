// Damages a replica's data directory, and handles the exits that the damage causes.

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "storage/log/vote_file.h"
#include "tests/proof/sim/full/replica_parts.h"
#include "tests/proof/sim/log_damage.h"

namespace keel::sim {

void Replica::CopyDirectory() {
  copy_ = {
      .files = disk_.Save(), .state = medium_->DurableImage(), .directory = directory_, .seen_starts = seen_starts_};
}

bool Replica::Damage(FaultKind kind) {
  const bool restores = kind == FaultKind::kRollback || kind == FaultKind::kOlderLog || kind == FaultKind::kOlderState;
  if (is_retired_ || directory_.id == 0 || (restores && copy_.files == nullptr)) return false;
  const bool keeps_cache = is_up() && random_.Chance(0.5);
  if (restores || kind == FaultKind::kWipe || kind == FaultKind::kLostState || random_.Chance(0.6)) {
    keeps_cache ? Kill() : PowerCut(static_cast<SimDisk::Loss>(random_.Below(4)));
  }
  was_damaged_ = has_unread_damage_ = true;
  foundings_.OnDamaged(node_);
  switch (kind) {
    case FaultKind::kWipe:
      disk_.Wipe();
      copy_ = {};
      directory_ = {};
      seen_starts_.clear();
      forgotten_term_ = highest_term_ = raft::Term(0);
      may_be_refused_ = true;
      [[fallthrough]];
    case FaultKind::kLostState:
      medium_ = std::make_shared<storage::MemoryMedium>();
      break;
    case FaultKind::kRollback:
      disk_.Load(*copy_.files);
      directory_ = copy_.directory;
      seen_starts_ = copy_.seen_starts;
      Forget();
      [[fallthrough]];
    case FaultKind::kOlderState:
      medium_ = copy_.state->DurableImage();
      break;
    case FaultKind::kOlderLog: {
      disk_.Load(*copy_.files, kLogFiles);
      // Restart now if the vote file is current, because that file lets the member detect that its log is old.
      // Otherwise treat the fault as a rollback of the whole directory.
      const std::string* const vote = disk_.Content(kVotePath);
      keeps_cache&& vote != nullptr&& storage::DecodeVoteRecord(*vote) ? Start() : Forget();
      break;
    }
    default:
      world_.Trace(node_, ": ", DamageLogFiles(kind, &disk_, &random_));
  }
  if (random_.Chance(0.1)) disk_.FlipBit("./FOUNDING", 0, UINT64_MAX);
  if (random_.Chance(0.1)) disk_.Lose("./FOUNDING");
  return true;
}

void Replica::Forget() {
  forgotten_term_ = highest_term_;
  may_be_refused_ = true;
}

bool Replica::is_sound() const {
  return !is_retired_ && !has_unread_damage_ && !abstains_ && !is_forgetful() && founding_id_ != 0 &&
         founding_id_ == foundings_.first();
}

void Replica::OnTurn() {
  if (!is_up()) return;
  const raft::CoreStatus& status = raft().core_status();
  highest_term_ = std::max(highest_term_, status.term);
  abstains_ = status.abstains;
  if (is_forgetful() && status.membership.voters == std::vector{id()}) EndRunByRollback();
}

void Replica::CheckPromises(const PeerStream& stream, const raft::Message& message) {
  if (stream.forgotten_term.value() == 0) return;
  const auto* const request = std::get_if<raft::VoteRequest>(&message.body);
  const auto* const vote = std::get_if<raft::VoteResponse>(&message.body);
  const auto* const beat = std::get_if<raft::HeartbeatResponse>(&message.body);
  if ((request != nullptr && request->pre_vote) || (vote != nullptr && (vote->pre_vote || !vote->granted))) return;
  if (request != nullptr || vote != nullptr || message.term < stream.forgotten_term ||
      (beat != nullptr && beat->condition_unmet)) {
    EndRunByRollback();
  }
}

void Replica::EndRunByRollback() {
  ++ledger_.totals["runs ended by an unnoticed rollback"];
  throw RunStopped{};
}

void Replica::OnDamageFound(const std::string& what) {
  world_.Trace(node_, " finds damage: ", what);
  only_damaged_.Require(was_damaged_, [&] { return absl::StrCat("member ", node_, ": ", what); });
}

void Replica::OnFatal(const absl::Status& why) {
  if (why == raft::ForgottenEntriesError()) return GiveUp(why.ToString());
  // After injected damage any error counts as damage, because a file that vanishes at run time does not give kDataLoss.
  if (!absl::IsDataLoss(why) && !has_unread_damage_) return Fail(why);
  OnDamageFound(why.ToString());
  Exit();
}

void Replica::OnRefused(const absl::Status& why) {
  // Tolerate an unknown sender if the membership can change, because members learn of a change at different times.
  if (options_.sim.spares > 0 && absl::EndsWith(why.message(), "the sender is no member")) return;
  if (why != raft::ForgottenEntriesError()) throw Violation{"messages-accepted", std::string(why.message())};
}

void Replica::Exit() {
  After(0, [this] {
    Kill();
    host_.restart();
  });
}

void Replica::GiveUp(const std::string& why) {
  only_forgetful_.Require(may_be_refused_, [&] { return absl::StrCat("member ", node_, ": ", why); });
  Retire(why);
}

void Replica::Retire(const std::string& why) {
  world_.Trace(node_, " ends for good: ", why);
  is_retired_ = true;
  Exit();
}

}  // namespace keel::sim
