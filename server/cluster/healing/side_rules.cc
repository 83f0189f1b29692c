#include "server/cluster/healing/side_rules.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/healing/other_cluster.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/peer/ancestry.h"
#include "storage/data_dir.h"

namespace keel::server {
namespace {

using joining::Standing;

// A new member gives its id up if its directory is not admitted within this many election timeouts.
constexpr double kTimeoutsForAdmission = 20;
constexpr char kChooseSide[] = "; choose the side to keep (docs/outage.md, \"Two sides\"): ";

// The rules are in the order of the table in README.md.
class SideRules : private Findings {
 public:
  explicit SideRules(const Findings& findings) : Findings(findings) {}

  Verdict Apply() const {
    for (const auto rule :
         {&SideRules::Copy, &SideRules::ForcedElsewhere, &SideRules::Foreign, &SideRules::Rivalled, &SideRules::Led,
          &SideRules::Forked, &SideRules::Removed, &SideRules::Superseded, &SideRules::Outdated}) {
      if (Verdict verdict = (this->*rule)(); verdict.has_value()) return verdict;
    }
    return std::nullopt;
  }

 private:
  using enum Decision::Step;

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
    const std::string keep =
        absl::StrCat("stop the side of ", winner.name(), " at ", absl::StrJoin(winner.peer_urls(), ","),
                     ", move its directories away, and ask again");
    const auto has_no_own_write = [&winner](const Standing* member) { return HasNoWriteBeyond(*member, winner); };
    const std::string choice =
        absl::c_all_of(fellows_.all(), has_no_own_write)
            ? absl::StrCat(", and the members that answer on this side show no write of a client that ", winner.name(),
                           " lacks", kChooseSide, give_up, "; only if the other side is a rehearsal, ", keep)
            : absl::StrCat(kChooseSide, keep, ", or ", give_up);
    return AsYielded(
        {kWait,
         absl::StrCat(why, "; ", longer, " has the longer log",
                      HasReplaced(own_, winner) ? ", and a recovery of this side has given the other one up" : "",
                      choice)},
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
    const std::string token = LossTokenOf(own_, absl::StrCat(own_.last_term(), "/", own_.last_index()));
    // A rollback after the fork shows that the operator has accepted this loss already, unless this is a newer backup.
    const bool is_accepted = !AwaitsAdmission(own_) && fork.has_value() && leader->rollback_index() >= *fork &&
                             !leader->rollback_is_unasked();
    if (!flags_.Accept(token) && (!is_accepted || CouldHaveGoneOn())) return AwaitChoice(why, token, *leader);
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
    const std::string why = Replaces(*heir) ? "the cluster has been recovered from another directory"
                                            : "the cluster has gone on without this member";
    const std::string token = LossTokenOf(own_, absl::StrCat(heir->founding_id()));
    if (!MayHoldMoreThanHeir() || flags_.Accept(token)) return JoinAnew(why);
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
             const bool has_kept_all = kept.founding_id() == own_.founding_id() && LogEnd(own_) <= LogEnd(kept) &&
                                       (own_.log() != Standing::MISSING || own_.synced_index() <= kept.last_index());
             return Replaces(other) && (has_kept_all || HasOwnLastEntry(other)) &&
                    !MayHaveForked(readable, other.ancestry());
           }) == nullptr;
  }
  // Only the recovered member records what it has kept, and it may be gone. A recovery can use a term of the former
  // founding again, so the leaders must agree too.
  bool HasOwnLastEntry(const Standing& other) const {
    const raft::EntryId last{raft::Term(own_.last_term()), raft::Index(own_.last_index())};
    return own_.log() == Standing::SOUND &&
           HasEntry(other.ancestry(), last, LeaderOf(own_.ancestry(), own_.last_term()));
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
    return Decision{
        kRefuse,
        "start this member on its latest directory, unless that is lost; to try a copy, use --drill; " + now_.damage};
  }
};

}  // namespace

Verdict DecideOnOtherSides(const Findings& findings) { return SideRules(findings).Apply(); }

}  // namespace keel::server
