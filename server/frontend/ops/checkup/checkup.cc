#include "server/frontend/ops/checkup/checkup.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/human_size.h"
#include "server/frontend/ops/checkup/layout_checkup.h"
#include "server/frontend/ops/checkup/encryption_checkup.h"
#include "server/frontend/ops/checkup/layer_checkup.h"
#include "server/frontend/ops/checkup/namespace_checkup.h"
#include "server/frontend/ops/checkup/tls_checkup.h"

namespace keel {
namespace {

constexpr double kSlowSyncSeconds = 0.05;
constexpr double kStuckSyncSeconds = 0.5;
constexpr double kSyncsToJudge = 100;
constexpr double kFullWarning = 0.80;
constexpr double kFullProblem = 0.95;
constexpr uint64_t kLagWarning = 1'000;
constexpr uint64_t kLagProblem = 10'000;
constexpr absl::Duration kClocksApart = absl::Milliseconds(500);
constexpr absl::Duration kSlowRead = absl::Seconds(1);
constexpr double kElectionsPerHour = 6;
constexpr double kFilesWarning = 0.8;
constexpr double kArchiveLagProblemFactor = 10;  // Of the lag at which the member logs an error.

// Of what may be stored; 0 where there is no limit.
double QuotaShare(const CheckedStatus& status) {
  if (status.db_size_quota <= 0) return 0;
  return static_cast<double>(status.db_size_in_use) / static_cast<double>(status.db_size_quota);
}

// What the disk of a member takes before it refuses writes; nullopt: the member does not say.
std::optional<double> DiskRoom(const MemberFacts& member) {
  constexpr char kName[] = "keel_disk_room_bytes";
  if (!member.metrics.ok() || !member.metrics->has(kName)) return std::nullopt;
  return member.metrics->Sum(kName);
}

// The random identity of the member's founding. Empty if the member does not tell, as older versions do not.
std::string FoundingOf(const MemberFacts& member) {
  if (!member.metrics.ok()) return "";
  for (const MetricsPage::Sample& sample : member.metrics->samples("keel_cluster_founding_info")) {
    if (const auto id = sample.labels.find("id"); id != sample.labels.end()) return id->second;
  }
  return "";
}

// Messages go one way on each connection, so a member may hear its leader and still be unable to answer.
bool LacksConnectionToLeader(const MemberFacts& member) {
  if (!member.status.ok() || !member.metrics.ok()) return false;
  const std::string leader = absl::StrCat(absl::Hex(member.status->leader));
  return std::ranges::any_of(member.metrics->samples("etcd_network_active_peers"), [&leader](const auto& sample) {
    const auto remote = sample.labels.find("Remote");
    return remote != sample.labels.end() && remote->second == leader && sample.value == 0;
  });
}

class Examination {
 public:
  explicit Examination(const ClusterFacts& facts) : facts_(facts) {}

  std::vector<Finding> Run() {
    // Every other check would compare members that have nothing to do with each other.
    Clusters();
    const bool are_several = !findings_.empty();
    for (Finding& finding : ExamineDrills(facts_)) findings_.push_back(std::move(finding));
    if (are_several) return std::move(findings_);
    for (Finding& finding : ExamineTwins(facts_)) findings_.push_back(std::move(finding));
    Members();
    Damage();
    for (Finding& finding : ExamineFounding(facts_)) findings_.push_back(std::move(finding));
    for (Finding& finding : ExamineRecovery(facts_)) findings_.push_back(std::move(finding));
    // Advice about a quorum is dangerous where the voters are not known.
    const bool is_seen = std::any_of(facts_.members.begin(), facts_.members.end(), [](const MemberFacts& member) {
      return member.id != 0 && !member.endpoint.empty();
    });
    if (!is_seen && std::ranges::count(findings_, Severity::kProblem, &Finding::severity) == 0) {
      Say(Severity::kProblem, "quorum", "no endpoint gives the list of members, so the cluster was not checked",
          "see in the members' logs whether they have a leader, and ask again with the endpoints of all");
    }
    if (!is_seen) return std::move(findings_);
    Quorum();
    RivalLeaders();
    Leader();
    Read();
    // Of members that say nothing there is nothing else to tell.
    const bool somebody_answers = std::any_of(facts_.members.begin(), facts_.members.end(),
                                              [](const MemberFacts& member) { return member.status.ok(); });
    if (!somebody_answers) return std::move(findings_);
    Layout();
    Versions();
    Alarms();
    Space();
    for (Finding& finding : ExamineNamespaces(facts_)) findings_.push_back(std::move(finding));
    for (Finding& finding : ExamineLayers(facts_)) findings_.push_back(std::move(finding));
    Disk();
    Lag();
    Integrity();
    Archive();
    Elections();
    Files();
    Clocks();
    for (Finding& finding : ExamineEncryption(facts_)) findings_.push_back(std::move(finding));
    for (Finding& finding : ExamineTls(facts_)) findings_.push_back(std::move(finding));
    return std::move(findings_);
  }

