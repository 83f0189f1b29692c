#include "server/frontend/ops/checkup/layout_checkup.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace keel {
namespace {

MetricsPage::Labels InfoOf(const MemberFacts& member, const std::string& metric) {
  return member.metrics.ok() && member.metrics->Sum(metric) > 0 ? member.metrics->samples(metric).front().labels
                                                                : MetricsPage::Labels();
}

void ExamineSize(const ClusterFacts& facts, size_t voters, std::vector<Finding>* findings) {
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok() || member.metrics->Sum("etcd_server_is_leader") == 0) continue;
    const auto size = static_cast<size_t>(member.metrics->Sum("keel_cluster_size"));
    if (size == 0) return;
    const std::string text = absl::StrCat("the cluster has ", voters, " of ", size, " wanted voters");
    const auto joins = [](const MemberFacts& each) {
      return each.metrics.ok() && each.metrics->Sum("keel_cluster_size") > 0;
    };
    if (const auto joined = std::ranges::count_if(facts.members, joins); size == 1 && voters == 1 && joined >= 3) {
      return findings->push_back(
          {Severity::kWarning, "size",
           absl::StrCat(text, ", so a write needs only one disk, although ", joined, " members run with --join"),
           "a restore takes the size from --cluster-size, so correct that flag, or run `keelctl cluster resize 3`; "
           "if you want one voter, run its observers without --join"});
    }
    if (voters == size) return findings->push_back({Severity::kOk, "size", text});
    return findings->push_back(
        {Severity::kWarning, "size", text,
         voters < size
             ? "a new member votes once it has been healthy for --stabilization-time. If too few run, start more "
               "members with the same flags, and see their logs; or run `keelctl cluster resize`"
             : "it keeps the lowest names, but none that has been away for --remove-dead-after, and removes one "
               "member at a time while a majority of the others is healthy. Mend what the other findings say about "
               "those, bring absent members back, or run `keelctl member remove` for those that are gone"});
  }
}

void ExamineZones(const std::vector<const MemberFacts*>& voters, std::vector<Finding>* findings) {
  std::map<std::string, size_t> counts;
  for (const MemberFacts* const voter : voters) ++counts[InfoOf(*voter, "keel_member_zone_info")["zone"]];
  const size_t unknown = counts[""];
  counts.erase("");
  if (counts.empty() || voters.size() < 2) return;
  const auto& [zone, count] = *std::ranges::max_element(counts, {}, [](const auto& entry) { return entry.second; });
  if (2 * count >= voters.size()) {
    findings->push_back({Severity::kWarning, "zones",
                         absl::StrCat("zone ", zone, " holds ", count, " of ", voters.size(),
                                      " voters, so its loss leaves no majority"),
                         "spread the voters over at least three zones"});
  } else if (unknown > 0) {
    findings->push_back({Severity::kWarning, "zones",
                         absl::StrCat("the zone of ", unknown, " of ", voters.size(), " voters is not known"),
                         "start every member with --zone"});
  } else {
    findings->push_back({Severity::kOk, "zones", "the cluster survives the loss of any one zone"});
  }
}

// A damaged leader hands over at once to a follower that has caught up, and can send no snapshot to the others.
const MemberFacts* FindStuckLeader(const ClusterFacts& facts) {
  const auto leader = std::ranges::find_if(facts.members, [](const MemberFacts& member) {
    return member.metrics.ok() && member.metrics->Sum("keel_member_damaged") > 0 &&
           member.metrics->Sum("etcd_server_is_leader") > 0;
  });
  if (leader == facts.members.end() || leader->metrics->Sum("etcd_network_snapshot_send_failures") == 0) return nullptr;
  const auto applied = [](const MemberFacts& member) {
    return member.metrics.ok() ? member.metrics->Sum("etcd_server_proposals_applied_total") : 0;
  };
  const auto is_current = [&](const MemberFacts& member) { return applied(member) >= applied(*leader); };
  return std::ranges::count_if(facts.members, is_current) == 1 ? &*leader : nullptr;
}

std::set<std::string> NamesIn(const std::string& label) { return absl::StrSplit(label, ',', absl::SkipEmpty()); }

