#include "server/cluster/healing/way_out.h"

#include <algorithm>
#include <set>
#include <vector>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/cluster/healing/restore_advice.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

const joining::Standing& NewestLister(const Fellows& fellows) {
  return *std::ranges::max(fellows.all(), {}, [](const joining::Standing* member) {
    return IsFreshRestore(*member) ? 0 : member->applied_index();
  });
}

// Returns the last entry that was seen on another side, or beyond the logs of all that answer. Otherwise returns zero.
uint64_t WitnessedIndex(const Fellows& fellows) {
  const uint64_t seen = std::ranges::max(fellows.all(), {}, &joining::Standing::witnessed_index)->witnessed_index();
  const bool is_held = fellows.Newest([seen](const auto& each) { return each.last_index() >= seen; }) != nullptr;
  return is_held && fellows.Newest(&joining::Standing::has_yielded) == nullptr ? 0 : seen;
}

// Lists what would end the outage without any loss.
std::vector<std::string> Remedies(const Fellows& fellows, const Survey& survey, std::vector<std::string> absent) {
  std::vector<std::string> remedies;
  const auto& listed = NewestLister(fellows).members();
  for (const joining::Standing& other : survey.answers) {
    // A process that has lost its place says nothing about a successor of its name.
    const auto namesake = std::ranges::find(listed, other.name(), &joining::Standing::Member::name);
    if (other.has_former_data() && namesake != listed.end() && !IsAt(*namesake, other)) {
      std::ranges::replace(absent, other.name(), other.name() + " at " + absl::StrJoin(namesake->peer_urls(), ","));
      continue;
    }
    // A state from before the first flush lists its members without names.
    const size_t places = std::erase(absent, other.name()) + std::erase(absent, absl::StrJoin(other.peer_urls(), ","));
    if (places == 0 || other.has_yielded() || other.has_former_data()) continue;
    const bool is_successor = other.has_leader() && fellows.Newest(&joining::Standing::is_superseded) != nullptr;
    remedies.push_back(is_successor
                           ? "give these members' data up, and add them with empty directories to the cluster of " +
                                 other.name()
                           : "start " + other.name() + " on its latest directory");
  }
  const auto has_later_directory = [](const joining::Standing* member) {
    return member->is_outdated() || member->successor_index() != 0;
  };
  for (const joining::Standing* const member : fellows.all()) {
    if (has_later_directory(member)) std::erase(absent, member->name());
  }
  if (!absent.empty())
    remedies.push_back(absl::StrCat("bring back ", absl::StrJoin(absent, ", "), " with the latest data"));
  // Copies of the members that hold more may answer under the same names.
  if (const uint64_t seen = WitnessedIndex(fellows); absent.empty() && seen != 0)
    remedies.push_back(absl::StrCat("bring back the members that were seen with entry ", seen));
  // A member that has learnt it from its archive gets advice on that archive instead.
  const auto was_told = [](const joining::Standing& each) {
    return each.is_superseded() && each.superseded_start() == 0;
  };
  if (const joining::Standing* const told = fellows.Newest(was_told); remedies.empty() && told != nullptr) {
    remedies.push_back(told->has_doubtful_heir() ? "bring back the member that was recovered at " +
                                                       absl::StrJoin(told->doubtful_heir().peer_urls(), ",")
                                                 : "bring back the members that have gone on without these");
  }
  if (!survey.barred.empty())
    remedies.push_back("mend the TLS settings, which fail with " + absl::StrJoin(survey.barred, ", "));
  // A member that has just joined has no list of the others yet.
  if (std::ranges::all_of(fellows.all(), [](const joining::Standing* member) { return member->members().empty(); }))
    remedies.emplace_back("bring back any other members");
  for (const joining::Standing* const member : fellows.all()) {
    if (member->state() == joining::Standing::MISSING) remedies.push_back("mount the state of " + member->name());
    if (has_later_directory(member)) {
      const joining::Standing::Member* const seat = FindListed(NewestLister(fellows), *member);
      const bool has_moved = seat != nullptr && !IsAt(*seat, *member);
      remedies.push_back(absl::StrCat("start ", member->name(), " on its latest directory",
                                      has_moved ? " at " + absl::StrJoin(seat->peer_urls(), ",") : ""));
    }
    if (member->log() == joining::Standing::MISSING) remedies.push_back("mount the log of " + member->name());
  }
  std::ranges::sort(remedies);
  remedies.erase(std::unique(remedies.begin(), remedies.end()), remedies.end());
  return remedies;
}