 private:
  void Say(Severity severity, const char* subject, std::string text, std::string advice = "") {
    findings_.push_back({severity, subject, std::move(text), std::move(advice)});
  }
  // All is well with `subject`, unless something has been said of it.
  void SayOkUnlessFound(const char* subject, std::string text) {
    const bool found =
        std::any_of(findings_.begin(), findings_.end(), [&](const Finding& f) { return f.subject == subject; });
    if (!found) Say(Severity::kOk, subject, std::move(text));
  }
  template <typename Body>
  void ForEachStatus(const Body& body) {
    for (const MemberFacts& member : facts_.members) {
      if (member.status.ok()) body(member, *member.status);
    }
  }
  template <typename Body>
  void ForEachMetrics(const Body& body) {
    for (const MemberFacts& member : facts_.members) {
      if (member.metrics.ok()) body(member, *member.metrics);
    }
  }

  // It goes by metrics, because a member that has lost its state answers no requests.
  void Damage() {
    bool is_reported = false;
    ForEachMetrics([&](const MemberFacts& member, const MetricsPage& page) {
      is_reported |= page.has("keel_member_damaged");
      const double set_aside = page.Sum("keel_repair_set_aside_bytes");
      const absl::Time repaired = absl::UnixEpoch() + absl::Seconds(page.Sum("keel_repair_last_timestamp_seconds"));
      if (!WhyWaiting(member).empty()) {
        if (set_aside > 0) {
          Say(Severity::kWarning, "damage",
              absl::StrCat(Named(member), " keeps ", HumanSize(set_aside), " set aside"),
              "if an older copy was unpacked over its directory, state/damaged-* holds later writes; the advice "
              "weighs them only until the member has run again (docs/outage.md, \"Older copies\")");
        }
        if (page.Sum("keel_member_damaged") == 0) return;
        Say(Severity::kProblem, "damage", absl::StrCat(Named(member), " has damaged, missing or unreadable data"),
            "its log names the file");
      } else if (page.Sum("keel_member_abstains") > 0) {
        Say(Severity::kProblem, "damage", absl::StrCat(Named(member), " has lost data and abstains from elections"),
            page.Sum("etcd_server_has_leader") > 0
                ? "wait: the leader is repairing it"
                : "follow the finding on recovery (docs/outage.md)");
      } else if (page.Sum("keel_member_damaged") > 0 && facts_.members.size() == 1) {
        Say(Severity::kProblem, "damage", absl::StrCat(Named(member), " has damaged data; its log names the file"),
            "no other member can repair it. Put any missing files back, and free space if the disk is full. Otherwise "
            "copy the keys out with `keelctl get "
            "--consistency=s`, and then restart it; its last log line says what each way out keeps (docs/outage.md)");
      } else if (page.Sum("keel_member_damaged") > 0) {
        Say(Severity::kProblem, "damage", absl::StrCat(Named(member), " has damaged data; its log names the file"),
            "it repairs itself once the other members form a quorum and one of them is sound, and takes no writes while "
            "files are missing. If all members stay like this, put any missing files back and free any full disk, "
            "or else copy the keys out "
            "one by one with `keelctl get` before you stop any; then restart them, which stops the cluster, and ask again "
            "for the restore that loses least, which may need a backup (docs/outage.md)");
      } else if (page.Sum("keel_member_files_unusable") > 0) {
        Say(Severity::kProblem, "damage", absl::StrCat(Named(member), " cannot open its own files; its log says why"),
            "mend their owner and rights, or the limit on descriptors, before you restart it");
      } else if (set_aside > 0 || (repaired > absl::UnixEpoch() && facts_.now - repaired < absl::Hours(1))) {
        Say(Severity::kWarning, "damage",
            absl::StrCat(Named(member), " has recovered from damage, and keeps ", HumanSize(set_aside), " set aside"),
            set_aside > 0 ? "see the cause in its log, and check its disk if bytes were wrong; then remove what is named "
                            "damaged-* in its data directory, log/ and state/; "
                            "after an accepted loss or a start on older copies, those files may be the last copy of "
                            "the lost writes"
                          : "check its disk");
      }
    });
    if (is_reported) SayOkUnlessFound("damage", "no member has found damage in its data");
  }