// A removed member that reaches no present one cannot know of its removal, and advises a recovery from itself. This
// takes such advice out, and returns the names of those members.
std::set<std::string> DropAdviceOfRemoved(std::vector<MetricsPage::Labels>* advices) {
  uint64_t listed_at = 0;
  std::set<std::string> listed;
  for (MetricsPage::Labels& advice : *advices) {
    if (const uint64_t index = std::strtoull(advice["listed_at"].c_str(), nullptr, 10); index > listed_at) {
      listed_at = index;
      listed = NamesIn(advice["listed"]);
    }
  }
  std::set<std::string> removed;
  for (MetricsPage::Labels& advice : *advices) {
    std::set<std::string> heard = NamesIn(advice["heard"]);
    // A member that has just joined has no list, and may not be in any.
    const uint64_t index = std::strtoull(advice["listed_at"].c_str(), nullptr, 10);
    if (index == 0 || index == listed_at || absl::c_find_first_of(heard, listed) != heard.end()) continue;
    removed.merge(heard);
    advice.clear();
  }
  return removed;
}

// Returns true if most members of another cluster ask for a way out, as beside one that was restored by mistake.
bool ServesBesideWaitingMajority(const MemberFacts& serving, const ClusterFacts& facts) {
  if (!serving.status.ok()) return false;
  const std::string own = absl::StrCat(absl::Hex(serving.status->header.cluster_id));
  std::map<std::string, size_t> waiting;  // By cluster.
  for (const auto* const list : {&facts.members, &facts.other_endpoints}) {
    for (const MemberFacts& member : *list) {
      MetricsPage::Labels advice = InfoOf(member, "keel_recovery_info");
      const std::string& cluster = advice["cluster"];
      if (!cluster.empty() && cluster != own && 2 * ++waiting[cluster] > NamesIn(advice["listed"]).size()) return true;
    }
  }
  return false;
}

}  // namespace

std::string WhyWaiting(const MemberFacts& member) { return InfoOf(member, "keel_member_waiting_info")["reason"]; }

std::vector<Finding> ExamineDrills(const ClusterFacts& facts) {
  std::vector<Finding> findings;
  for (const auto* const list : {&facts.members, &facts.other_endpoints}) {
    for (const MemberFacts& member : *list) {
      if (!member.metrics.ok() || member.metrics->Sum("keel_member_drills") == 0) continue;
      findings.push_back(
          {Severity::kWarning, "drill", absl::StrCat(Named(member), " is a drill, so its writes end with its process"),
           "keep real clients away from it; if they have written to it, save a snapshot before it stops"});
    }
  }
  return findings;
}

// One page has both facts, so an alias or a load balancer does not look like a second process.
std::vector<Finding> ExamineTwins(const ClusterFacts& facts) {
  std::map<std::string, std::map<double, std::string>> processes;  // By member id and start time.
  for (const auto* const list : {&facts.members, &facts.other_endpoints}) {
    for (const MemberFacts& member : *list) {
      const std::string id = InfoOf(member, "etcd_server_id")["server_id"];
      if (!id.empty() && member.metrics->Sum("keel_member_drills") == 0)
        processes[id].emplace(member.metrics->Sum("process_start_time_seconds"), Named(member));
    }
  }
  std::vector<Finding> findings;
  for (const auto& [id, names] : processes) {
    if (names.size() < 2) continue;
    findings.push_back(
        {Severity::kProblem, "clusters",
         absl::StrCat(names.begin()->second, " and ", names.rbegin()->second, " both run as member ", id),
         "ask again; if it stays so, one runs on a copy of the directory, and copies can form a second "
         "side: back the retired one up if it serves, then stop and disable it (docs/outage.md, \"Two "
         "sides\")"});
  }
  return findings;
}

std::vector<Finding> ExamineFounding(const ClusterFacts& facts) {
  std::vector<Finding> findings;
  for (const auto* const list : {&facts.members, &facts.other_endpoints}) {
    for (const MemberFacts& member : *list) {
      const std::string reason = InfoOf(member, "keel_founding_waiting_info")["reason"];
      if (reason.empty()) continue;
      findings.push_back(
          {Severity::kProblem, "founding", absl::StrCat(Named(member), " takes no part yet: ", reason),
           "start the absent members on the data that they have. After a restore, restore all members of its "
           "--initial-cluster, or restore again with only this one in it. docs/operations.md, \"Founding\", has the "
           "other causes"});
    }
  }
  return findings;
}

std::string RefusedMemberOf(const ClusterFacts& facts) {
  for (const MemberFacts& member : facts.members) {
    if (std::string id = InfoOf(member, "keel_other_founding_info")["member"]; !id.empty()) return id;
  }
  return "";
}