std::vector<std::string> AbsentMembers(const Fellows& fellows) {
  std::vector<std::string> absent;
  for (const joining::Standing::Member& listed : NewestLister(fellows).members()) {
    const auto is_it = [&listed](const joining::Standing* member) {
      return member->member_id() == listed.id() && !IsFreshRestore(*member);
    };
    if (absl::c_any_of(fellows.all(), is_it) || absl::c_any_of(fellows.forked(), is_it)) continue;
    absent.push_back(listed.name().empty() ? absl::StrJoin(listed.peer_urls(), ",") : listed.name());
  }
  for (const joining::Standing* const member : fellows.all()) {
    for (const std::string& name : member->noted_members()) {
      if (!absl::c_linear_search(absent, name) &&
          std::ranges::count(fellows.all(), name, &joining::Standing::name) == 0)
        absent.push_back(name);
    }
  }
  std::ranges::sort(absent);
  return absent;
}

std::string LossAfter(uint64_t index, const Fellows& fellows, const std::vector<std::string>& absent) {
  std::string loss = absl::StrCat("That loses any write after entry ", index);
  const auto reach = [&fellows](const joining::Standing* member) {
    const uint64_t valid = fellows.LastValidIndex(*member);
    return valid < member->last_index() ? valid : std::max(member->synced_index(), valid);
  };
  const joining::Standing* const furthest = *std::ranges::max_element(fellows.all(), {}, reach);
  if (reach(furthest) > index) {
    absl::StrAppend(&loss, "; ", furthest->name(), " had reached entry ", reach(furthest),
                    ", so a backup may have more");
  }
  if (const joining::Standing* const moved = std::ranges::max(fellows.all(), {}, &joining::Standing::successor_index);
      moved->successor_index() > index) {
    absl::StrAppend(&loss, "; ", moved->name(), " has since reached entry ", moved->successor_index(),
                    " on another --data-dir, which its log names");
  }
  if (const uint64_t seen = WitnessedIndex(fellows); seen > index)
    absl::StrAppend(&loss, "; another member was seen with entry ", seen);
  if (!absent.empty())
    absl::StrAppend(&loss, "; ", absl::StrJoin(absent, ", "),
                    " may have had more, also in an archive that no answering member sees");
  if (absent.size() > fellows.all().size()) {
    loss +=
        "; so may any members that they have added, so ask those too; first make sure that they are down and stay so, "
        "because a majority that is merely cut off outranks this step";
  }
  for (const joining::Standing* const member : fellows.all()) {
    if (member->log() != joining::Standing::SOUND && member->synced_index() == 0)
      absl::StrAppend(&loss, "; the lost log of ", member->name(),
                      " may have had more; if version 0.3 has set it aside, put it back first (docs/upgrades.md)");
  }
  if (reach(furthest) > index && absent.size() + furthest->unlisted_peers() > fellows.all().size()) {
    loss +=
        "; the absent members, with any that the lost entries have added, may be a majority and serve as a second "
        "cluster, so later start them only one by one beside this one";
  }
  for (const joining::Standing* const member : fellows.forked())
    absl::StrAppend(&loss, "; it also passes over the writes that only ", member->name(), " holds",
                    member->last_index() != 0 ? absl::StrCat(", up to its entry ", member->last_index()) : "");
  for (const joining::Standing* const member : fellows.all()) {
    if (member->state() == joining::Standing::DOUBTFUL && CanAcceptLoss(*member))
      absl::StrAppend(&loss, "; keys in the damaged files of ", member->name(), " cannot be read there");
  }
  for (const joining::Standing* const member : fellows.Archivists()) {
    if (member->archive_is_unread())
      absl::StrAppend(&loss, "; the archive of ", member->name(), " has not been read, and may hold more");
    if (member->restores() && member->archived_index() == 0)
      absl::StrAppend(&loss, "; the --restore-from of ", member->name(),
                      " may hold more, so compare the revisions in `keelctl snapshot status` and `endpoint status`");
  }
  return loss;
}