  // Two foundings from the same flags share a cluster id, so both identities are compared.
  void Clusters() {
    using Groups = std::map<std::string, std::vector<std::string>>;
    Groups by_id;
    Groups by_founding;
    for (const auto* list : {&facts_.members, &facts_.other_endpoints}) {
      for (const MemberFacts& member : *list) {
        if (member.status.ok()) {
          by_id[absl::StrCat("cluster id ", absl::Hex(member.status->header.cluster_id))].push_back(Named(member));
        }
        if (const std::string founding = FoundingOf(member); !founding.empty()) {
          by_founding["founding " + founding].push_back(Named(member));
        }
      }
    }
    const Groups& groups = by_founding.size() > by_id.size() ? by_founding : by_id;
    if (groups.size() < 2) return;
    std::vector<std::string> parts;
    for (const auto& [identity, names] : groups) parts.push_back(identity + " at " + absl::StrJoin(names, ", "));
    Say(Severity::kProblem, "clusters",
        absl::StrCat("the endpoints belong to ", groups.size(), " different clusters: ", absl::StrJoin(parts, "; ")),
        "if they are meant to be separate, correct --endpoints or --advertise-client-urls; otherwise each has its own "
        "data: stop the clients, back each up, choose one to keep, and let the other members join it with empty data "
        "directories (`member add`, or `member replace` for those that it lists); if the one to keep does not serve, "
        "stop the others and ask again");
  }

  void SayWaits(const MemberFacts& member) {
    Say(Severity::kProblem, "members", absl::StrCat(Named(member), " is up, but serves nobody: ", WhyWaiting(member)));
  }

  void Members() {
    std::vector<std::string> peer_urls;
    bool has_formed = false;  // Then at least one has told the others its client URLs.
    for (const MemberFacts& member : facts_.members) {
      peer_urls.insert(peer_urls.end(), member.peer_urls.begin(), member.peer_urls.end());
      has_formed |= !member.endpoint.empty();
    }
    if (!has_formed) {
      return Say(
          Severity::kProblem, "members",
          absl::StrCat("the cluster has not formed yet: no majority has met at ", absl::StrJoin(peer_urls, ", ")),
          "if these peer URLs are wrong, correct --initial-cluster everywhere, and give whoever has started with "
          "it a new --data-dir; if they are right, see whether the members reach each other there");
    }
    for (const MemberFacts& member : facts_.members) {
      if (member.endpoint.empty() && RefusedMemberOf(facts_) == absl::StrCat(absl::Hex(member.id))) {
        Say(Severity::kWarning, "members", absl::StrCat("member ", member.name, " takes no part"),
            "follow the finding on clusters");
      } else if (member.endpoint.empty()) {
        Say(Severity::kWarning, "members", absl::StrCat("member ", member.name, " has been added but never started"),
            absl::StrCat(Joins() ? "start an empty member with --join at its peer URL"
                                 : "start it with the environment that `member add` printed",
                         ", or `member remove` it",
                         Votes(member) ? ": it counts for the quorum" : "; it has no vote before it has caught up"));
      } else if (!WhyWaiting(member).empty()) {
        SayWaits(member);
      } else if (absl::IsUnimplemented(member.status.status())) {
        Say(Severity::kProblem, "members", absl::StrCat(Named(member), " is no client port"),
            "name client URLs in --endpoints and in --advertise-client-urls; on port 2380 are usually the peers");
      } else if (!member.status.ok() && member.metrics.ok() && member.metrics->Sum("keel_recovery_info") > 0) {
        Say(Severity::kProblem, "members",
            absl::StrCat(Named(member), " is up, but tells no status: ", member.status.status().message()),
            "follow the finding on recovery; with authentication, a login needs a quorum");
      } else if (!member.status.ok()) {
        Say(Severity::kProblem, "members",
            absl::StrCat(Named(member), " does not answer: ", member.status.status().message()),
            absl::StrCat("look at its process, its log and the network in between; if it is lost for good "
                         "and a majority runs, ",
                         Joins() ? "start an empty member of its name, or `member remove` it" : "`member replace` it"));
      } else if (!member.metrics.ok()) {
        Say(Severity::kWarning, "members",
            absl::StrCat(Named(member), " serves requests but no metrics: ", member.metrics.status().message()),
            "disk, lag and other things of it are not judged here");
      }
    }
    for (const MemberFacts& member : facts_.other_endpoints) {
      if (!WhyWaiting(member).empty()) {
        SayWaits(member);
      } else if (member.status.ok() && member.status->leader == 0 &&
                 std::ranges::count(facts_.members, member.status->header.member_id, &MemberFacts::id) == 0) {
        Say(Severity::kWarning, "members", absl::StrCat(Named(member), " is up, but is no member and has no leader"),
            "it may have been removed while it could not reach the others; its log says why it cannot");
      }
    }
    const size_t count = facts_.members.size();
    SayOkUnlessFound("members", count == 1 ? "the only one answers" : absl::StrCat("all ", count, " answer"));
    for (const MemberFacts& member : facts_.other_endpoints) {
      if (member.status.ok() || member.metrics.ok()) continue;
      // A list of endpoints often outlives a member, so this must not fail a script.
      Say(Severity::kOk, "endpoints",
          absl::StrCat(Named(member), " is no member's client URL and does not answer, so it was not checked; if a "
                                      "recovery or a restore has left it behind, its directory may hold later writes"));
    }
  }

