#include "server/cluster/healing/decision.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "server/cluster/founding/founder.h"
#include "server/cluster/healing/findings.h"
#include "server/cluster/healing/naming.h"
#include "server/cluster/healing/restore_advice.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/healing/side_rules.h"
#include "storage/data_dir.h"

namespace keel::server {
namespace {

using joining::Standing;

constexpr double kTimeoutsForArchive = 30;
// A cluster whose members have all left the addresses of --join calls those within this time (SeedWatch).
constexpr double kTimeoutsToBeCalled = 2;

// The rules are in the order of the table in README.md.
class StartRules : private Findings {
 public:
  explicit StartRules(const Findings& findings) : Findings(findings) {}

  Decision Apply() const {
    if (own_.state() == Standing::UNREADABLE) return Unreadable();
    if (own_.cluster_id() == 0) return Empty();
    for (const auto rule :
         {&StartRules::Drill, &StartRules::Misnamed, &StartRules::OtherSides, &StartRules::Repair,
          &StartRules::LeftBehind, &StartRules::Borrowing, &StartRules::Consent, &StartRules::Damaged}) {
      if (Verdict decision = (this->*rule)(); decision.has_value()) return *std::move(decision);
    }
    if (own_.is_set_back()) return RunOlderCopy();
    if (own_.waits() && fellows_.Newest(&Standing::reads_archive) != nullptr && Leader() == nullptr && !HasWaited())
      return {kWait, "looking for later writes in the archive"};
    // A member that has refused a leader may not know that leader's address until the leader calls again.
    if (own_.waits() && now_.record.refused_term() != 0 && !HasWaited())
      return {kWait, "looking for the leader that this member has refused"};
    if (!flags_.forces || !own_.waits()) return {};
    return {kRun, absl::StrCat("ignoring --force-new-cluster, because ",
                               AwaitsFounding() ? "this cluster has never served; a restore with only this member in "
                                                  "--initial-cluster needs no such flag"
                                                : "the last start had it too; remove the flag")};
  }

 private:
  using enum Decision::Step;

  // A late volume covers the part that peers have repaired in its absence. Nobody would unmount it again.
  Decision Unreadable() const {
    if (now_.has_exchanged_part && HasWaited() && Leader() != nullptr && fellows_.CanElect(CanVote))
      return {kPassOver, "another volume has taken the place of the log or the state, and the others can repair it"};
    return {kWait, TroubleOf(own_) + "; its log names the cause"};
  }