// A recovery removes such a member, but an accepted loss keeps it.
std::string RiskOfOlderMember(const Fellows& fellows) {
  for (const joining::Standing::Member& listed : NewestLister(fellows).members()) {
    if (!listed.ignores_rollbacks() ||
        std::ranges::count(fellows.all(), listed.id(), &joining::Standing::member_id) > 0)
      continue;
    return absl::StrCat(". Revisions may also repeat, because ", listed.name(),
                        " has run an older version; stop the clients that hold locks or watches first");
  }
  return "";
}

// Damaged voters get their votes back one at a time, the newest first. The majority is then no larger than it must be,
// so only a log as new as that of `best` can win.
void ChooseMember(const joining::Standing& best, const Fellows& fellows, WayOut* way) {
  const joining::Standing* chosen = &best;
  const auto could_vote = [](const joining::Standing& member) { return CanVote(member) || CanAcceptLoss(member); };
  if (!CanAcceptLoss(best) && fellows.WouldElect(best, could_vote)) {
    const joining::Standing* const voter = fellows.Newest([&best](const joining::Standing& member) {
      return CanAcceptLoss(member) && (absl::c_linear_search(best.voters(), member.member_id()) ||
                                       absl::c_linear_search(best.outgoing_voters(), member.member_id()));
    });
    if (voter != nullptr && !fellows.CouldPassOver(best, *voter)) chosen = voter;
  }
  way->member = *chosen;
  way->archive_lead = fellows.ArchivedBeyond(best);
  if (chosen != &best || best.has_borrowed()) way->promised_index = best.last_index();
  way->step = CanAcceptLoss(*chosen) ? WayOut::Step::kAcceptLoss : WayOut::Step::kRecover;
  way->token = CanAcceptLoss(*chosen) ? chosen->loss_token() : chosen->recovery_token();
}

std::string CommandOf(const WayOut& way, const std::string& own_file) {
  // An older version does not name its file.
  const std::string& token_file = IsOlderVersion(way.member) ? own_file : way.member.recover_file();
  const bool recovers = way.step == WayOut::Step::kRecover;
  const char* const purpose = recovers ? " to make it the only member" : " to let it vote with what is left";
  if (token_file.empty()) {
    return absl::StrCat("restart ", way.member.name(),
                        recovers ? " with --recover=" : " with --accept-data-loss=", way.token, purpose);
  }
  return absl::StrCat("write ", way.token, " into ", token_file, " of ", way.member.name(), purpose,
                      " (with Helm: `helm upgrade RELEASE CHART --reuse-values --set recover=", way.token, "`)");
}

// Once damage is in play, an upgrade may end the outage without any loss.
const joining::Standing* MemberToMend(const Fellows& fellows) {
  const auto is_unfit = [](const joining::Standing& member) { return !CanVote(member) && !member.is_outside(); };
  const joining::Standing* const unsettled = fellows.Unsettled();
  return unsettled == nullptr && fellows.Newest(is_unfit) != nullptr ? fellows.Newest(IsOlderVersion) : unsettled;
}

std::string HowToSettle(const joining::Standing& member) {
  if (IsOlderVersion(member))
    return absl::StrCat(
        "restart ", member.name(), " with the newer version",
        CanVote(member) ? "" : " and its former log (docs/upgrades.md, \"An outage during the upgrade\")");
  if (!member.directory_of().empty())
    return absl::StrCat("start ", member.name(), " on its own directory, or with --name=", member.directory_of(),
                        " if this is that member's latest one");
  if (member.state() == joining::Standing::UNREADABLE)
    return "mend the cause that is named in the log of " + member.name() +
           ", such as a wrong mount or directory, an older copy or missing rights";
  return "wait until a peer's state has been copied to " + member.name();
}