  // Whether a member counts for the quorum. To the outside a new one is a voter at once, but it has no vote before it
  // has caught up; the members that answer know better.
  bool Votes(const MemberFacts& member) const {
    const MetricsPage* told = nullptr;
    double newest = -1;
    for (const MemberFacts& each : facts_.members) {
      if (!each.metrics.ok() || !each.metrics->has("keel_member_votes")) continue;
      const double applied = each.metrics->Sum("etcd_server_proposals_applied_total");
      if (applied <= newest) continue;
      newest = applied;
      told = &*each.metrics;
    }
    if (told == nullptr) return !member.learner;
    return told->Sum("keel_member_votes", {{"server_id", std::string(absl::StrCat(absl::Hex(member.id)))}}) > 0;
  }

  // Whether a member takes part: it has the leader of the newest term, and what that has committed.
  bool Follows(const MemberFacts& member) const {
    if (!member.status.ok() || LacksConnectionToLeader(member)) return false;
    uint64_t term = 0;
    uint64_t leader = 0;
    uint64_t committed = 0;
    for (const MemberFacts& each : facts_.members) {
      if (!each.status.ok()) continue;
      committed = std::max(committed, each.status->raft_index);
      if (each.status->leader == 0 || each.status->raft_term < term) continue;
      term = each.status->raft_term;
      leader = each.status->leader;
    }
    return leader != 0 && member.status->leader == leader && committed - member.status->raft_index < kLagProblem;
  }

  void Layout() {
    std::vector<const MemberFacts*> voters;
    for (const MemberFacts& member : facts_.members) {
      if (Votes(member)) voters.push_back(&member);
    }
    for (Finding& finding : ExamineLayout(facts_, voters)) findings_.push_back(std::move(finding));
  }

  // Whether the members run with --join, which changes the advice.
  bool Joins() const {
    return std::ranges::any_of(facts_.members, [](const MemberFacts& member) {
      return member.metrics.ok() && member.metrics->Sum("keel_cluster_size") > 0;
    });
  }

  void Quorum() {
    int voters = 0;
    int answering = 0;
    int following = 0;
    for (const MemberFacts& member : facts_.members) {
      if (!Votes(member)) continue;
      ++voters;
      answering += member.status.ok();
      following += Follows(member);
    }
    const int quorum = voters / 2 + 1;
    const std::string text =
        absl::StrCat(answering, " of ", voters, " voters answer, ",
                     following < answering ? absl::StrCat("but only ", following, " follow the leader, ") : "", quorum,
                     " are needed");
    if (answering < quorum && facts_.read.ok()) {
      Say(Severity::kWarning, "quorum", absl::StrCat(text, ", yet a linearizable read succeeds"),
          "the others serve, but not here: see whether the client URLs that they advertise can be reached");
    } else if (following < quorum && facts_.read.ok()) {
      Say(Severity::kWarning, "quorum", absl::StrCat(text, ", yet a linearizable read succeeds"),
          "an election may just have ended: ask again, and see leader and lag if it stays so");
    } else if (following < quorum) {
      Say(Severity::kProblem, "quorum", absl::StrCat(text, ": nothing can be written"),
          "bring members back; if a majority is lost for good, follow the finding on recovery, which takes the members a "
          "few seconds (docs/outage.md)");
    } else if (voters > 1 && following == quorum) {
      Say(Severity::kWarning, "quorum", absl::StrCat(text, ": one more failure stops the cluster"),
          voters == 2 ? "add a third voter: two tolerate no failure; a member that has just joined votes by itself soon"
                      : "bring the others back, or replace them");
    } else if (voters > 1 && voters % 2 == 0) {
      Say(Severity::kWarning, "quorum", absl::StrCat(text, ": an even number"),
          absl::StrCat(voters, " voters tolerate no more failures than ", voters - 1, "; add one or remove one"));
    } else if (voters == 1) {
      Say(Severity::kOk, "quorum", "a single voter: any failure of it stops the cluster");
    } else {
      Say(Severity::kOk, "quorum", absl::StrCat(text, "; ", following - quorum, " more may fail"));
    }
  }