// Each member weighs all that it reaches (server/cluster/healing/way_out.h), so the one that reaches most knows best.
std::vector<Finding> ExamineRecovery(const ClusterFacts& facts) {
  if (const MemberFacts* const leader = FindStuckLeader(facts); leader != nullptr) {
    return {{Severity::kProblem, "recovery",
             absl::StrCat(Named(*leader), " leads with damaged data, and cannot bring a majority up to date"),
             "bring back the absent members, which loses nothing. If that is impossible, copy its keys out while it "
             "runs, since it may serve none after a restart; then restart it, and ask again (docs/outage.md, step 2)"}};
  }
  const auto rank = [](MetricsPage::Labels& advice) {
    return std::tuple(NamesIn(advice["heard"]).size(), !advice["advice"].empty(),
                      std::strtoull(advice["term"].c_str(), nullptr, 10),
                      std::strtoull(advice["index"].c_str(), nullptr, 10));
  };
  std::vector<MetricsPage::Labels> advices;
  std::string unweighed;  // A member that cannot even read its ids does not answer its peers.
  for (const auto* const list : {&facts.members, &facts.other_endpoints}) {
    for (const MemberFacts& member : *list) {
      // A member that is merely cut off must not talk the operator into a recovery.
      if (member.metrics.ok() && member.metrics->Sum("etcd_server_has_leader") > 0 &&
          !ServesBesideWaitingMajority(member, facts))
        return {};
      const MetricsPage::Labels& advice = advices.emplace_back(InfoOf(member, "keel_recovery_info"));
      if (advice.empty() && absl::StrContains(WhyWaiting(member), "cannot use its files")) unweighed = Named(member);
    }
  }
  const std::set<std::string> removed = DropAdviceOfRemoved(&advices);
  MetricsPage::Labels best;
  std::set<std::string> alive;
  for (MetricsPage::Labels& advice : advices) {
    alive.merge(NamesIn(advice["heard"]));
    if (rank(advice) > rank(best)) best = advice;
  }
  for (const std::string& name : removed)
    absl::StrAppend(&best["finding"], "; ", name, " has been removed and does not know it, so stop it");
  if (alive != NamesIn(best["heard"])) {
    return {{Severity::kProblem, "recovery",
             absl::StrCat(absl::StrJoin(alive, ", "), " are up, but none of them reaches all the others"),
             "mend the network or the certificates between their peer URLs, which loses nothing"}};
  }
  if (!unweighed.empty() && !best["token"].empty()) {
    return {
        {Severity::kProblem, "recovery",
         absl::StrCat("the quorum is lost; ", unweighed, " cannot use its files, and may hold later writes"),
         "mend the cause that is named in its log, which loses nothing unless that log says so. If that is impossible, "
         "stop it and ask again"}};
  }
  if (!best["advice"].empty()) return {{Severity::kProblem, "recovery", best["finding"], best["advice"]}};
  if (best["token"].empty()) return {};
  // Version 0.3 words no advice.
  return {
      {Severity::kProblem, "recovery",
       absl::StrCat("the quorum is lost; of the sound members that answer, ", best["member"], " has the newest log"),
       absl::StrCat("bring the others back if you can, because they may hold later writes; otherwise restart ",
                    best["member"], " with --recover=", best["token"],
                    " or write that token into its --recover-file")}};
}