  Decision Empty() const {
    if (now_.has_had_data && !now_.record.has_left()) {
      return {kWait, "the data directory has disappeared; mount it again, or restart the member to begin without it"};
    }
    if (flags_.joins) return now_.first_data.has_value() ? Form(*now_.first_data) : Decision{kApply};
    const Standing* const newest = NewestList(survey_);
    if (newest == nullptr && flags_.expects_cluster) {
      return {.step = kRefuse,
              .reason = absl::StrCat("could not retrieve cluster information from the given URLs: no member of "
                                     "--initial-cluster answers (",
                                     absl::StrJoin(survey_.errors, "; "),
                                     "); start this one when they run. A member that refuses a certificate logs why, "
                                     "for example that its --peer-cert-allowed-cn lacks the name"),
              .code = absl::StatusCode::kUnavailable};
    }
    if (newest == nullptr) {
      if (survey_.silent.empty()) return Found();
      return {kWait, "a member of a cluster has called this address, but does not answer: " + survey_.silent.front()};
    }
    const bool is_meant = flags_.expects_cluster || newest->cluster_id() == flags_.cluster_id;
    for (const Standing::Member& listed : newest->members()) {
      if (!IsAt(listed, own_) && (listed.id() != flags_.member_id || flags_.expects_cluster || !is_meant)) continue;
      if (listed.directory_id() != 0) return {kRefuse, LostDirectoryText(listed.id(), newest->cluster_id())};
      if (flags_.expects_cluster || (is_meant && listed.id() == flags_.member_id) || !newest->has_leader()) continue;
      return {kRefuse,
              absl::StrFormat("cluster ID mismatch: cluster %x expects member %x at this address, but the flags "
                              "describe a new one; start with --initial-cluster-state=existing, or stop %s",
                              newest->cluster_id(), listed.id(), newest->name())};
    }
    if (flags_.expects_cluster) return {kEnter};
    // The only initial member would found its cluster again without asking anybody.
    const bool is_listed = std::ranges::count(newest->members(), flags_.member_id, &Standing::Member::id) > 0;
    return is_meant && !is_listed ? Decision{kRetire} : Found();
  }
  Decision Form(const FirstData& data) const {
    if (now_.waited < kTimeoutsToBeCalled) return {kWait, "listening for a cluster that has left these addresses"};
    const std::optional<std::string> cause = WhyNotBegin(own_, data, flags_.forms_empty, survey_);
    const std::optional<std::string> leftover = FindLeftoverRestore(own_, data, survey_);
    if (!cause.has_value()) return leftover.has_value() ? Decision{kWait, *leftover} : Decision{kFound};
    return {.step = kWait,
            .reason =
                data.restore_from.empty()
                    ? "an archive or a backup may hold the cluster's writes, so it needs --restore-from, or its volume"
                    : kNotRestored,
            .cause = *cause};
  }
  Decision Found() const {
    const auto is_member = [this](const Standing& other) {
      return other.cluster_id() == flags_.cluster_id && !AwaitsAdmission(other);
    };
    if (absl::c_any_of(survey_.answers, is_member)) return {kFound};
    if (!now_.former_peers.empty()) {
      return {kWait, absl::StrCat("the data directory is empty, but this member has served with ",
                                  absl::StrJoin(now_.former_peers, ", "),
                                  ", which its flags omit; to return to that cluster, start those and replace this "
                                  "member (docs/membership.md), or restart it with --form-empty to begin a new one")};
    }
    if (own_.reads_archive() && !HasWaited()) return {kWait, "looking for an earlier cluster in the archive"};
    const bool peer_has_archive =
        !flags_.forms_empty && absl::c_any_of(survey_.answers, std::mem_fn(&Standing::archive_is_in_use));
    if (!now_.is_archived && !peer_has_archive) return {kFound};
    return {kWait,
            "the data directory is empty, but the archive holds writes of this cluster; bring back the members' data, "
            "or restore them with `keelctl restore` (docs/outage.md), or restart them with --form-empty to begin "
            "without data"};
  }

  // The original's peers and clients must not take the drill for it.
  Verdict Drill() const {
    if (!flags_.drills || now_.record.is_drill()) return std::nullopt;
    if (!now_.shared_address.empty()) return Decision{kRefuse, SharedAddressText(now_.shared_address)};
    return HasState(own_) && (now_.is_removed || own_.is_unlisted()) ? Verdict(Decision{kTakeSeat}) : std::nullopt;
  }

  Verdict Misnamed() const {
    if (now_.last_name.empty() || flags_.drills || (IsForced() && IsOutage())) return std::nullopt;
    if (!TakesAnothersName(own_, now_.names, survey_)) return std::nullopt;
    return Decision{.step = kWait, .reason = MisnamedText(own_.name(), now_.last_name), .is_misnamed = true};
  }

  Verdict OtherSides() const { return DecideOnOtherSides(*this); }