  // A leader that has been replaced steps down within an election timeout, unless the logs have forked.
  void RivalLeaders() {
    std::map<uint64_t, std::string> leading;
    std::set<std::pair<uint64_t, std::string>> clusters;
    for (const auto* list : {&facts_.members, &facts_.other_endpoints}) {
      for (const MemberFacts& member : *list) {
        if (!member.status.ok() || !member.status->is_leader()) continue;
        leading.emplace(member.status->leader, Named(member));
        clusters.emplace(member.status->header.cluster_id, FoundingOf(member));
      }
    }
    if (leading.size() < 2 || clusters.size() > 1) return;
    Say(Severity::kProblem, "clusters",
        absl::StrCat(leading.begin()->second, " and ", leading.rbegin()->second, " both lead"),
        "ask again; if it stays so, their logs have forked and both sides take writes: stop the clients, back each side "
        "up, stop the side to give up, and start its members one by one (docs/outage.md, \"Two sides\")");
  }

  void Leader() {
    std::set<uint64_t> leaders;
    std::set<uint64_t> terms;
    ForEachStatus([&](const MemberFacts& member, const CheckedStatus& status) {
      if (status.leader == 0) {
        Say(Severity::kProblem, "leader", absl::StrCat(Named(member), " knows no leader"),
            "check whether it reaches the others on their peer URLs, and whether they reach it on those of `member "
            "list`; a restart of it corrects a wrong `member update`");
      } else if (Votes(member) && LacksConnectionToLeader(member)) {
        Say(Severity::kProblem, "leader", absl::StrCat(Named(member), " knows the leader, but cannot call it"),
            "its log says why, in the line `peer not reachable`; check its peer certificates and the network");
      }
      leaders.insert(status.leader);
      terms.insert(status.raft_term);
    });
    if (leaders.size() > 1) {
      Say(Severity::kWarning, "leader", absl::StrCat("the members disagree, at terms ", absl::StrJoin(terms, ", ")),
          "an election may be under way; ask again, and look at the network between the members if it stays so");
    }
    if (leaders.empty()) return;
    SayOkUnlessFound("leader", absl::StrCat("member ", absl::Hex(*leaders.begin()), " at term ", *terms.begin()));
  }

  void Read() {
    if (!facts_.read.ok()) {
      Say(Severity::kProblem, "reads", absl::StrCat("a linearizable read failed: ", facts_.read.status().message()),
          "the cluster serves nothing but serializable reads; see quorum and leader");
    } else if (*facts_.read > kSlowRead) {
      Say(Severity::kWarning, "reads",
          absl::StrCat("a linearizable read took ",
                       absl::FormatDuration(absl::Trunc(*facts_.read, absl::Milliseconds(1)))),
          "look for slow disks, a busy leader or a slow network");
    } else {
      Say(Severity::kOk, "reads",
          absl::StrCat("a linearizable read took ",
                       absl::FormatDuration(absl::Trunc(*facts_.read, absl::Microseconds(100)))));
    }
  }

  void Versions() {
    std::map<std::string, std::vector<std::string>> by_version;
    ForEachStatus([&](const MemberFacts& member, const CheckedStatus& status) {
      by_version[status.version].push_back(member.name);
    });
    if (by_version.empty()) return;
    if (by_version.size() == 1)
      return Say(Severity::kOk, "versions", absl::StrCat("all serve ", by_version.begin()->first));
    std::vector<std::string> parts;
    for (const auto& [version, names] : by_version) {
      parts.push_back(absl::StrCat(version, " on ", absl::StrJoin(names, ", ")));
    }
    Say(Severity::kWarning, "versions", absl::StrJoin(parts, "; "), "finish the rolling upgrade: one member at a time");
  }

