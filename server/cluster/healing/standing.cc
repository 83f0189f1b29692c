#include "server/cluster/healing/standing.h"

#include <algorithm>
#include <tuple>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/crc32c.h"
#include "raft/quorum.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/ancestry.h"
#include "server/cluster/versions/cluster_version.h"

namespace keel::server {

using joining::Standing;

namespace {

bool HasCommittedBeyond(const Standing& member, const Standing& other) {
  const raft::EntryId end = EndOf(member.ancestry());
  return std::pair(end.term.value(), end.index.value()) > LogEnd(other);
}

}  // namespace

StateSummary FactsOf(const storage::StateStore& store) {
  return {store.applied().index, store.membership().index, store.members(), LayoutOf(store)};
}

void DescribeState(const StateSummary& state, Standing* standing) {
  standing->set_applied_index(state.applied_index);
  standing->set_membership_index(state.membership_index);
  standing->set_rollback_index(state.layout.rollback().index());
  standing->set_rollback_is_unasked(state.layout.rollback().is_unasked());
  *standing->mutable_former_foundings() = state.layout.former_foundings();
  for (const storage::MemberRecord& record : state.members) {
    Standing::Member* const listed = standing->add_members();
    listed->set_id(record.id);
    listed->set_name(record.name);
    listed->set_directory_id(record.directory.id);
    listed->set_starts(record.directory.starts);
    listed->set_is_observer(record.observer);
    listed->set_ignores_rollbacks(IgnoresRollbacks(record));
    listed->mutable_peer_urls()->Add(record.peer_urls.begin(), record.peer_urls.end());
  }
}

void DescribeStarts(const std::vector<PeerStart>& seen, Standing* standing) {
  for (Standing::Member& listed : *standing->mutable_members()) {
    for (const PeerStart& peer : seen) {
      if (peer.member_id == listed.id()) listed.set_starts(std::max(listed.starts(), peer.directory.starts));
    }
  }
}

void DescribeLog(raft::Index start, raft::EntryId last, const raft::Membership& newest, Standing* standing) {
  standing->set_log_start(start.value());
  standing->set_last_term(last.term.value());
  standing->set_last_index(last.index.value());
  for (const raft::MemberId id : newest.voters) standing->add_voters(id.value());
  for (const raft::MemberId id : newest.outgoing_voters) standing->add_outgoing_voters(id.value());
  const auto lacks = [&newest](uint64_t id) { return !newest.voters.empty() && !newest.Contains(raft::MemberId(id)); };
  for (Standing::Member& listed : *standing->mutable_members()) {
    listed.set_is_unlisted(lacks(listed.id()));
    if (listed.id() == standing->member_id()) listed.set_is_observer(newest.IsObserver(raft::MemberId(listed.id())));
  }
  // A recovery commits the whole log, so a member whose log removes it cannot be recovered from.
  standing->set_is_unlisted(lacks(standing->member_id()));
  if (standing->is_unlisted()) standing->set_is_outside(true);
}

void DescribeRaft(const raft::CoreStatus& status, Standing* standing) {
  standing->set_has_leader(status.leader != raft::kNobody);
  standing->set_leads(status.role == raft::Role::kLeader);
  if (status.abstains) standing->set_log(Standing::DOUBTFUL);
  DescribeLog(status.first - 1, status.last, status.membership, standing);
}

void DescribeRecord(const joining::Record& record, Standing* standing) {
  *standing->mutable_ancestry() = MergeAncestries(record.ancestry(), standing->ancestry());
  // The entries that an unsound log has lost may come back with their volume, so they still show a fork.
  if (standing->log() == Standing::SOUND && standing->state() != Standing::UNREADABLE)
    CutAncestry(standing->last_index(), standing->mutable_ancestry());
  if (record.has_recovery()) *standing->mutable_recovery() = record.recovery();
  *standing->mutable_known_urls() = record.known_urls();
  *standing->mutable_served_without() = record.served_without();
  standing->set_start_without_evidence(record.start_without_evidence());
  for (const uint64_t former : record.former_foundings()) {
    if (former != standing->founding_id() && !absl::c_linear_search(standing->former_foundings(), former))
      standing->add_former_foundings(former);
  }
  standing->set_owes_rollback(record.has_owed_rollback() && !record.owed_rollback().is_unasked());
  if (record.owed_rollback().is_unasked()) standing->set_unasked_rollback_id(record.owed_rollback().id());
  if (record.has_witness() && standing->waits() && HasState(*standing) && standing->log() == Standing::SOUND) {
    standing->set_is_set_back(true);
    standing->add_noted_members(record.witness());
    standing->set_witnessed_index(record.witnessed_index());
  }
  standing->set_has_yielded(record.has_yielded() && !record.is_superseded());
  if (record.is_superseded() || record.has_doubtful_heir()) standing->set_is_superseded(true);
  if (record.has_doubtful_heir() && !record.is_superseded())
    *standing->mutable_doubtful_heir() = record.doubtful_heir();
  if (record.is_superseded()) standing->clear_is_set_back();
  // A directory at the member's own address is the original, and may be all that is left once its copy is switched off.
  const bool is_displaced = record.is_copy() && IsListedWhereItRuns(*standing, *standing);
  if (is_displaced) standing->set_is_outdated(true);
  if (record.leaves() || (record.is_copy() && !is_displaced)) standing->set_is_outside(true);
  if (record.has_former_data()) *standing->mutable_former_data() = record.former_data();
  if (standing->is_outside() && HasAdmittedState(*standing)) *standing->mutable_former_data() = EndOfData(*standing);
  if (!HasState(*standing)) standing->clear_loss_token();
  if (!HasState(*standing) || standing->is_outside() || !standing->loss_token().empty()) return;
  std::string outage = absl::StrCat(standing->founding_id(), "/", standing->last_term(), "/", standing->last_index(),
                                    "/", record.outages());
  // A token from the time of the copy was not meant to lose what has been written since.
  if (standing->is_set_back()) absl::StrAppend(&outage, "/", standing->synced_index());
  standing->set_recovery_token(absl::StrFormat("%x-%08x", standing->member_id(), Crc32c(outage)));
}

joining::Recovery EndOfData(const Standing& member) {
  joining::Recovery end;
  end.set_founding_id(member.founding_id());
  end.set_last_term(member.last_term());
  end.set_last_index(member.last_index());
  return end;
}

bool IsAt(const Standing::Member& listed, const Standing& process) {
  return absl::c_find_first_of(listed.peer_urls(), process.peer_urls()) != listed.peer_urls().end();
}

const Standing::Member* FindListed(const Standing& lister, const Standing& process) {
  const auto listed = std::ranges::find(lister.members(), process.member_id(), &Standing::Member::id);
  return listed != lister.members().end() ? &*listed : nullptr;
}

bool IsListedWhereItRuns(const Standing& lister, const Standing& process) {
  const Standing::Member* const listed = FindListed(lister, process);
  return listed != nullptr && IsAt(*listed, process);
}

bool IsListedElsewhere(const Standing& lister, const Standing& process) {
  const Standing::Member* const listed = FindListed(lister, process);
  return listed != nullptr && !IsAt(*listed, process);
}

std::vector<std::string> BarredVoters(const Standing& own, const Survey& survey) {
  std::vector<std::string> urls;
  for (const Standing::Member& listed : own.members()) {
    const auto url = absl::c_find_first_of(listed.peer_urls(), survey.barred);
    if (listed.id() != own.member_id() && !listed.is_observer() && url != listed.peer_urls().end())
      urls.push_back(*url);
  }
  return urls;
}

bool IsMajorityBarred(const Standing& own, const Survey& survey) {
  return std::cmp_greater(2 * BarredVoters(own, survey).size(), own.voters_size());
}

bool AwaitsAdmission(const Standing& member) {
  return member.founding_id() == 0 && member.is_outside() && !member.is_unlisted();
}

// A new directory has only the first entry.
bool IsFreshRestore(const Standing& member) {
  return AwaitsAdmission(member) && HasState(member) && member.applied_index() > 1;
}

bool HasState(const Standing& member) {
  return member.membership_index() > 0 && (member.state() == Standing::SOUND || member.state() == Standing::DOUBTFUL);
}

bool HasAdmittedState(const Standing& member) { return HasState(member) && !AwaitsAdmission(member); }

bool CanVote(const Standing& member) {
  // Version 0.3 shows its damage only by giving no token.
  if (IsOlderVersion(member) && !HidesLog(member) && member.recovery_token().empty()) return false;
  return !member.is_outside() && !member.is_outdated() && !member.is_set_back() && !member.is_superseded() &&
         member.log() == Standing::SOUND && (member.state() == Standing::SOUND || !member.waits());
}

bool CanAcceptLoss(const Standing& member) {
  return !member.loss_token().empty() && !member.is_outside() && !member.is_outdated();
}

std::string LossTokenOf(const Standing& member, const std::string& incident) {
  return absl::StrFormat("loss-%08x", Crc32c(absl::StrCat(member.directory_id(), "/", incident)));
}

bool HasToken(const Standing& member) { return !member.recovery_token().empty() || CanAcceptLoss(member); }

bool HasGivenUp(const Standing& member, const Standing& other) {
  return member.has_recovery() && member.recovery().founding_id() == other.founding_id();
}

bool HasReplaced(const Standing& member, const Standing& other) {
  return member.founding_id() != other.founding_id() &&
         (absl::c_linear_search(member.former_foundings(), other.founding_id()) || HasGivenUp(member, other));
}

bool ShareFormerFounding(const Standing& one, const Standing& other) {
  return absl::c_find_first_of(one.former_foundings(), other.former_foundings()) != one.former_foundings().end();
}

bool IsVoter(const Standing& member) { return absl::c_linear_search(member.voters(), member.member_id()); }

bool IsOnlyVoter(const Standing& member) {
  return member.voters_size() == 1 && member.voters(0) == member.member_id() && member.outgoing_voters().empty();
}

bool IsOlderVersion(const Standing& member) { return member.cluster_id() != 0 && member.directory_id() == 0; }

bool HidesLog(const Standing& member) { return IsOlderVersion(member) && member.last_index() == 0 && HasState(member); }

std::string TroubleOf(const Standing& member) {
  if (!member.directory_of().empty()) return member.name() + " has the data directory of " + member.directory_of();
  if (member.state() == Standing::UNREADABLE) return absl::StrCat(member.name(), " cannot use its files");
  if (HidesLog(member)) return member.name() + " runs an older version, which does not tell how far its log goes";
  if (member.is_set_back() && member.has_yielded())
    return member.name() + " has stopped for another side of its cluster";
  if (member.is_set_back() || member.is_outdated())
    return "the data directory of " + member.name() + " is an older copy";
  std::vector<std::string> parts;
  if (member.has_later_copy()) {
    parts.push_back("a copy of its data directory has gone on in the place of " + member.name());
  } else if (member.is_superseded()) {
    parts.push_back("a recovery, a restore or a removal has left " + member.name() + " behind");
  }
  for (const auto& [part, condition] : {std::pair("state", member.state()), std::pair("log", member.log())}) {
    if (condition == Standing::SOUND) continue;
    parts.push_back(absl::StrCat("the ", part, " of ", member.name(),
                                 condition == Standing::MISSING ? " is missing" : " is damaged"));
  }
  return absl::StrJoin(parts, ", and ");
}

bool IsSupersededInDoubt(const Standing& member) {
  return member.has_doubtful_heir() && member.superseded_start() == 0;
}

// After a crash the state may be minutes behind the log, so it may lack the removal, and even the admission.
bool HasRemoved(const Standing& member, const joining::DoubtfulHeir& heir) {
  if (member.founding_id() != heir.recovery().founding_id() || LogEnd(member) <= LogEnd(heir.recovery())) return false;
  const auto listed = std::ranges::find(member.members(), heir.member_id(), &Standing::Member::id);
  if (listed != member.members().end()) return listed->is_unlisted();
  return !member.voters().empty() && !absl::c_linear_search(member.voters(), heir.member_id());
}

std::string DoubtfulHeirText(const joining::DoubtfulHeir& heir, const Standing& member) {
  const auto listed = std::ranges::find(member.members(), heir.member_id(), &Standing::Member::id);
  const bool has_name = listed != member.members().end() && !listed->name().empty();
  return absl::StrCat(has_name ? listed->name() : "member " + HexId(heir.member_id()), " was recovered at ",
                      absl::StrJoin(heir.peer_urls(), ","), " from entry ", heir.recovery().last_index(),
                      HasRemoved(member, heir)
                          ? ", which is from before its removal; the cluster goes on by itself once a majority runs"
                          : "; if that was a drill on a copy, start the original, and the cluster goes on by itself");
}

bool HasSideYielded(const Standing& member, const Survey& survey) {
  const Fellows side(member, survey);
  return side.Newest(&Standing::has_yielded) != nullptr && side.Newest(&Standing::leads) == nullptr;
}

uint64_t ForeignCluster(const Standing& own, const Survey& survey) {
  const auto answering = [&survey](uint64_t cluster_id) {
    return std::ranges::count(survey.answers, cluster_id, &Standing::cluster_id);
  };
  if (answering(own.cluster_id()) > 0) return 0;
  for (const Standing& other : survey.answers) {
    // A single foreign member proves nothing, because it may be the one with the wrong volume.
    if (other.has_leader() && answering(other.cluster_id()) > 1) return other.cluster_id();
  }
  return 0;
}

Fellows::Fellows(const Standing& own, const Survey& survey) : own_(own), all_{&own} {
  for (const Standing& other : survey.answers) {
    if (other.cluster_id() == 0) empty_.push_back(&other);
    if (IsFreshRestore(other)) restored_.push_back(&other);
    const bool shares_founding =
        own.founding_id() == 0 || other.founding_id() == 0 || other.founding_id() == own.founding_id();
    if (other.cluster_id() != own.cluster_id() || !shares_founding || other.member_id() == own.member_id()) continue;
    (MayHaveForked(own.ancestry(), other.ancestry()) ? forked_ : all_).push_back(&other);
  }
}

std::vector<const Standing*> Fellows::Archivists() const {
  std::vector<const Standing*> archivists = all_;
  archivists.insert(archivists.end(), empty_.begin(), empty_.end());
  return archivists;
}

const Standing& Fellows::BestArchivist() const {
  // An archive with more entries may end on a branch that a recovery has left. An unknown term may be the latest.
  const uint64_t latest = std::ranges::max(Archivists(), {}, &Standing::archived_term)->archived_term();
  return *std::ranges::max(Archivists(), {}, [latest](const Standing* each) {
    return std::pair(each->archived_term() != 0 ? each->archived_term() : latest, each->archived_index());
  });
}

ArchiveLead Fellows::ArchivedBeyond(const Standing& kept) const {
  // The archive of an empty process may be as new as its directory, so one look settles it.
  const auto is_unknown = [](const Standing* each) {
    return each->archive_is_unread() && (each->cluster_id() != 0 || each->awaits_archive());
  };
  const uint64_t archived = BestArchivist().archived_index();
  return {.index = archived > LastValidIndex(kept) ? archived : 0,
          .has_later_history = std::ranges::any_of(Archivists(), &Standing::archive_has_later_history),
          .is_unknown = std::ranges::any_of(Archivists(), is_unknown)};
}

const Standing* Fellows::Newest(Test test) const {
  const auto rank = [](const Standing& member) {
    return std::tuple(LogEnd(member), IsVoter(member), CanVote(member), member.state() == Standing::SOUND,
                      member.member_id());
  };
  const Standing* newest = nullptr;
  for (const Standing* const member : all_) {
    if (test(*member) && (newest == nullptr || rank(*member) > rank(*newest))) newest = member;
  }
  return newest;
}

bool Fellows::WouldElect(const Standing& candidate, Test votes) const {
  const Standing& lister = IsOlderVersion(candidate) ? own_ : candidate;  // Older versions name no voters.
  raft::Membership membership;
  for (const uint64_t id : lister.voters()) membership.voters.emplace_back(id);
  for (const uint64_t id : lister.outgoing_voters()) membership.outgoing_voters.emplace_back(id);
  if (!votes(candidate) || !membership.IsVoter(raft::MemberId(candidate.member_id()))) return false;
  // A voter whose log has lost its promotion takes itself for an observer, and refuses to vote.
  const auto observes = [](const Standing& voter) {
    const Standing::Member* const listed = FindListed(voter, voter);
    return listed != nullptr && listed->is_observer();
  };
  return raft::HoldsForQuorum(membership, [&](raft::MemberId id) {
    return std::ranges::any_of(all_, [&](const Standing* voter) {
      return voter->member_id() == id.value() && votes(*voter) && !observes(*voter) &&
             LogEnd(*voter) <= LogEnd(candidate);
    });
  });
}

bool Fellows::CanElect(Test votes) const {
  return std::ranges::any_of(all_, [&](const Standing* candidate) { return WouldElect(*candidate, votes); });
}

bool Fellows::CouldPassOver(const Standing& best, const Standing& damaged) const {
  return CanElect([&](const Standing& member) {
    return (CanVote(member) || &member == &damaged) && LogEnd(member) < LogEnd(best);
  });
}

std::vector<const Standing*> Fellows::DonorsFor(const Standing& member) const {
  std::vector<const Standing*> donors;
  const bool is_sound = member.state() == Standing::SOUND;
  if (member.is_outside() || member.is_outdated() || (is_sound && (member.resumes_after() == 0 || CanElect(CanVote))))
    return donors;
  const uint64_t needed = is_sound ? std::max(member.resumes_after(), member.last_index() + 1) : member.log_start();
  for (const Standing* const donor : all_) {
    if (donor->state() != Standing::SOUND || donor->founding_id() != member.founding_id() || donor->is_outside())
      continue;
    // A missing log may come back and begin after the donor's state, unless that is up to date.
    if (member.log() == Standing::MISSING && !donor->has_leader()) continue;
    if (is_sound && (donor->has_leader() || donor->last_index() >= member.synced_index())) continue;
    if (FindListed(*donor, member) != nullptr && donor->applied_index() >= std::max<uint64_t>(needed, 1))
      donors.push_back(donor);
  }
  std::ranges::stable_sort(donors, std::greater(), [](const Standing* donor) {
    return std::tuple(donor->leads(), donor->has_leader(), donor->applied_index());
  });
  return donors;
}

// A member that cannot read its files knows its directory, but not its founding.
bool Fellows::MayTestify(const Standing& member) const {
  const bool is_listed = std::ranges::count(own_.members(), member.directory_id(), &Standing::Member::directory_id) > 0;
  return !member.is_outside() && !member.is_set_back() && (member.founding_id() == own_.founding_id() || is_listed);
}

bool Fellows::MayExplainLoss() const {
  return Newest([](const Standing& member) {
           return member.has_leader() || member.owes_rollback() || HidesLog(member);
         }) != nullptr;
}

// Returns true if others have served since the last run of `archivist`: while it was away, with a copy of its
// directory, after its removal or after a rollback. What its archive shows of that time then need not hold for them.
bool Fellows::HaveGoneOnWithout(const Standing& archivist) const {
  return Newest([&archivist](const Standing& member) {
           if (member.rollback_index() > archivist.last_index() ||
               absl::c_linear_search(member.served_without(), archivist.member_id()))
             return true;
           const Standing::Member* const listed = FindListed(member, archivist);
           if (listed == nullptr) return member.membership_index() > archivist.last_index();
           return archivist.superseded_start() != 0 && listed->starts() > archivist.superseded_start();
         }) != nullptr;
}

const Standing* Fellows::ArchivistOfLoss() const {
  const Standing* const best = Newest(CanVote);
  if (best == nullptr || MayExplainLoss()) return nullptr;
  return Newest([this, best, held = LastValidIndex(*best)](const Standing& member) {
    const bool has_forgotten = member.is_set_back() && member.forgotten_index() > held &&
                               (member.archived_index() > held || member.awaits_archive());
    const bool has_successor = member.superseded_start() != 0 && !member.is_outside();
    return (has_forgotten || has_successor) && member.founding_id() == best->founding_id() &&
           !HaveGoneOnWithout(member);
  });
}

const Standing* Fellows::WitnessOfLoss() const {
  if (!CanElect(CanVote) || MayExplainLoss()) return nullptr;
  if (const Standing* const archivist = ArchivistOfLoss(); archivist != nullptr) return archivist;
  const Standing* const best = Newest([this](const Standing& member) { return WouldElect(member, CanVote); });
  return Newest([&](const Standing& member) { return MayTestify(member) && HasCommittedBeyond(member, *best); });
}

raft::Index Fellows::KnownCommit() const {
  uint64_t commit = 0;
  for (const Standing* const member : all_) {
    if (CanVote(*member)) commit = std::max(commit, member->applied_index());
    if (MayTestify(*member)) commit = std::max(commit, EndOf(member->ancestry()).index.value());
  }
  return raft::Index(commit);
}

const Standing* Fellows::BestVoter() const {
  return Newest([](const Standing& member) { return IsVoter(member) && (CanVote(member) || member.is_set_back()); });
}

bool Fellows::MayLeadToMore(const Standing& member, const Standing& best) const {
  if (member.superseded_start() != 0 && !member.is_outside()) {
    if (!HaveGoneOnWithout(member)) return true;
    if (CanVote(best)) return false;
  }
  const uint64_t held = LastValidIndex(best);
  if (std::max({member.archived_index(), member.later_state_index(), member.witnessed_index()}) > held ||
      member.archive_has_later_history() || member.has_yielded())
    return true;
  const bool has_had_more = member.synced_index() > held;
  if (member.is_set_back()) {
    const auto answers = [this](const std::string& name) {
      return std::ranges::count(all_, name, &Standing::name) > 0;
    };
    return (has_had_more || best.is_set_back()) &&
           (member.awaits_archive() || !absl::c_all_of(member.noted_members(), answers));
  }
  if (member.is_outside()) return false;
  return LogEnd(member) > LogEnd(best) || HasCommittedBeyond(member, best) || member.log() == Standing::MISSING ||
         (member.log() != Standing::SOUND && has_had_more);
}

// Returns true if a serving member has been started without its --archive-dir or its note since `copy` was made.
bool Fellows::HaveGoneBackOnPurpose(const Standing& copy) const {
  return Newest([&copy](const Standing& member) {
           const auto listed =
               std::ranges::find(copy.members(), member.directory_id(), &Standing::Member::directory_id);
           return member.has_leader() && listed != copy.members().end() &&
                  member.start_without_evidence() > listed->starts();
         }) != nullptr;
}

// Returns true if a member has committed another entry in the place of one that `copy` has forgotten. Members that have
// joined since do not count, because they cannot say whether that was on purpose.
bool Fellows::HaveOverwritten(const Standing& copy) const {
  const raft::EntryId forgotten{raft::Term(copy.forgotten_term()), raft::Index(copy.forgotten_index())};
  return copy.forgotten_term() != 0 &&
         Newest([&](const Standing& member) {
           return std::ranges::count(copy.members(), member.directory_id(), &Standing::Member::directory_id) > 0 &&
                  RulesOut(member.ancestry(), forgotten, copy.forgotten_leader(), absl::InfiniteFuture());
         }) != nullptr;
}

const Standing* Fellows::ProofOfGoingBack() const {
  const Standing* const best = BestVoter();
  if (best == nullptr || best->owes_rollback()) return nullptr;
  // A leader that has not answered may hold more than its followers.
  if (Newest(&Standing::has_leader) != nullptr && Newest(&Standing::leads) == nullptr) return nullptr;
  const bool serves = Newest(&Standing::has_leader) != nullptr;
  return Newest([this, best, serves, held = LastValidIndex(*best)](const Standing& member) {
    if (!member.is_set_back() || HaveGoneBackOnPurpose(member)) return false;
    if (&member == best) return member.forgotten_index() > 0 || member.has_missed_rollback();
    const bool has_had_more =
        member.forgotten_index() > held || HaveOverwritten(member) || (member.has_missed_rollback() && !serves);
    // A rollback since the copy was made explains a shorter log.
    return has_had_more && best->rollback_index() <= member.last_index();
  });
}

const Standing* Fellows::NextSetBack() const {
  const Standing* const best = BestVoter();
  if (best == nullptr || CanElect(CanVote) || Unsettled() != nullptr) return nullptr;
  const auto answers = [this](uint64_t id) { return std::ranges::count(all_, id, &Standing::member_id) > 0; };
  const auto may_lead_to_more = [&](const Standing& member) { return MayLeadToMore(member, *best); };
  if (!absl::c_all_of(best->voters(), answers) || Newest(may_lead_to_more) != nullptr) return nullptr;
  return Newest([best](const Standing& member) {
    return member.is_set_back() && (absl::c_linear_search(best->voters(), member.member_id()) ||
                                    absl::c_linear_search(best->outgoing_voters(), member.member_id()));
  });
}

const Standing* Fellows::LongestOfFork() const {
  std::vector<const Standing*> usable;
  for (const auto* const members : {&all_, &forked_})
    std::ranges::copy_if(*members, std::back_inserter(usable), [](const Standing* each) { return HasToken(*each); });
  if (usable.empty()) return nullptr;
  const Standing* const longest = std::ranges::max(
      usable, {}, [](const Standing* each) { return std::pair(each->last_index(), each->member_id()); });
  const auto is_other_side = [longest](const Standing* each) {
    return MayHaveForked(each->ancestry(), longest->ancestry());
  };
  return is_other_side(&own_) || std::ranges::any_of(usable, is_other_side) ? longest : nullptr;
}

const Standing* Fellows::RestoredBeyond(uint64_t index) const {
  const auto best = std::ranges::max_element(restored_, {}, &Standing::applied_index);
  return best != restored_.end() && (*best)->applied_index() > index ? *best : nullptr;
}

uint64_t Fellows::LastValidIndex(std::pair<uint64_t, uint64_t> log_end) const {
  uint64_t valid = log_end.second;
  const auto heed = [&](uint64_t term, uint64_t index) {
    if (term > log_end.first && index > 0) valid = std::min(valid, index - 1);
  };
  for (const Standing* const other : Archivists()) heed(other->archived_term(), other->archived_index());
  for (const Standing* const other : restored_) heed(other->last_term(), other->applied_index());
  for (const Standing* const other : all_) {
    heed(other->forgotten_term(), other->forgotten_index());
    for (const joining::Ancestry::Term& term : other->ancestry().terms()) heed(term.term(), term.first_index());
  }
  return valid;
}

const Standing* Fellows::NewestFormerMember(const Standing& member) const {
  const auto rank = [&member](const Standing* process) {
    return std::pair(process->former_data().founding_id() == member.founding_id(), LogEnd(process->former_data()));
  };
  const Standing* newest = nullptr;
  for (const Standing* const process : Archivists()) {
    if (!process->has_former_data() || (HasToken(member) && !rank(process).first)) continue;
    if (newest == nullptr || rank(process) > rank(newest)) newest = process;
  }
  return newest;
}

const Standing* Fellows::Unsettled() const {
  // A wrong volume can make a member seem forked, and a real fork's longer side may be the unreadable one.
  const auto unread = std::ranges::find(forked_, Standing::UNREADABLE, &Standing::state);
  if (unread != forked_.end()) return *unread;
  return Newest([this](const Standing& member) {
    return member.state() == Standing::UNREADABLE || HidesLog(member) || !DonorsFor(member).empty();
  });
}

}  // namespace keel::server
