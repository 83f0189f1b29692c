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
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/healing/naming.h"
#include "server/cluster/healing/other_cluster.h"
#include "server/cluster/healing/restore_advice.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/peer/ancestry.h"
#include "storage/data_dir.h"

namespace keel::server {
namespace {

using joining::Standing;

// A new member gives its id up if its directory is not admitted within this many election timeouts.
constexpr double kTimeoutsForAdmission = 20;
constexpr double kTimeoutsForArchive = 30;
constexpr char kChooseSide[] = "; choose the side to keep (docs/outage.md, \"Two sides\"): ";

// Returns true if a start has begun a recovery, and has ended before the new founding was drawn.
bool HasUnfinishedRecovery(const Situation& now) {
  return now.record.recovers() && now.record.has_recovery() &&
         now.record.recovery().founding_id() == now.own.founding_id();
}

Decision::Witness AsWitness(const Standing& member) { return {member.name(), EndOf(member.ancestry()).index.value()}; }

// The rules in the order of the table in README.md. Each returns nullopt if it does not apply.
class StartRules {
 public:
  StartRules(const Situation& now, const Survey& survey)
      : now_(now), own_(now.own), flags_(now.flags), survey_(survey), fellows_(now.own, survey) {}

  Decision Apply() const {
    if (own_.state() == Standing::UNREADABLE) return Unreadable();
    if (own_.cluster_id() == 0) return Empty();
    for (const auto rule :
         {&StartRules::Drill, &StartRules::Misnamed, &StartRules::Copy, &StartRules::ForcedElsewhere,
          &StartRules::Foreign, &StartRules::Rivalled, &StartRules::Led, &StartRules::Forked, &StartRules::Removed,
          &StartRules::Superseded, &StartRules::Outdated, &StartRules::Repair, &StartRules::LeftBehind,
          &StartRules::Borrowing, &StartRules::Consent, &StartRules::Damaged}) {
      if (std::optional<Decision> decision = (this->*rule)(); decision.has_value()) return *std::move(decision);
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
  bool AsksToRecover() const {
    return IsForced() || (!flags_.recover.empty() && flags_.recover == own_.recovery_token());
  }

 private:
  using enum Decision::Step;
  using Verdict = std::optional<Decision>;

  const Standing* FindAnswer(Fellows::Test test) const {
    const auto found = std::ranges::find_if(
        survey_.answers, [&](const Standing& other) { return other.cluster_id() == own_.cluster_id() && test(other); });
    return found == survey_.answers.end() ? nullptr : &*found;
  }
  bool HasWaited() const { return now_.waited >= kPatienceTimeouts; }
  // A follower believes in a dead leader for a while, so its word counts only after that time.
  bool ShowsLeader(const Standing& other) const { return other.leads() || (other.has_leader() && HasWaited()); }
  const Standing* Leader() const {
    return fellows_.Newest([this](const Standing& other) { return ShowsLeader(other); });
  }
  // A member that has begun with a snapshot may know too few terms to show on which side of a fork it is.
  bool FollowsOtherSide(const Standing& member) const {
    return member.has_leader() && !member.leads() &&
           absl::c_any_of(fellows_.forked(), [&member](const Standing* other) {
             return other->leads() && other->last_term() == member.last_term() &&
                    !MayHaveForked(other->ancestry(), member.ancestry());
           });
  }
  // Returns true if this member and those that run with it have a leader, or are about to elect one.
  bool IsAmongTheLiving() const {
    if (own_.waits() && IsOnlyVoter(own_)) return false;
    const auto runs_along = [this](const Standing& other) {
      return &other == &own_ || (!other.waits() && !other.caller_is_removed() && other.caller_is_outdated().empty() &&
                                 other.caller_is_forked().empty() && !FollowsOtherSide(other));
    };
    return fellows_.Newest([&](const Standing& other) { return runs_along(other) && other.leads(); }) != nullptr ||
           fellows_.CanElect([&](const Standing& other) { return runs_along(other) && CanVote(other); });
  }
  bool IsSound() const { return own_.state() == Standing::SOUND && own_.log() == Standing::SOUND; }
  // The cluster of a new or restored directory has had no outage yet, so a flag must be left over from an earlier one.
  bool AwaitsFounding() const { return AwaitsAdmission(own_) && HasState(own_) && !IsOnlyVoter(own_); }
  bool IsForced() const {
    const bool was_forced = (now_.record.was_forced() || now_.was_forced_since) && !flags_.holds_force;
    const bool is_spent = flags_.drills ? now_.record.is_drill() : was_forced || AwaitsFounding();
    return (flags_.forces || flags_.drills) && own_.waits() && (!is_spent || HasUnfinishedRecovery(now_));
  }
  std::string LossToken(const std::string& incident) const { return LossTokenOf(own_, incident); }
  bool Accepts(const std::string& token) const { return flags_.Accept(token); }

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

  Verdict Copy() const {
    if (flags_.drills) return std::nullopt;
    const Standing* const twin = FindAnswer([this](const Standing& other) {
      return other.member_id() == own_.member_id() && other.founding_id() == own_.founding_id() && !other.waits() &&
             (other.directory_id() == own_.directory_id() || IsOlderVersion(other));
    });
    // Forked() stops a running member for any leader but one with its own id.
    const bool is_outled = twin != nullptr && twin->leads() && MayHaveForked(own_.ancestry(), twin->ancestry());
    if (!own_.waits() && (!is_outled || own_.has_leader() || IsAmongTheLiving())) return std::nullopt;
    if (twin != nullptr && !now_.record.is_copy()) {
      const std::string runs = absl::StrCat("the member already runs at ", absl::StrJoin(twin->peer_urls(), ","));
      if (MayHaveForked(own_.ancestry(), twin->ancestry())) {
        return AsYielded(
            {kWait, absl::StrCat(runs,
                                 ", but on a copy that lacks entries of this directory, and has others of its own; "
                                 "that log ends with entry ",
                                 twin->last_index(), ", and this one with entry ", own_.last_index(), kChooseSide,
                                 "stop that side, move its directories away, and ask again, or stop this "
                                 "member and disable it")},
            *twin);
      }
      // A copy that has never had a leader has not taken the member's place.
      if (!twin->has_leader() && LogEnd(own_) == LogEnd(*twin) && IsListedWhereItRuns(*twin, own_))
        return Decision{kWait, runs + ", on a copy that has not served; stop that one, or this one if it has moved"};
      if (HidesLog(*twin) || LogEnd(own_) <= LogEnd(*twin)) return Decision{kMarkCopy, runs};
      return Decision{kWait, runs + ", but on a copy that lacks entries of this directory; stop that one to keep them"};
    }
    if (!now_.record.is_copy()) return std::nullopt;
    if (twin == nullptr && (own_.is_outdated() || (IsForced() && Objection().empty()))) return std::nullopt;
    return Decision{kRefuse,
                    "the data directory is a copy of a member that was found running elsewhere; start it with --drill "
                    "(docs/outage.md), or give this member an empty directory"};
  }

  // Drills are done so with etcd. If the flag were ignored, the copy would take the member's place, and change the
  // original's data.
  Verdict ForcedElsewhere() const {
    if (!flags_.forces || flags_.drills || !own_.waits() || !HasAdmittedState(own_) || IsOnlyVoter(own_) ||
        !IsListedElsewhere(own_, own_) || (IsForced() && IsOutage()))
      return std::nullopt;
    return Decision{kRefuse,
                    absl::StrCat("--force-new-cluster is refused, because ",
                                 IsOutage() ? "the last start had it too" : "a sound majority answers",
                                 ", and this member has a new peer URL; serve a copy with --drill (docs/outage.md), or "
                                 "remove the flag if the member has moved")};
  }

  Verdict Foreign() const {
    const std::optional<std::string> why = WhyWaitForOtherCluster(now_, survey_);
    return why.has_value() ? Verdict(Decision{kWait, *why}) : std::nullopt;
  }

  // A side that can be a majority would otherwise take over at the other one's next restart, or fork again at the next
  // partition. It may take over from one that is newer and has fewer entries, such as old machines that have booted
  // first.
  Decision AsYielded(Decision decision, const Standing& winner) const {
    const bool is_elder =
        HasFalseTenure(own_, winner) || (own_.serves_since() != 0 && ElderRival(own_, survey_) == &winner) ||
        TenureOf(Fellows(winner, survey_)).since < std::max(own_.serves_since(), now_.record.started_at());
    decision.yields = CouldHaveGoneOn() && (IsAlive(winner) || HasWaited()) && !IsIdle(winner) &&
                      (is_elder || winner.last_index() >= own_.last_index());
    if (decision.yields) decision.witness = AsWitness(winner);
    return decision;
  }
  // `token` is empty if the member cannot return to the other side by itself.
  Decision AwaitChoice(const std::string& why, const std::string& token, const Standing& winner) const {
    const std::string& longer = winner.last_index() >= own_.last_index() ? winner.name() : own_.name();
    const std::string give_up =
        token.empty()
            ? "stop this side, and add its members there with empty directories"
            : absl::StrCat("restart ", own_.name(), " with --accept-data-loss=", token, " to give its entries up",
                           own_.recover_file().empty() ? "" : "; its --recover-file takes that token too");
    return AsYielded(
        {kWait,
         absl::StrCat(why, "; ", longer, " has the longer log",
                      HasReplaced(own_, winner) ? ", and a recovery of this side has given the other one up" : "",
                      kChooseSide, "stop the side of ", winner.name(), " at ", absl::StrJoin(winner.peer_urls(), ","),
                      ", move its directories away, and ask again, or ", give_up)},
        winner);
  }
  // A member that wakes from a pause believes in its leader for a while.
  bool IsAlive(const Standing& rival) const {
    return now_.rivalled >= kPatienceTimeouts || own_.has_yielded() || rival.waits() ||
           Fellows(rival, survey_).CanElect(&Standing::has_leader);
  }
  bool IsIdle(const Standing& other) const {
    return !absl::c_linear_search(fellows_.all(), &other) && IsIdleBehind(Fellows(other, survey_), fellows_);
  }
  // Once its whole side has stopped, the member goes on as one that has started beside the rival.
  Verdict Rivalled() const {
    const Standing* const rival = ElderRival(own_, survey_);
    if (rival == nullptr || !(IsAmongTheLiving() || rival->waits()) || !IsAlive(*rival)) return AwaitIdleSide();
    const char* const sides = rival->waits() ? "this cluster has two majorities" : "two majorities serve this cluster";
    return AsYielded(
        Decision{kWait, absl::StrCat(sides, ", and that of ", rival->name(),
                                     " has come first; this side stops, and keeps its data (docs/outage.md)")},
        *rival);
  }
  // The member must keep answering, or that side would not find the majority for which it stops.
  Verdict AwaitIdleSide() const {
    const Standing* const idle = FindAnswer([this](const Standing& other) { return !other.waits() && IsIdle(other); });
    if (idle == nullptr || !own_.waits() || !fellows_.CanElect(CanVote)) return std::nullopt;
    return Decision{kWait,
                    absl::StrCat(idle->name(), " at ", absl::StrJoin(idle->peer_urls(), ","),
                                 " has served on older data, and has taken no write; its side stops once it reaches a "
                                 "majority of this one, and you may stop it without any loss")};
  }

  // The member has served nobody since its consent, but its log already says that it is the only one.
  Decision ResumeRecovery() const {
    const auto serves_on = [this](const Standing& other) {
      return other.has_leader() && other.founding_id() == own_.founding_id();
    };
    if (FindAnswer(serves_on) == nullptr) return {kRecover, "completing an interrupted recovery"};
    const std::string why = "a recovery of this member was interrupted, and the other members serve again";
    return flags_.joins ? JoinAnew(why) : Decision{kRefuse, absl::StrCat(why, ". ", storage::kLostMemberAdvice)};
  }
  Verdict Led() const {
    if (own_.waits() && IsSound() && IsOnlyVoter(own_) && HasUnfinishedRecovery(now_)) return ResumeRecovery();
    // The leader's stream may have begun before the fork could show.
    const bool is_misled = absl::c_any_of(fellows_.forked(), [this](const Standing* other) {
      return other->leads() && other->member_id() == now_.leader_id;
    });
    return own_.has_leader() && (!is_misled || IsAmongTheLiving()) ? Verdict(Decision()) : std::nullopt;
  }

  // The data stays in its place until a leader is there to give the member a new one.
  Decision JoinAnew(const std::string& why) const {
    if (FindAnswer([this](const Standing& other) { return ShowsLeader(other); }) != nullptr) return {kLeave, why};
    // In an outage the others give no advice until this member has a state, and can be weighed.
    if (Verdict copy = CopyState(); copy.has_value() && HasWaited()) return *std::move(copy);
    return {kWait, why + "; it joins anew once the others have a leader"};
  }
  Verdict CopyState() const {
    Decision copy{kCopyState, TroubleOf(own_)};
    for (const Standing* const donor : fellows_.DonorsFor(own_)) copy.donors.push_back(donor->process());
    return copy.donors.empty() ? std::nullopt : Verdict(std::move(copy));
  }

  // Returns the leader of this member's founding if it lacks entries that this member has committed, or null.
  const Standing* ForkedLeader() const {
    const auto forked = std::ranges::find_if(fellows_.forked(), &Standing::leads);
    if (forked != fellows_.forked().end() && !IsAmongTheLiving()) return *forked;
    const uint64_t refused = now_.record.refused_term();
    // The marks may not show a fork under one leader yet, so a later leader may be on the other side too.
    const bool is_within = IsVoter(own_) && EndOf(own_.ancestry()).term.value() == refused;
    return fellows_.Newest([refused, is_within](const Standing& other) {
      return other.leads() && refused != 0 && (other.last_term() <= refused || is_within);
    });
  }
  // Returns true if this side of a fork may be a majority, which has taken writes since the operator's consent.
  bool CouldHaveGoneOn() const {
    const std::set<std::string> left = FormerUrls(own_);
    const auto on_this_side = absl::c_count_if(own_.voters(), [&](uint64_t id) {
      // A member and its copy can be on different sides, and one that runs where the member has left is such a copy.
      const auto is_it = [&](const Standing& other) {
        return other.member_id() == id && absl::c_find_first_of(other.peer_urls(), left) == other.peer_urls().end();
      };
      return std::ranges::count(fellows_.all(), id, &Standing::member_id) > 0 || FindAnswer(is_it) == nullptr;
    });
    return 2 * on_this_side > own_.voters_size();
  }
  Verdict Forked() const {
    const Standing* const leader = ForkedLeader();
    if (leader == nullptr) return std::nullopt;
    const std::optional<uint64_t> fork = FindFork(own_.ancestry(), leader->ancestry());
    const std::string why = IsTooOldToCompare(own_.ancestry(), leader->ancestry())
                                ? absl::StrCat(own_.name(), " has missed over ", kAncestryTermsMax,
                                               " elections, so nobody can tell whether the cluster has kept its "
                                               "entries; it has unless a majority was started on older copies")
                                : absl::StrCat("the cluster has gone on from other data, and lacks entries that ",
                                               own_.name(), " has committed");
    const std::string token = LossToken(absl::StrCat(own_.last_term(), "/", own_.last_index()));
    // A rollback after the fork shows that the operator has accepted this loss already, unless this is a newer backup.
    const bool is_accepted = !AwaitsAdmission(own_) && fork.has_value() && leader->rollback_index() >= *fork &&
                             !leader->rollback_is_unasked();
    if (!Accepts(token) && (!is_accepted || CouldHaveGoneOn())) return AwaitChoice(why, token, *leader);
    const bool keeps_id =
        FindListed(*leader, own_) != nullptr && !own_.is_outdated() && !now_.has_lost_vote && !now_.record.leaves();
    if (keeps_id) return Decision{.step = kRepair, .reason = why, .drops_fork = true};
    return flags_.joins ? JoinAnew(why) : Decision{kRefuse, absl::StrCat(why, ". ", storage::kLostMemberAdvice)};
  }

  // The peer that has told the member may be away when it decides next.
  static Verdict AsSuperseded(Verdict verdict) {
    if (verdict.has_value()) verdict->is_superseded = true;
    return verdict;
  }

  Verdict Removed() const {
    if (!own_.is_outside() && IsLastResort()) return std::nullopt;
    const bool is_replaced = !AwaitsAdmission(own_) && IsReplaced();
    const auto tells = [&](const Standing& other) {
      const bool is_own = other.founding_id() == own_.founding_id() || (own_.founding_id() == 0 && !is_replaced);
      return other.caller_is_removed() && is_own && !MayHaveForked(own_.ancestry(), other.ancestry());
    };
    const bool is_told = FindAnswer(tells) != nullptr;
    // Without a founding id the answer may be that of a forced member, so Superseded() weighs it.
    if (!flags_.joins && now_.is_removed && HoldsMostInOutage())
      return Decision{kWait,
                      "the member has been removed, but holds later writes than the others, which have no quorum"};
    if (!flags_.joins && now_.is_removed) return Decision{kRetire};
    if (!flags_.joins) return is_told && own_.founding_id() != 0 ? AsSuperseded(Decision{kRetire}) : std::nullopt;
    if (now_.is_removed || is_told || now_.record.leaves())
      return AsSuperseded(JoinAnew("the member has been removed"));
    if (IsForgotten()) return JoinAnew("the cluster has lost the entry that added this member");
    if (own_.waits() || !AwaitsAdmission(own_) || own_.last_index() != 0 || now_.waited < kTimeoutsForAdmission)
      return std::nullopt;
    Decision decision = JoinAnew("the cluster has not admitted the new data directory");
    return decision.step == kLeave ? Verdict(std::move(decision)) : std::nullopt;
  }
  // The others can weigh only a member that answers.
  bool HoldsMostInOutage() const {
    const Standing* const best =
        fellows_.Newest([this](const Standing& other) { return &other != &own_ && !other.is_outside(); });
    return best != nullptr && LogEnd(*best) < LogEnd(own_) && fellows_.Newest(&Standing::has_leader) == nullptr &&
           !fellows_.CanElect(CanVote);
  }
  // Returns true if a later leader would know this member, had an accepted loss not taken its admission.
  bool IsForgotten() const {
    if (AwaitsAdmission(own_) || !HasWaited()) return false;
    return FindAnswer([this](const Standing& other) {
             const bool has_applied = other.applied_index() == other.last_index() ||
                                      (HasState(own_) && other.applied_index() >= own_.last_index());
             return other.leads() && other.founding_id() == own_.founding_id() && has_applied &&
                    other.last_term() > own_.last_term() && FindListed(other, own_) == nullptr;
           }) != nullptr;
  }

  Verdict Superseded() const {
    // The founding decides about a directory that it has not admitted yet.
    if (AwaitsAdmission(own_) || IsAmongTheLiving()) return std::nullopt;
    return IsReplaced() ? AsSuperseded(YieldToOtherFounding()) : YieldToOtherFounding();
  }
  Verdict YieldToOtherFounding() const {
    const Standing* const source = FindAnswer(
        [this](const Standing& other) { return other.has_leader() && HasVoidRecovery(own_, Fellows(other, survey_)); });
    if (source != nullptr) {
      return AsYielded(
          {flags_.joins ? kWait : kRefuse,
           absl::StrCat("this member was recovered from a copy or a retired directory, and its cluster serves at ",
                        absl::StrJoin(source->peer_urls(), ","), kChooseSide,
                        "stop this member if it was a drill, or stop that cluster, move its directories "
                        "away, and ask again")},
          *source);
    }
    if (!flags_.joins) {
      // After an exit the member would not see the original return.
      if (const std::optional<joining::DoubtfulHeir> heir = FindDoubtfulHeir(own_, survey_); heir.has_value())
        return Decision{
            kWait, absl::StrCat(DoubtfulHeirText(*heir, own_),
                                "; to keep the recovered member instead, disable this one, whose log reaches entry ",
                                own_.last_index())};
      const Standing* const fork = FindAnswer([this](const Standing& other) {
        return !other.caller_is_forked().empty() && !HasFoundedAgain(other, own_) && Competes(other);
      });
      // The other voters may learn of that side only from this member, and would serve beside it after an exit.
      if (fork != nullptr && own_.voters_size() > 1 && !ClaimsFoundingOf(*fork))
        return AwaitChoice("another founding of this cluster serves, and each may hold writes that the other lacks", "",
                           *fork);
      if (fork != nullptr) return AsYielded({kRefuse, fork->caller_is_forked()}, *fork);
      const Standing* const forced = FindAnswer([this](const Standing& other) {
        return other.caller_is_removed() && (other.has_leader() || Replaces(other)) && Competes(other);
      });
      return forced != nullptr ? Verdict(Decision{kRetire}) : std::nullopt;
    }
    const Standing* const rival = ElderRival(own_, survey_);
    const bool is_outnumbered =
        !fellows_.CanElect(CanVote) || (own_.waits() && IsOnlyVoter(own_)) || (rival != nullptr && IsAlive(*rival));
    const Standing* const heir = FindAnswer([&](const Standing& other) {
      return Replaces(other) || (other.leads() && other.founding_id() != own_.founding_id() && is_outnumbered);
    });
    if (heir == nullptr) return std::nullopt;
    const std::string why = Replaces(*heir) ? "the cluster has been recovered from another member"
                                            : "the cluster has gone on without this member";
    const std::string token = LossToken(absl::StrCat(heir->founding_id()));
    if (!MayHoldMoreThanHeir() || Accepts(token)) return JoinAnew(why);
    Decision choice =
        AwaitChoice(absl::StrCat(why, ", and may lack writes that ", own_.name(), " holds"), token, *heir);
    if (const std::optional<joining::DoubtfulHeir> doubtful = FindDoubtfulHeir(own_, survey_); doubtful.has_value())
      absl::StrAppend(&choice.reason, ". ", DoubtfulHeirText(*doubtful, own_));
    return choice;
  }
  bool ClaimsFoundingOf(const Standing& rival) const {
    return FindAnswer([&](const Standing& other) {
             return other.founding_id() == rival.founding_id() && Claims(own_, other);
           }) != nullptr;
  }
  bool Competes(const Standing& other) const { return Compete(own_, other) || Replaces(other); }
  bool Replaces(const Standing& other) const { return HasReplaced(other, own_) && !HasSideYielded(other, survey_); }
  bool IsReplaced() const {
    return FindAnswer([this](const Standing& other) { return Replaces(other); }) != nullptr;
  }
  bool MayHoldMoreThanHeir() const {
    if (own_.last_index() == 0 && IsSound()) return false;
    joining::Ancestry readable = own_.ancestry();
    CutAncestry(own_.last_index(), &readable);
    return FindAnswer([&](const Standing& other) {
             const joining::Recovery& kept = other.recovery();
             return Replaces(other) && kept.founding_id() == own_.founding_id() && LogEnd(own_) <= LogEnd(kept) &&
                    !MayHaveForked(readable, other.ancestry()) &&
                    (own_.log() != Standing::MISSING || own_.synced_index() <= kept.last_index());
           }) == nullptr;
  }

  Verdict Outdated() const {
    if (!own_.is_outdated()) {
      const Standing* const witness =
          FindAnswer([](const Standing& other) { return !other.caller_is_outdated().empty(); });
      if (witness == nullptr || (now_.has_served && IsAmongTheLiving())) return std::nullopt;
      return Decision{kMarkOutdated, witness->caller_is_outdated()};
    }
    if (AsksToRecover() && IsLastResort()) return std::nullopt;
    if (flags_.joins) return JoinAnew("the data directory is an older copy");
    if (now_.record.is_copy()) {
      const std::string why = "a copy of the data directory has taken this member's place at another address";
      return Leader() != nullptr ? Decision{kRefuse, absl::StrCat(why, "; start that one, unless it is lost. ",
                                                                  storage::kLostMemberAdvice)}
                                 : Decision{kWait, why + "; start that one, or follow `keelctl doctor`"};
    }
    return Decision{kRefuse, "start this member on its latest directory, unless that is lost; " + now_.damage};
  }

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

  bool IsOutage() const {
    return Leader() == nullptr && ((IsOnlyVoter(own_) && IsSound()) || !fellows_.CanElect(CanVote));
  }
  // Says why the operator's consent must not be acted on, or returns an empty string.
  std::string Objection() const {
    if (!IsOutage()) return "a sound majority answers";
    if (const Standing* const unsettled = fellows_.Unsettled(); unsettled != nullptr)
      return TroubleOf(*unsettled) + ", but it may hold later writes";
    if (const Standing* const longest = fellows_.LongestOfFork(); absl::c_linear_search(fellows_.forked(), longest))
      return longest->name() + " holds more entries on the other side of a fork";
    // An election keeps the writes of every sound voter, but a recovery only this member's.
    const Standing* const kept = fellows_.Newest([this](const Standing& other) {
      return &other == &own_ || (!AsksToRecover() && CanVote(other) && IsVoter(other));
    });
    if (Accepts(own_.loss_token()) && kept->last_index() < flags_.promised_index)
      return absl::StrCat("it was to keep entry ", flags_.promised_index, ", which no voter that answers has");
    const Standing* const newer =
        fellows_.Newest([kept](const Standing& other) { return HasToken(other) && LogEnd(other) > LogEnd(*kept); });
    if (newer != nullptr) return newer->name() + " holds later writes";
    if (const Standing* const restored = fellows_.RestoredBeyond(fellows_.LastValidIndex(*kept)); restored != nullptr)
      return restored->name() + " has been restored from a backup with later writes";
    // Two recoveries would make two clusters. Of equal logs, all members choose the same one.
    const Standing* const chosen = fellows_.Newest([this](const Standing& other) {
      return &other == &own_ || (other.asks_to_recover() && !other.recovery_token().empty());
    });
    if (AsksToRecover() && chosen != &own_) return chosen->name() + " holds the same writes, and recovers with them";
    // A token comes with advice that names this loss, but the flag does not.
    const Standing* const further = fellows_.Newest([this](const Standing& other) {
      return &other != &own_ && other.log() != Standing::SOUND && other.synced_index() > fellows_.LastValidIndex(own_);
    });
    if (IsForced() && further != nullptr) return TroubleOf(*further) + ", but it has had later writes";
    if (const std::vector<std::string> urls = BarredVoters(own_, survey_);
        IsForced() ? !urls.empty() : IsMajorityBarred(own_, survey_)) {
      return absl::StrCat("a member may run at ", urls.front(),
                          ", but TLS with it fails, so give this member its usual join secret or peer certificates");
    }
    return AsksToRecover() || !fellows_.CouldPassOver(*kept, own_) ? "" : kept->name() + " holds later writes";
  }

  // Returns true if the operator wants to go on with this member, and nothing better answers.
  bool IsLastResort() const { return (AsksToRecover() || Accepts(own_.loss_token())) && Objection().empty(); }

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
    const bool accepts = Accepts(own_.loss_token());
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

  const Situation& now_;
  const Standing& own_;
  const StartFlags& flags_;
  const Survey& survey_;
  const Fellows fellows_;
};

void RememberRecovery(const Situation& now, joining::Record* record) {
  if (HasUnfinishedRecovery(now) && IsOnlyVoter(now.own)) return;
  record->set_recovers(true);
  *record->mutable_recovery() = EndOfData(now.own);
  // A crash may have kept the last recovery from the layout, so that one is kept too.
  auto& former = *record->mutable_former_foundings();
  if (now.own.founding_id() == 0 || absl::c_linear_search(former, now.own.founding_id())) return;
  if (former.size() > 1) former.erase(former.begin());
  former.Add(now.own.founding_id());
}

// Only a doubtful heir may yet turn out to have a void recovery, so it is remembered in the place of the marks that
// last.
void RememberWinner(const Standing& own, const Survey& survey, const Decision& decision, joining::Record* record) {
  if (decision.is_superseded || decision.yields) {
    if (std::optional<joining::DoubtfulHeir> heir = FindDoubtfulHeir(own, survey); heir.has_value()) {
      *record->mutable_doubtful_heir() = *std::move(heir);
      return;
    }
  }
  if (decision.is_superseded) record->set_is_superseded(true);
  if (decision.witness.has_value()) {
    record->set_witness(decision.witness->name);
    record->set_witnessed_index(std::max(record->witnessed_index(), decision.witness->index));
  }
  if (decision.yields) record->set_has_yielded(true);
}

void RememberStart(const Situation& now, const Decision& decision, joining::Record* record) {
  record->set_was_forced(now.flags.forces);
  record->set_is_drill(now.flags.drills);
  record->set_last_name(now.own.name());
  if (!now.flags.joins) record->clear_is_new();
  record->clear_leaves();
  record->clear_may_have_successor();
  record->clear_refused_term();
  record->clear_is_superseded();
  record->clear_doubtful_heir();
  record->clear_is_outdated();
  record->clear_is_copy();
  record->clear_witness();
  record->clear_witnessed_index();
  record->clear_has_yielded();
  record->clear_stopped_for();
  record->clear_stopped_at();
  *record->mutable_ancestry() = now.own.ancestry();
  CutAncestry(decision.drops_fork ? 0 : now.own.last_index(), record->mutable_ancestry());
  if (decision.step == Decision::Step::kRecover) return RememberRecovery(now, record);
  if (!HasUnfinishedRecovery(now)) return;
  record->clear_recovery();
  auto& former = *record->mutable_former_foundings();
  former.erase(std::remove(former.begin(), former.end(), now.own.founding_id()), former.end());
}

}  // namespace

std::string SharedAddressText(const std::string& url) {
  return absl::StrCat("--drill needs ports of its own, but an original member has that of ", url,
                      "; choose other ports, as with --address, or remove --drill to start the member itself");
}

Decision Decide(const Situation& situation, const Survey& survey) {
  return StartRules(situation, WithoutClones(situation.own, survey)).Apply();
}

bool AsksToRecover(const Situation& situation) { return StartRules(situation, Survey()).AsksToRecover(); }

void Remember(const Situation& situation, const Survey& survey, const Decision& decision, joining::Record* record) {
  using enum Decision::Step;
  const Standing& own = situation.own;
  const bool has_token = !own.recovery_token().empty() && own.recovery_token() == situation.flags.recover;
  // A token that has been overruled must not fire later, when the member that spoke against it is away.
  if (has_token && decision.step == kRun && (own.waits() || situation.waited >= kPatienceTimeouts)) EndOutage(record);
  RememberWinner(own, survey, decision, record);
  RememberOtherCluster(situation, survey, record);
  // The start that follows must find the same peers, which the member may know only as callers.
  if (!own.waits() && decision.step != kRun) RememberPeers(survey, record);
  // An overruled flag must not fire later either.
  if (situation.flags.forces && decision.step == kRefuse && HasState(own)) record->set_was_forced(true);
  if (decision.step == kMarkCopy) record->set_is_copy(true);
  if (decision.step == kLeave) {
    if (record->is_superseded() || record->has_doubtful_heir() || own.is_outdated())
      record->set_may_have_successor(true);
    record->set_leaves(true);
    if (HasAdmittedState(own)) *record->mutable_former_data() = EndOfData(own);
    record->clear_former_peer_urls();
    for (const Standing& other : survey.answers) {
      if (other.cluster_id() == own.cluster_id()) record->mutable_former_peer_urls()->MergeFrom(other.peer_urls());
    }
  }
  if (own.waits() && (decision.step == kRun || decision.step == kRepair || decision.step == kRecover))
    RememberStart(situation, decision, record);
}

joining::Record RecordAfterLeaving(const joining::Record& record) {
  joining::Record kept;
  kept.set_has_left(true);
  kept.set_may_have_successor(record.may_have_successor());
  *kept.mutable_former_peer_urls() = record.former_peer_urls();
  if (record.has_former_data()) *kept.mutable_former_data() = record.former_data();
  return kept;
}

const Standing* NewestList(const Survey& survey) {
  const auto newest = std::ranges::max_element(survey.answers, {}, [&survey](const Standing& other) {
    const bool counts = other.membership_index() > 0 && !HasSideYielded(other, survey);
    return std::tuple(counts, other.membership_index(), other.applied_index());
  });
  return newest != survey.answers.end() && newest->membership_index() > 0 ? &*newest : nullptr;
}

}  // namespace keel::server