  void Alarms() {
    std::set<std::string> alarms;  // Every member tells all: "memberID:171 alarm:NOSPACE ".
    ForEachStatus([&](const MemberFacts&, const CheckedStatus& status) {
      for (const std::string& error : status.errors) {
        if (absl::StrContains(error, "alarm:")) alarms.insert(error);
      }
    });
    for (const std::string& alarm : alarms) {
      const std::vector<std::string> words = absl::StrSplit(alarm, absl::ByAnyChar(": "));
      uint64_t id = 0;
      (void)absl::SimpleAtoi(words[1], &id);
      const auto member = std::find_if(facts_.members.begin(), facts_.members.end(),
                                       [id](const MemberFacts& each) { return each.id == id; });
      const bool is_listed = member != facts_.members.end();
      const std::string who =
          absl::StrCat("member ", absl::Hex(id), is_listed ? absl::StrCat(" (", member->name, ")") : "", " raised ");
      // A quota of 0 is one that the server does not tell.
      const bool has_quota_left = is_listed && member->status.ok() && member->status->db_size_quota != 0 &&
                                  QuotaShare(*member->status) < kFullWarning;
      const bool has_full_disk = is_listed && DiskRoom(*member) == 0;
      if (absl::StrContains(alarm, "NOSPACE") && (has_quota_left || has_full_disk)) {
        Say(Severity::kProblem, "alarms",
            absl::StrCat(who, "NOSPACE ", has_full_disk ? "because" : "with quota left, so",
                         " its disk is full: writes are refused"),
            "make room on the disks of its data directory and its --wal-dir, also for inodes; "
            "if the alarm does not go by itself then, `alarm disarm`");
      } else if (absl::StrContains(alarm, "NOSPACE")) {
        Say(Severity::kProblem, "alarms", absl::StrCat(who, "NOSPACE: writes are refused"),
            "compact and delete, or raise --quota-backend-bytes; if the alarm does not go by itself then, `alarm "
            "disarm`");
      } else if (id == 0) {
        Say(Severity::kProblem, "alarms", absl::StrCat(who, "CORRUPT: the states differed, and no majority agreed"),
            "compare `endpoint hashkv --cluster`, and `member replace` any that differs; then `alarm disarm`");
      } else {
        Say(Severity::kProblem, "alarms", absl::StrCat(who, "CORRUPT: its state differs from the others'"),
            "it repairs itself and ends the alarm; if the alarm stays, `member replace` it, then `alarm disarm`");
      }
    }
    SayOkUnlessFound("alarms", "none");
  }

  void Space() {
    double most = 0;
    std::optional<double> room;  // Where there is the least.
    ForEachStatus([&](const MemberFacts& member, const CheckedStatus& status) {
      const double used = QuotaShare(status);
      most = std::max(most, used);
      std::optional<double> left = DiskRoom(member);
      if (status.db_size_quota > 0) {
        const auto beside_data = static_cast<double>(status.db_size_quota - status.db_size_in_use);
        left = std::max(0.0, std::min(left.value_or(beside_data), beside_data));
      }
      if (left.has_value()) room = std::min(room.value_or(*left), *left);
      if (used < kFullWarning) return;
      Say(used < kFullProblem ? Severity::kWarning : Severity::kProblem, "space",
          absl::StrFormat("%s uses %s of the %s that it may (%.0f%%)", Named(member), HumanSize(status.db_size_in_use),
                          HumanSize(status.db_size_quota), used * 100),
          "compact old revisions (--auto-compaction-retention), delete what is not needed, make room on the disk, or "
          "raise --quota-backend-bytes on every member that has one; beyond that writes are refused");
    });
    SayOkUnlessFound("space", absl::StrFormat("at most %.1f%% is used%s", most * 100,
                                              room ? absl::StrCat("; there is room for ",
                                                                  HumanSize(static_cast<int64_t>(*room)), " more")
                                                   : ""));
  }