std::vector<Finding> ExamineLayout(const ClusterFacts& facts, const std::vector<const MemberFacts*>& voters) {
  std::vector<Finding> findings;
  ExamineSize(facts, voters.size(), &findings);
  ExamineZones(voters, &findings);
  if (std::ranges::any_of(facts.members, [](const MemberFacts& member) {
        return member.metrics.ok() && member.metrics->Sum("keel_lock_grace_running") > 0;
      })) {
    // The grace ends by itself, so it must not fail a script that checks a restore.
    findings.push_back(
        {Severity::kOk, "locks",
         "new locks wait until the --lock-grace after a restore or a recovery is over; if no former "
         "holder runs, a restart of one member with --lock-grace=0s ends it; remove that flag afterwards"});
  }
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok() || member.metrics->Sum("keel_member_could_found_alone") == 0) continue;
    // Every cluster that has grown from one member begins like this, so it must not fail a script.
    findings.push_back({Severity::kOk, "flags",
                        absl::StrCat(Named(member),
                                     " has the flags of a cluster of one, which it would found again on a new "
                                     "host while the others are down; add --initial-cluster-state=existing")});
  }
  for (const MemberFacts& member : facts.members) {
    const std::string reason = InfoOf(member, "keel_gone_back_info")["reason"];
    if (reason.empty()) continue;
    findings.push_back(
        {Severity::kWarning, "gone back", reason,
         "if this is not the data that you want, stop the clients, and start the members on their latest "
         "directories, or restore the later writes from the archive (`keelctl restore --history`) or a state/damaged-* "
         "(docs/outage.md); otherwise this finding ends an hour after the start"});
    break;
  }
  bool has_found_loss = false;
  for (const MemberFacts& member : facts.members) {
    MetricsPage::Labels lost = InfoOf(member, "keel_archive_passed_over_info");
    if (lost.empty()) continue;
    has_found_loss = true;
    findings.push_back(
        {Severity::kProblem, "gone back",
         absl::StrCat(
             Named(member),
             " has found writes in its archive that this cluster lacks, to keys, users or leases at their revision ",
             lost["revision"], ", so no file expires"),
         absl::StrCat(
             "if only a rehearsal has made them, give them up. To keep them, which loses the writes that only this "
             "cluster has, stop the clients, save a snapshot, and "
             "run `keelctl restore --advance-revision` with --archived-by=",
             lost["archived_by"],
             " and no --history; to give them up, restart the clients that hold locks or watches; in both cases end "
             "with `keelctl archive accept-loss` on this member's --archive-dir (docs/outage.md, \"Older copies\")")});
  }
  for (const MemberFacts& member : facts.members) {
    if (has_found_loss || !member.metrics.ok() || member.metrics->Sum("keel_archive_held") == 0) continue;
    findings.push_back(
        {Severity::kWarning, "archive",
         absl::StrCat("no file expires in the archive of ", Named(member), ", because a member has noted lost writes"),
         "if the cluster still lacks them, `keelctl archive status` shows the time for `keelctl restore "
         "--archived-by`; once you have restored those writes or brought their members back, or if you do not need "
         "them, run `keelctl archive accept-loss` on that --archive-dir; this finding ends up to 30 s later "
         "(docs/outage.md, \"Older copies\")"});
  }
  for (const MemberFacts& member : facts.members) {
    const std::string url = InfoOf(member, "keel_second_leader_info")["url"];
    if (url.empty()) continue;
    findings.push_back(
        {Severity::kProblem, "clusters",
         absl::StrCat("another leader of this cluster serves at ", url,
                      ", a former address of a member; each side takes writes that the other lacks"),
         "find out which side your clients use, because this one may be a copy. Back up the side that they do not use, "
         "then stop and disable its members (docs/outage.md, \"Two sides\"); this finding ends up to 30 s later"});
  }
  for (const MemberFacts& member : facts.members) {
    const std::string other = InfoOf(member, "keel_join_astray_info")["cluster"];
    if (other == "none") {
      findings.push_back({Severity::kWarning, "join",
                          absl::StrCat("the --join of ", Named(member),
                                       " leads to no member, so empty members at its addresses could form a second "
                                       "cluster while they are cut off from this one"),
                          "add the addresses of today's members to --join, on all hosts and in their images"});
    } else if (!other.empty()) {
      findings.push_back(
          {Severity::kProblem, "clusters",
           absl::StrCat("the --join of ", Named(member), " leads only to the cluster ", other,
                        ", whose clients take writes that this one lacks"),
           "if that cluster has formed by mistake, back it up, stop its members, and start them empty with a --join "
           "that names today's members; otherwise correct --join here"});
    }
  }
  if (const std::string id = RefusedMemberOf(facts); !id.empty()) {
    findings.push_back(
        {Severity::kProblem, "clusters",
         absl::StrCat("member ", id,
                      " was refused, because its data is from another founding, restore or recovery; it "
                      "may hold writes that this cluster lacks, and so may others that have served with it"),
         "keep its data directory until you have chosen a side; --drill serves a copy. To keep this "
         "cluster, stop that member, and replace it if it is still listed; to keep its data, stop the "
         "others, start it and "
         "ask again (docs/outage.md, \"Two sides\")"});
  }
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok() || member.metrics->Sum("keel_former_data_directories") == 0) continue;
    findings.push_back({Severity::kWarning, "former data",
                        absl::StrCat(Named(member), " has joined anew, and keeps its former data"),
                        "remove what is named former-* in its data directory, log/ and state/ when you no longer need "
                        "it; after a recovery it may be the last copy of the lost writes"});
  }
  return findings;
}

}  // namespace keel