bool HasContestedSides(const joining::Standing& member) {
  return member.archive_is_contested() && member.archive_has_later_history();
}

bool MayWaitForArchive(const joining::Standing& member) {
  const bool has_more = member.archive_has_later_history() || member.archived_index() > member.last_index();
  return member.superseded_start() != 0 || ((member.is_set_back() || member.is_superseded()) && has_more);
}

void WeighLosses(const Fellows& fellows, const Survey& survey, const std::string& token_file, WayOut* way) {
  const std::vector<std::string> absent = AbsentMembers(fellows);
  if (const std::vector<std::string> remedies = Remedies(fellows, survey, absent); !remedies.empty()) {
    const bool is_left_behind =
        fellows.Newest([](const auto& each) { return each.is_superseded() || each.has_yielded(); }) != nullptr;
    way->advice = absl::StrCat(absl::StrJoin(remedies, ", and "),
                               is_left_behind ? " to go on with that data. If that is impossible or unwanted, "
                                              : ", which loses nothing. If that is impossible, ");
  }
  if (fellows.Newest(MayWaitForArchive) != nullptr) {
    absl::StrAppend(
        &way->advice, way->advice.empty() ? "if" : "and",
        " only a rehearsal, a mistaken restore or recovery, or a start without the volumes has written the archive's "
        "later files, stop that, "
        "and start the members once without --archive-dir and any --archive-recipient, which gives its "
        "writes up. If the cluster has moved, start it at its new place, and disable these members. "
        "Otherwise ");
  }
  const auto has_open_state = [](const joining::Standing& each) {
    return !each.waits() && each.state() == joining::Standing::MISSING && each.membership_index() > 0;
  };
  if (const joining::Standing* const holder = fellows.Newest(has_open_state); holder != nullptr) {
    absl::StrAppend(&way->advice, "copy the keys out of ", holder->name(),
                    " with `keelctl get --consistency=s`, because only its process still has that state; a login "
                    "with a password needs a quorum, so use a client certificate, or start another voter. Then ");
  }
  const joining::Standing& archivist = fellows.BestArchivist();
  const joining::Standing* const best = fellows.Newest(HasToken);
  const uint64_t valid = best != nullptr ? fellows.LastValidIndex(*best) : 0;
  const uint64_t held = std::max(archivist.archived_index(), valid);
  if (const joining::Standing* const spooler = std::ranges::max(fellows.all(), {}, &joining::Standing::spooled_index);
      spooler->spooled_index() > held) {
    absl::StrAppend(&way->advice, "copy archive/*.piece from the data directory of ", spooler->name(),
                    " into the archive, because those files reach entry ", spooler->spooled_index(),
                    ", and ask again. If ", spooler->name(),
                    " encrypts its files, the members cannot read them there, so restore that archive right away ",
                    kRestoreSection, ", with the key of ", spooler->name(),
                    " as an --encryption-old-key-file if it is another one. Only if that does not help, ");
  }
  if (const joining::Standing* const sharer = fellows.Newest(HasContestedSides); sharer != nullptr) {
    absl::StrAppend(&way->advice, "look at the two sides in `keelctl archive status` for the --archive-dir of ",
                    sharer->name(),
                    ", and if the one to keep has a later revision than these members, restore it with `keelctl "
                    "restore --history` ",
                    kRestoreSection, ". Otherwise ");
  }
  AdviseBetterRestores(fellows, way);
  if (const joining::Standing* const restored = fellows.RestoredBeyond(held); restored != nullptr) {
    way->step = WayOut::Step::kRestore;
    return absl::StrAppend(&way->advice,
                           IsOnlyVoter(*restored) ? "stop the members with former data, and add them empty to "
                                                  : "stop the members with former data and restore them like ",
                           restored->name(), ", whose backup reaches further ", kRestoreSection, ". ",
                           LossAfter(restored->applied_index(), fellows, absent),
                           ". If the backup is of another cluster, stop the restored members and ask again");
  }
  if (best != nullptr) {
    ChooseMember(*best, fellows, way);
    if (fellows.RestoredBeyond(0) != nullptr)
      way->advice += "stop the restored members, move their directories away, and ";
    const bool is_longest =
        fellows.Newest([best](const auto& each) { return LogEnd(each) > LogEnd(*best); }) == nullptr;
    absl::StrAppend(&way->finding, "; of the members that answer", is_longest ? "" : " and could go on", ", ",
                    best->name(), " has the newest log (term ", best->last_term(), ", entry ", best->last_index(), ")",
                    valid < best->last_index() ? absl::StrCat(", which is valid at most up to entry ", valid) : "");
    if (archivist.archived_index() <= valid) {
      const bool suffices =
          way->step == WayOut::Step::kRecover || fellows.CanElect([way](const joining::Standing& each) {
            return CanVote(each) || each.member_id() == way->member.member_id();
          });
      return absl::StrAppend(&way->advice, CommandOf(*way, token_file),
                             suffices ? ". " : ", and ask for the next step. ", LossAfter(valid, fellows, absent),
                             way->step == WayOut::Step::kAcceptLoss ? RiskOfOlderMember(fellows) : "");
    }
  } else {
    absl::StrAppend(&way->finding, "; no member that answers has a state to go on with");
  }
  if (archivist.archived_index() == 0) {
    absl::StrAppend(&way->advice, "restore the newest backup ", kRestoreSection,
                    ". That loses every write since the backup");
  } else {
    absl::StrAppend(&way->finding, ", but the archive reaches entry ", archivist.archived_index());
    absl::StrAppend(&way->advice, "restore the --archive-dir of ", archivist.name(), " ", kRestoreSection,
                    archivist.archive_is_contested() || archivist.archive_has_later_history()
                        ? " with `keelctl restore --history`, because another cluster or branch has written there too. "
                        : ". ",
                    LossAfter(archivist.archived_index(), fellows, absent));
    if (best != nullptr && best->is_set_back()) {
      absl::StrAppend(&way->advice, ". If other copies have served from an earlier entry than ", best->last_index(),
                      ", it also loses the writes that only these members hold, which a drill lets you read");
    }
    absl::StrAppend(&way->advice,
                    ". First copy any archive/*.piece of the data directories into the archive; if they are encrypted, "
                    "give the restore their keys with --encryption-old-key-file");
    if (best != nullptr) {
      absl::StrAppend(&way->advice,
                      ". If files are damaged, the restore says how far it can go. Only if the archive is unusable, or "
                      "ends before entry ",
                      valid, ", ", CommandOf(*way, token_file), ". That loses any write after that entry");
    }
  }
  way->step = WayOut::Step::kRestore;
  way->token.clear();
}