  void Disk() {
    double slowest = 0;
    ForEachMetrics([&](const MemberFacts& member, const MetricsPage& page) {
      const HistogramDelta syncs(page, nullptr, "etcd_disk_wal_fsync_duration_seconds");
      if (syncs.count() < kSyncsToJudge) return;
      const double p99 = syncs.Quantile(0.99);
      slowest = std::max(slowest, p99);
      if (p99 < kSlowSyncSeconds) return;
      Say(p99 < kStuckSyncSeconds ? Severity::kWarning : Severity::kProblem, "disk",
          absl::StrFormat("%s: 1%% of the syncs of the log took more than %.0f ms", Named(member), p99 * 1e3),
          "every write waits for a sync: give the data directory a disk of its own, a faster one, or fewer "
          "neighbours");
    });
    SayOkUnlessFound("disk", slowest > 0 ? absl::StrFormat("99%% of the syncs take less than %.1f ms", slowest * 1e3)
                                         : "too few syncs yet to judge");
  }

  void Lag() {
    uint64_t committed = 0;
    uint64_t most = 0;
    ForEachStatus([&](const MemberFacts&, const CheckedStatus& s) { committed = std::max(committed, s.raft_index); });
    ForEachStatus([&](const MemberFacts& member, const CheckedStatus& status) {
      const uint64_t lag = committed - std::min(committed, status.raft_applied_index);
      most = std::max(most, lag);
      if (lag < kLagWarning) return;
      Say(lag < kLagProblem ? Severity::kWarning : Severity::kProblem, "lag",
          absl::StrCat(Named(member), " is ", lag, " entries behind"),
          "it may be catching up after a restart; if it does not, look at its disk, CPU and network");
    });
    SayOkUnlessFound("lag", absl::StrCat("no member is more than ", most, " entries behind"));
  }

  void Integrity() {
    bool checked = false;
    ForEachMetrics([&](const MemberFacts& member, const MetricsPage& page) {
      checked = checked || page.has("keel_state_hash_checks_total");
      if (page.Sum("keel_state_hash_mismatches_total") == 0) return;
      // The counter stays up after a repair.
      const bool agree_now = page.has("keel_state_hash_differs") && page.Sum("keel_state_hash_differs") == 0;
      Say(agree_now ? Severity::kWarning : Severity::kProblem, "integrity",
          absl::StrCat(Named(member), " found members whose states differ", agree_now ? " earlier" : ""),
          "compare `endpoint hashkv --cluster`; if one stays alone, `member replace` it");
    });
    if (checked) SayOkUnlessFound("integrity", "no comparison of states found a difference");
  }

  // Says nothing of a cluster that does not archive.
  void Archive() {
    std::optional<double> most;
    ForEachMetrics([&](const MemberFacts& member, const MetricsPage& page) {
      if (!page.has("keel_archive_lag_seconds")) return;
      const double lag = page.Sum("keel_archive_lag_seconds");
      const double limit = page.Sum("keel_archive_lag_limit_seconds");
      most = std::max(most.value_or(0), lag);
      if (page.Sum("keel_archive_contested") > 0) {
        Say(Severity::kWarning, "archive",
            absl::StrFormat("%s has found two sides of this cluster in its archive, so no file expires, and a "
                            "restore needs --history unless another finding names its flags",
                            Named(member)),
            "`keelctl archive status` lists the sides; if both still serve, stop the one to give up; this ends a "
            "day after one has gone on alone");
      }
      constexpr char kLastBase[] = "keel_archive_last_base_timestamp_seconds";
      const bool has_only_failed =
          page.has(kLastBase) && page.Sum(kLastBase) == 0 && page.Sum("keel_archive_failures_total") > 0;
      if (lag <= limit && !has_only_failed) {
        if (page.Sum("keel_archive_failing") == 0) return;
        Say(Severity::kWarning, "archive",
            absl::StrFormat("%s cannot read its archive, remove expired files or write a base snapshot", Named(member)),
            "the member's log says which; check that a directory is mounted; `keeld --check` with its flags tests the "
            "rights to a bucket");
        return;
      }
      Say(lag < kArchiveLagProblemFactor * limit ? Severity::kWarning : Severity::kProblem, "archive",
          absl::StrFormat("%s has not archived the changes of the last %.0f s (%.0f failed attempts since its start)",
                          Named(member), lag, page.Sum("keel_archive_failures_total")),
          "the member's log says why; check the mount and the room of --archive-dir, or run --archive-command by hand");
    });
    if (most) SayOkUnlessFound("archive", absl::StrFormat("every change older than %.1f s is archived", *most));
  }