  Verdict Repair() const {
    const bool may_return = own_.state() == Standing::MISSING || own_.log() == Standing::MISSING;
    if ((may_return || !own_.waits()) && !HasWaited()) return std::nullopt;
    // A sound state is kept for as long as a peer may yet lend the damaged entries.
    if (Verdict copy = CopyState(); copy.has_value() && (own_.state() != Standing::SOUND || HasWaited())) return copy;
    const Standing* const leader = Leader();
    if (MayRun() || leader == nullptr) return std::nullopt;
    if (now_.has_lost_vote) {
      if (flags_.joins) return JoinAnew("the member has lost its log and its vote");
      return Lost(storage::kLostMemberAdvice);
    }
    // A volume that may come back is given up only if the others could elect a leader without this member.
    if (own_.log() == Standing::MISSING && IsVoter(own_) && !fellows_.CanElect(CanVote)) return std::nullopt;
    // Without a donor the log has to go with the state. That happens beside older versions, and after an accepted loss.
    if (own_.state() != Standing::SOUND && (!HasWaited() || leader->state() != Standing::SOUND)) return std::nullopt;
    return Decision{kRepair, TroubleOf(own_)};
  }
  // A log that has been rebuilt runs without a vote until a leader has completed it.
  bool MayRun() const {
    return !own_.waits() || IsSound() || (own_.state() == Standing::SOUND && own_.log() == Standing::DOUBTFUL);
  }

  // Such members could elect a leader that lacks the cluster's later writes.
  Verdict LeftBehind() const {
    const bool votes = CanVote(own_) && IsVoter(own_) && HasState(own_);
    if (const Standing* const witness = fellows_.WitnessOfLoss(); witness != nullptr && votes) {
      return Decision{
          .step = kWait,
          .reason = witness->name() + (witness->superseded_start() != 0
                                           ? " has found in its archive that the cluster has gone on elsewhere"
                                           : " has committed entries that the voters lack, so some are older copies"),
          .witness = AsWitness(*witness)};
    }
    // Voters that start together could elect a leader before they look again. An absent one may yet hold the entries.
    if (const Standing* const archivist = fellows_.ArchivistOfLoss();
        archivist != nullptr && votes && own_.waits() && !IsLastResort() && !IsForced()) {
      return Decision{kWait, archivist->name() + " has archived entries that no voter which answers holds"};
    }
    // The members of a side stop one after the other, so its last leader must not call the first ones back.
    const bool is_led = Leader() != nullptr && (!own_.has_yielded() || fellows_.CanElect(&Standing::has_leader));
    const bool is_cleared = IsSupersededInDoubt(own_) && IsVoid(own_.doubtful_heir(), fellows_);
    if (!(own_.is_set_back() || (own_.is_superseded() && !is_cleared)) || is_led || fellows_.NextSetBack() == &own_)
      return std::nullopt;
    if (IsLastResort() || (IsForced() && IsOutage())) return std::nullopt;
    if (own_.has_yielded() && FindAnswer(&Standing::leads) != nullptr) {
      return Decision{kWait, TroubleOf(own_) +
                                 "; to keep the serving side, stop this member, and add it there with an empty "
                                 "directory (docs/outage.md, \"Two sides\")"};
    }
    return Decision{kWait, TroubleOf(own_) + "; it waits for the members that may hold later writes"};
  }

  // Without a rollback, the cluster would give out revisions and fencing tokens a second time.
  Decision RunOlderCopy() const {
    Decision decision{kRun, "starting from an older copy of the data directory"};
    const Standing* const debtor = fellows_.Newest(&Standing::unasked_rollback_id);
    const Standing* const proof = fellows_.ProofOfGoingBack();
    // The data of a former release opens unchanged, however often it is copied to the same place.
    if (debtor == nullptr && (proof == nullptr || now_.record.started_at() == 0)) return decision;
    decision.unasked_rollback = debtor != nullptr ? debtor->unasked_rollback_id() : 0;
    decision.reason += "; no member has the later writes, so the cluster ends its sessions and advances its revision";
    return decision;
  }

  // Without peers nothing else keeps the member waiting until its archive has answered.
  Verdict Borrowing() const {
    if (!now_.has_no_peers || MayRun() || !own_.awaits_archive() || !HasState(own_) || own_.log() == Standing::SOUND ||
        now_.waited >= kTimeoutsForArchive)
      return std::nullopt;
    return Decision{kWait, TroubleOf(own_) + "; it is looking for the entries in its archive"};
  }