std::optional<WayOut> WayOutOf(const joining::Standing& own, const Survey& survey, const std::string& token_file) {
  const Fellows fellows(own, survey);
  std::set<std::string> names;
  std::set<std::string> troubles;
  for (const joining::Standing* const member : fellows.all()) {
    names.insert(member->name());
    if (const std::string trouble = TroubleOf(*member); !trouble.empty()) troubles.insert("; " + trouble);
  }
  for (const joining::Standing* const member : fellows.all()) {
    if (member->has_doubtful_heir()) troubles.insert("; " + DoubtfulHeirText(member->doubtful_heir(), *member));
    if (AwaitsAdmission(*member) && HasState(*member))
      troubles.insert("; " + member->name() +
                      " has a new or restored directory, and a restore waits until the members with former data stop");
  }
  for (const joining::Standing* const member : fellows.forked()) {
    names.insert(member->name());
    troubles.insert(absl::StrCat(
        "; the logs of ", own.name(), " and ", member->name(),
        IsTooOldToCompare(member->ancestry(), own.ancestry()) ? " are too far apart to compare" : " have forked"));
  }
  for (const joining::Standing& other : survey.answers) {
    if (!HasState(other) || other.is_outside() || !names.insert(other.name()).second) continue;
    if (other.has_yielded() || (other.member_id() == own.member_id() && !own.directory_of().empty())) continue;
    if (own.is_set_back() && !other.is_set_back()) return std::nullopt;  // The other one has the later data.
    const char* const data =
        HasReplaced(own, other) ? " has data from before the recovery of " : " has the data of another cluster than ";
    troubles.insert(absl::StrCat("; ", other.name(), data, own.name(), ", so stop it unless that is the one to keep"));
  }
  const joining::Standing& lister = NewestLister(fellows);
  const auto append_name = [](std::string* text, const joining::Standing::Member& each) { *text += each.name(); };
  WayOut way{.heard = absl::StrJoin(names, ","),
             .listed = absl::StrJoin(lister.members(), ",", append_name),
             .listed_at = lister.membership_index(),
             .finding = "the quorum is lost" + absl::StrJoin(troubles, "")};
  if (fellows.CanElect(CanVote) || fellows.NextSetBack() != nullptr) {
    way.finding = "a sound majority answers, but has elected no leader";
    way.advice =
        "see in the members' logs whether they reach each other both ways, and whether their disks take writes";
    if (const joining::Standing* const waiting = fellows.Newest(&joining::Standing::waits); waiting != nullptr)
      way.advice = absl::StrCat("see in the log of ", waiting->name(), " why it waits. Otherwise ", way.advice);
  } else if (IsMajorityBarred(own, survey)) {
    way.finding = absl::StrCat("a majority may serve at ", absl::StrJoin(BarredVoters(own, survey), ", "),
                               ", but TLS between it and ", own.name(), " fails");
    way.advice =
        "give all members the same join secret, or certificates that they accept. If other programs listen there now, "
        "stop them or block those addresses, and ask again";
  } else if (const joining::Standing* const unsettled = MemberToMend(fellows); unsettled != nullptr) {
    way.member = *unsettled;
    way.advice = absl::StrCat(HowToSettle(*unsettled), ", which loses nothing",
                              unsettled->state() == joining::Standing::UNREADABLE && unsettled->directory_of().empty()
                                  ? " unless that log says so"
                                  : "",
                              ". If that is impossible, stop that member; the next step then passes over the writes "
                              "that only it holds, unless you restore with its log (--with-log)",
                              fellows.Newest(HasToken) == nullptr
                                  ? ". If no other member is left, its log says how to go on with older files"
                                  : "");
  } else {
    WeighLosses(fellows, survey, token_file, &way);
    if (!way.former_member.empty()) {
      way.step = WayOut::Step::kRestore;
      way.token.clear();
    }
  }
  return way;
}

}  // namespace