  void Elections() {
    double most = 0;
    ForEachMetrics([&](const MemberFacts& member, const MetricsPage& page) {
      const double started = page.Sum("process_start_time_seconds");
      if (started <= 0) return;
      const double hours = std::max(1.0, (absl::ToDoubleSeconds(facts_.now - absl::UnixEpoch()) - started) / 3600);
      const double changes = page.Sum("etcd_server_leader_changes_seen_total");
      most = std::max(most, changes / hours);
      if (changes / hours < kElectionsPerHour) return;
      Say(Severity::kWarning, "elections",
          absl::StrFormat("%s has seen %.0f changes of leader in %.1f hours", Named(member), changes, hours),
          "look for slow disks, long pauses and a lossy network; over long distances raise --election-timeout");
    });
    SayOkUnlessFound("elections", absl::StrFormat("at most %.1f changes of leader an hour", most));
  }

  void Files() {
    ForEachMetrics([&](const MemberFacts& member, const MetricsPage& page) {
      const double limit = page.Sum("process_max_fds");
      if (limit <= 0 || page.Sum("process_open_fds") < kFilesWarning * limit) return;
      Say(Severity::kWarning, "files",
          absl::StrFormat("%s has %.0f of %.0f file descriptors open", Named(member), page.Sum("process_open_fds"),
                          limit),
          "raise its limit (LimitNOFILE), or look for clients that leak connections");
    });
    SayOkUnlessFound("files", "file descriptors suffice");
  }

  void Clocks() {
    const MemberFacts* slowest = nullptr;
    const MemberFacts* fastest = nullptr;
    for (const MemberFacts& member : facts_.members) {
      if (!member.clock.known()) continue;
      if (slowest == nullptr || member.clock.high < slowest->clock.high) slowest = &member;
      if (fastest == nullptr || member.clock.low > fastest->clock.low) fastest = &member;
    }
    if (slowest == nullptr) return Say(Severity::kOk, "clocks", "not measured: the members do not tell their time");
    // What surely lies between the two, whatever the truth within the bounds.
    const absl::Duration apart = fastest->clock.low - slowest->clock.high;
    if (apart > kClocksApart) {
      Say(Severity::kWarning, "clocks",
          absl::StrCat(Named(*fastest), " is ahead of ", Named(*slowest), " by ",
                       absl::FormatDuration(absl::Trunc(apart, absl::Milliseconds(10))), " or more"),
          "run chrony or ntpd on all: logs, certificates, archives and restores depend on it");
    } else {
      Say(Severity::kOk, "clocks",
          absl::StrCat("no two are surely more than ", absl::FormatDuration(kClocksApart), " apart"));
    }
  }

  const ClusterFacts& facts_;
  std::vector<Finding> findings_;
};

}  // namespace

std::string Named(const MemberFacts& member) {
  return member.endpoint.empty() || member.endpoint == member.name
             ? member.name
             : absl::StrCat(member.name, " (", member.endpoint, ")");
}

void ClockBounds::Narrow(absl::Time asked, absl::Time answered, absl::Time server_time) {
  low = std::max(low, server_time - answered);
  high = std::min(high, server_time + absl::Seconds(1) - asked);
}

const char* SeverityName(Severity severity) {
  switch (severity) {
    case Severity::kOk:
      return "ok";
    case Severity::kWarning:
      return "warning";
    case Severity::kProblem:
      return "problem";
  }
  return "";
}

void AttributeAnswers(ClusterFacts* facts) {
  const auto answerer = [](const MemberFacts& asked) { return asked.status.ok() ? asked.status->header.member_id : 0; };
  for (MemberFacts& member : facts->members) {
    const auto other = std::ranges::find(facts->members, answerer(member), &MemberFacts::id);
    if (member.id == 0 || other == facts->members.end() || other->id == member.id) continue;
    const absl::Status mistaken = absl::FailedPreconditionError(
        absl::StrCat("the member ", absl::Hex(other->id), " (", other->name,
                     ") answers in its place; give each its own --advertise-client-urls, or name all in --endpoints"));
    MemberFacts found{.endpoint = member.endpoint, .status = mistaken, .metrics = mistaken};
    if (const auto own = std::ranges::find(facts->other_endpoints, member.id, answerer);
        own != facts->other_endpoints.end())
      found = *own;
    found.name = member.name;
    found.id = member.id;
    found.peer_urls = member.peer_urls;
    found.learner = member.learner;
    member = std::move(found);
  }
}

std::vector<Finding> Examine(const ClusterFacts& facts) { return Examination(facts).Run(); }

}  // namespace keel