  Verdict Consent() const {
    const bool accepts = flags_.Accept(own_.loss_token());
    if (!accepts && !AsksToRecover()) return std::nullopt;
    if (const std::string objection = Objection(); !objection.empty()) {
      if (IsForced() && IsOutage()) {
        return Decision{kRefuse, absl::StrCat("--force-new-cluster is refused, because ", objection,
                                              "; start without the flag, and run `keelctl doctor`")};
      }
      if (own_.is_set_back()) return RunOlderCopy();
      return Decision{
          MayRun() ? kRun : kWait,
          absl::StrCat("ignoring ", IsForced() ? "--force-new-cluster" : "the token", ", because ", objection)};
    }
    if (!HasWaited() && !now_.has_no_peers)
      return Decision{own_.waits() ? kWait : kRun, "looking for the other members before going on without them"};
    if (LacksArchive()) {
      return Decision{kWait,
                      "the token waits for an archive that may hold later writes; make it readable, or ask `keelctl "
                      "doctor` for a token that passes over it"};
    }
    if (IsSound() && !HasState(own_)) return Decision{kRefuse, "the member holds no state yet to found a cluster on"};
    if (!accepts && !IsSound() && own_.waits()) return Lost("A new cluster needs sound data: mount what is missing");
    return Decision{AsksToRecover() ? kRecover : kRun,
                    "going on with this member's data, as asked; later writes are lost", accepts};
  }

  Verdict Damaged() const {
    if (MayRun()) return std::nullopt;
    if (own_.state() == Standing::MISSING || own_.log() == Standing::MISSING)
      return Decision{kWait, TroubleOf(own_) + "; it waits for the volume, or for a peer that can replace it"};
    if (now_.has_no_peers) {
      const bool token_keeps_most =
          own_.state() == Standing::SOUND && !own_.loss_token().empty() && own_.archived_index() <= own_.last_index();
      return Lost(token_keeps_most
                      ? "No other member can repair this one, and only a backup from after the damage has more"
                      : "No other member can repair this one: restore a backup or its archive (docs/outage.md)");
    }
    return Decision{kWait, TroubleOf(own_) + "; it changes nothing until a peer can replace it"};
  }
  Decision Lost(const char* advice) const {
    std::string reason = absl::StrCat(now_.damage, ". ", advice);
    if (own_.log() != Standing::SOUND)
      reason +=
          ". If the log has been moved or copied, first check that --wal-dir and the link `log` name the latest one";
    if (own_.archived_index() > 0) absl::StrAppend(&reason, ". The archive reaches entry ", own_.archived_index());
    if (HasLogForRestore(own_)) absl::StrAppend(&reason, ". To lose least, ", HowToUseLog(own_, {}, own_));
    if (HasStateToSalvage(own_)) absl::StrAppend(&reason, ". Otherwise ", HowToUseDamagedState(own_, {}, nullptr));
    if (!own_.loss_token().empty() && IsOutage()) {
      absl::StrAppend(&reason, ". To go on with what is left up to entry ", own_.last_index(),
                      ", at the risk of losing acknowledged writes, start this member once with --accept-data-loss=",
                      own_.loss_token(), " (docs/outage.md)");
    }
    return {.step = kRefuse, .reason = reason, .code = absl::StatusCode::kDataLoss};
  }
};

}  // namespace

std::string SharedAddressText(const std::string& url) {
  return absl::StrCat("--drill needs ports of its own, but an original member has that of ", url,
                      "; choose other ports, as with --address, or remove --drill to start the member itself");
}

Decision Decide(const Situation& situation, const Survey& survey) {
  return StartRules(Findings(situation, WithoutClones(situation.own, survey))).Apply();
}

bool AsksToRecover(const Situation& situation) { return Findings(situation, Survey()).AsksToRecover(); }

const Standing* NewestList(const Survey& survey) {
  const auto newest = std::ranges::max_element(survey.answers, {}, [&survey](const Standing& other) {
    const bool counts = other.membership_index() > 0 && !HasSideYielded(other, survey);
    return std::tuple(counts, other.membership_index(), other.applied_index());
  });
  return newest != survey.answers.end() && newest->membership_index() > 0 ? &*newest : nullptr;
}

}  // namespace keel::server