std::optional<WayOut> FindWayOut(const joining::Standing& own, const Survey& whole_survey,
                                 const std::string& token_file) {
  const Survey survey = WithoutClones(own, whole_survey);
  const bool is_overtaken = std::ranges::any_of(survey.answers, [&](const joining::Standing& other) {
    return other.cluster_id() == own.cluster_id() && !HasSideYielded(other, survey) &&
           (other.has_leader() || absl::c_linear_search(other.former_foundings(), own.founding_id()));
  });
  const bool is_being_founded = AwaitsAdmission(own) && HasState(own);
  if (own.cluster_id() == 0 || own.has_leader() || is_overtaken || is_being_founded) return std::nullopt;
  const bool could_serve_alone = IsOnlyVoter(own) && (CanVote(own) || Fellows(own, survey).NextSetBack() == &own);
  // The reason of such a wait has its own advice.
  if (own.waits() && (ForeignCluster(own, survey) != 0 || could_serve_alone)) return std::nullopt;

  // All members must name the same step, so after a fork they all judge from the longer side.
  const joining::Standing* const longest = Fellows(own, survey).LongestOfFork();
  if (longest == nullptr) return WayOutOf(own, survey, token_file);
  Survey everybody = survey;
  everybody.answers.push_back(own);
  return WayOutOf(*longest, everybody, token_file);
}

}  // namespace keel::server
