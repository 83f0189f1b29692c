#include "server/frontend/ops/checkup/checkup.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "tests/support/temp_dir.h"
#include "tools/keelctl/growth_watch.h"
#include "tools/keelctl/load_run.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);

// Three members that are well; tests break one thing each.
ClusterFacts Healthy(int members = 3) {
  ClusterFacts facts{.now = kNow, .read = absl::Milliseconds(2)};
  for (int i = 1; i <= members; ++i) {
    MemberFacts member{.name = absl::StrCat("n", i), .endpoint = absl::StrCat("10.0.0.", i, ":2379"), .id = 10u + i};
    member.status = CheckedStatus{.header = {.member_id = 10u + i},
                                   .version = "3.6.0",
                                   .db_size_in_use = 1000,
                                   .db_size_quota = 2'000'000,
                                   .leader = 11,
                                   .raft_index = 5000,
                                   .raft_term = 7,
                                   .raft_applied_index = 5000};
    member.metrics = MetricsPage::Parse(
        absl::StrCat("process_start_time_seconds ", absl::ToUnixSeconds(kNow) - 36000,
                     "\netcd_server_leader_changes_seen_total 2\nkeel_state_hash_checks_total 5\nprocess_open_fds 50\n"
                     "process_max_fds 1024\n"
                     "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"} 1000\n"
                     "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 1000\n"
                     "etcd_disk_wal_fsync_duration_seconds_count 1000\n"));
    member.clock.Narrow(kNow, kNow + absl::Milliseconds(3), kNow);
    facts.members.push_back(std::move(member));
  }
  return facts;
}

Severity Worst(const std::vector<Finding>& findings) {
  Severity worst = Severity::kOk;
  for (const Finding& finding : findings) worst = std::max(worst, finding.severity);
  return worst;
}

CheckedStatus& StatusOf(ClusterFacts& facts, size_t i) { return *facts.members[i].status; }

// Lets the first member say who votes: these ids.
void AddVotes(ClusterFacts& facts, const std::vector<std::string>& ids) {
  std::string page = "etcd_server_proposals_applied_total 5000\nkeel_member_votes{server_id=\"ff\"} 0\n";
  for (const std::string& id : ids) absl::StrAppend(&page, "keel_member_votes{server_id=\"", id, "\"} 1\n");
  facts.members.front().metrics = MetricsPage::Parse(page);
}

TEST(CheckupTest, AHealthyClusterGivesOneLineForEverySubject) {
  const std::vector<Finding> findings = Examine(Healthy());
  EXPECT_EQ(Worst(findings), Severity::kOk);
  std::vector<std::string> subjects;
  for (const Finding& finding : findings) {
    subjects.push_back(finding.subject);
    EXPECT_EQ(finding.advice, "") << finding.text;
  }
  EXPECT_THAT(subjects, ElementsAre("members", "quorum", "leader", "reads", "versions", "alarms", "space", "disk",
                                    "lag", "integrity", "elections", "files", "clocks", "certificates"));
}

TEST(CheckupTest, ADamagedLeaderThatNobodyCanFollowIsAnOutage) {
  ClusterFacts facts = Healthy();
  facts.members[0].metrics = MetricsPage::Parse(
      "keel_member_damaged 1\netcd_server_is_leader 1\netcd_server_has_leader 1\n"
      "etcd_network_snapshot_send_failures 3\netcd_server_proposals_applied_total 5000\n");
  EXPECT_EQ(std::ranges::count(Examine(facts), "recovery", &Finding::subject), 1);
  facts.members[1].metrics = MetricsPage::Parse("etcd_server_proposals_applied_total 5000\n");
  EXPECT_EQ(std::ranges::count(Examine(facts), "recovery", &Finding::subject), 0);
}

TEST(CheckupTest, AVoterThatCannotCallItsLeaderDoesNotFollowIt) {
  ClusterFacts facts = Healthy();
  facts.members[2].metrics = MetricsPage::Parse("etcd_network_active_peers{Local=\"d\",Remote=\"c\"} 0\n");
  EXPECT_EQ(Worst(Examine(facts)), Severity::kOk);
  facts.members[2].metrics = MetricsPage::Parse("etcd_network_active_peers{Local=\"d\",Remote=\"b\"} 0\n");
  const std::vector<Finding> findings = Examine(facts);
  EXPECT_THAT(findings[1].text, HasSubstr("only 2 follow the leader"));
  EXPECT_THAT(findings[2].text, HasSubstr("knows the leader, but cannot call it"));
}

TEST(CheckupTest, AnEndpointThatHasLostItsSeatUnawaresIsNamed) {
  ClusterFacts facts = Healthy();
  facts.other_endpoints = {{.name = "e", .endpoint = "e", .status = CheckedStatus{.header = {.member_id = 99}}}};
  EXPECT_THAT(Examine(facts)[0].text, HasSubstr("is no member and has no leader"));
}

TEST(CheckupTest, AnAnswerCountsOnlyForTheMemberThatGaveIt) {
  ClusterFacts facts = Healthy();
  const MemberFacts first = facts.members[0];
  facts.members[0].status = facts.members[1].status;
  ClusterFacts with_endpoint = facts;
  AttributeAnswers(&facts);
  const std::vector<Finding> findings = Examine(facts);
  EXPECT_THAT(findings[0].text, HasSubstr("the member c (n2) answers in its place"));
  EXPECT_THAT(findings[1].text, HasSubstr("2 of 3 voters answer"));
  with_endpoint.other_endpoints = {{.name = "e", .endpoint = "e", .status = first.status, .metrics = first.metrics}};
  AttributeAnswers(&with_endpoint);
  EXPECT_EQ(Worst(Examine(with_endpoint)), Severity::kOk);
}

TEST(CheckupTest, TwoFoundingsUnderOneClusterIdAreTwoClusters) {
  ClusterFacts facts = Healthy();
  const auto founded = [&](size_t member, const char* id) {
    facts.members[member].metrics = MetricsPage::Parse(absl::StrCat("keel_cluster_founding_info{id=\"", id, "\"} 1\n"));
  };
  founded(0, "00000000000000aa");
  founded(1, "00000000000000aa");
  EXPECT_EQ(Examine(facts).front().subject, "members") << "a member of an older version names no founding";
  founded(2, "00000000000000bb");
  const std::vector<Finding> findings = Examine(facts);
  ASSERT_EQ(findings.size(), 1u);
  EXPECT_EQ(findings[0].severity, Severity::kProblem);
  EXPECT_EQ(findings[0].text,
            "the endpoints belong to 2 different clusters: founding 00000000000000aa at n1 (10.0.0.1:2379), "
            "n2 (10.0.0.2:2379); founding 00000000000000bb at n3 (10.0.0.3:2379)");
}

TEST(CheckupTest, WhereNobodyAnswersNothingIsSaidToBeWell) {
  ClusterFacts facts = Healthy();
  facts.read = absl::UnavailableError("refused");
  for (MemberFacts& member : facts.members) member.status = absl::UnavailableError("refused");
  const std::vector<Finding> findings = Examine(facts);
  EXPECT_FALSE(findings.empty());
  for (const Finding& finding : findings) EXPECT_EQ(finding.severity, Severity::kProblem) << finding.text;
}

// Endpoints as they were given: whether they are members, and of how many, nobody has said.
TEST(CheckupTest, WhereNobodyListsTheMembersThereIsNoAdviceAboutAQuorum) {
  ClusterFacts facts{.now = kNow, .read = absl::UnimplementedError("")};
  facts.members = {{.name = "10.0.0.1:2380", .endpoint = "10.0.0.1:2380", .status = absl::UnimplementedError("")},
                   {.name = "10.0.0.2:2379", .endpoint = "10.0.0.2:2379", .status = absl::UnavailableError("refused")}};
  const std::vector<Finding> findings = Examine(facts);
  ASSERT_EQ(findings.size(), 2u);
  EXPECT_EQ(findings[0].text, "10.0.0.1:2380 is no client port");
  EXPECT_THAT(findings[0].advice, Not(HasSubstr("member replace")));
  EXPECT_EQ(findings[1].text, "10.0.0.2:2379 does not answer: refused");
}

TEST(CheckupTest, AClusterThatHasNeverFormedIsOneFindingWithItsPeerUrls) {
  ClusterFacts facts{.now = kNow, .read = absl::DeadlineExceededError("late")};
  facts.members = {{.name = "a", .id = 10, .peer_urls = {"http://10.0.0.1:2380"}},
                   {.name = "b", .id = 11, .peer_urls = {"http://10.0.0.2:2830"}}};
  const std::vector<Finding> findings = Examine(facts);
  ASSERT_EQ(findings.size(), 1u);
  EXPECT_EQ(findings[0].severity, Severity::kProblem);
  EXPECT_THAT(findings[0].text, HasSubstr("http://10.0.0.1:2380, http://10.0.0.2:2830"));
  EXPECT_THAT(findings[0].advice, HasSubstr("--initial-cluster"));
}

TEST(CheckupTest, NoSpaceIsAboutTheQuotaOrTheDiskOfTheMemberThatRaisedIt) {
  const auto alarm_of = [](int64_t in_use, int64_t quota) {
    ClusterFacts facts = Healthy();
    StatusOf(facts, 1).errors = {"memberID:12 alarm:NOSPACE "};
    StatusOf(facts, 1).db_size_in_use = in_use;
    StatusOf(facts, 1).db_size_quota = quota;
    for (const Finding& finding : Examine(facts)) {
      if (finding.subject == "alarms") return finding;
    }
    return Finding();
  };
  const Finding disk = alarm_of(25, 2'000'000);
  EXPECT_THAT(disk.text, HasSubstr("member c (n2) raised NOSPACE with quota left, so its disk is full"));
  EXPECT_THAT(disk.advice, Not(HasSubstr("quota")));
  EXPECT_EQ(alarm_of(25, -1).text, disk.text) << "no quota";
  EXPECT_THAT(alarm_of(1'990'000, 2'000'000).advice, HasSubstr("--quota-backend-bytes"));
  EXPECT_THAT(alarm_of(25, 0).advice, HasSubstr("--quota-backend-bytes")) << "a quota that is not told";
}

TEST(CheckupTest, HowMuchRoomThereIsIsSaidOfTheMemberWithTheLeast) {
  const auto space = [](const ClusterFacts& facts) {
    for (const Finding& finding : Examine(facts)) {
      if (finding.subject == "space") return finding;
    }
    return Finding();
  };
  ClusterFacts facts = Healthy();
  EXPECT_EQ(space(facts).text, "at most 0.1% is used; there is room for 2.0 MB more");
  facts.members[2].metrics = MetricsPage::Parse("keel_disk_room_bytes 30000\n");
  EXPECT_EQ(space(facts).text, "at most 0.1% is used; there is room for 30 kB more");
  for (size_t i = 0; i < 3; ++i) StatusOf(facts, i).db_size_quota = -1;
  EXPECT_EQ(space(facts).text, "at most 0.0% is used; there is room for 30 kB more");

  // Without a quota the limit is what the disk takes, and there is none left.
  facts.members[2].metrics = MetricsPage::Parse("keel_disk_room_bytes 0\n");
  StatusOf(facts, 2).db_size_quota = StatusOf(facts, 2).db_size_in_use;
  StatusOf(facts, 0).errors = {"memberID:13 alarm:NOSPACE "};
  EXPECT_EQ(space(facts).severity, Severity::kProblem);
  for (const Finding& finding : Examine(facts)) {
    if (finding.subject != "alarms") continue;
    EXPECT_THAT(finding.text, HasSubstr("(n3) raised NOSPACE because its disk is full"));
    EXPECT_THAT(finding.advice, HasSubstr("make room on the disk"));
  }
}

TEST(CheckupTest, EveryThingThatIsWrongIsFoundAndHasAdvice) {
  const struct Case {
    const char* name;
    std::function<void(ClusterFacts&)> breaks;
    const char* subject;
    Severity severity;
    const char* says;
  } kCases[] = {
      {"one is down", [](ClusterFacts& f) { f.members[2].status = absl::UnavailableError("refused"); }, "members",
       Severity::kProblem, "n3 (10.0.0.3:2379) does not answer: refused"},
      {"no margin", [](ClusterFacts& f) { f.members[2].status = absl::UnavailableError("refused"); }, "quorum",
       Severity::kWarning, "2 of 3 voters answer, 2 are needed: one more failure"},
      {"no quorum",
       [](ClusterFacts& f) {
         f.members[1].status = absl::UnavailableError("refused");
         f.members[2].status = absl::UnavailableError("refused");
         f.read = absl::DeadlineExceededError("late");
       },
       "quorum", Severity::kProblem, "nothing can be written"},
      {"members that are seen by each other only",
       [](ClusterFacts& f) {
         f.members[1].status = absl::UnavailableError("refused");
         f.members[2].status = absl::UnavailableError("refused");
       },
       "quorum", Severity::kWarning, "yet a linearizable read succeeds"},
      {"one answers but takes no part", [](ClusterFacts& f) { StatusOf(f, 2).leader = 0; }, "quorum",
       Severity::kWarning, "3 of 3 voters answer, but only 2 follow the leader, 2 are needed: one more failure"},
      {"one has stayed with a leader of before",
       [](ClusterFacts& f) {
         StatusOf(f, 2).leader = 12;
         StatusOf(f, 2).raft_term = 6;
       },
       "quorum", Severity::kWarning, "but only 2 follow"},
      {"one has most of the log still to get",
       [](ClusterFacts& f) {
         for (size_t i : {0, 1}) StatusOf(f, i).raft_index = 20'000;
       },
       "quorum", Severity::kWarning, "but only 2 follow"},
      {"nobody leads",
       [](ClusterFacts& f) {
         for (size_t i : {0, 1, 2}) StatusOf(f, i).leader = 0;
         f.read = absl::DeadlineExceededError("late");
       },
       "quorum", Severity::kProblem, "but only 0 follow the leader, 2 are needed: nothing can be written"},
      {"a replacement that was never started",
       [](ClusterFacts& f) {
         f.members.pop_back();
         f.members.push_back({.name = "e", .id = 14});
         AddVotes(f, {"b", "c", "e"});
       },
       "quorum", Severity::kWarning, "2 of 3 voters answer, 2 are needed: one more failure"},
      {"four voters", [](ClusterFacts& f) { f = Healthy(4); }, "quorum", Severity::kWarning, "even number"},
      {"two voters", [](ClusterFacts& f) { f = Healthy(2); }, "quorum", Severity::kWarning, "one more failure"},
      {"a member without metrics", [](ClusterFacts& f) { f.members[0].metrics = absl::UnavailableError("404"); },
       "members", Severity::kWarning, "no metrics: 404"},
      {"never started", [](ClusterFacts& f) { f.members.push_back({.name = "abc", .id = 14, .learner = true}); },
       "members", Severity::kWarning, "never started"},
      {"no leader", [](ClusterFacts& f) { StatusOf(f, 1).leader = 0; }, "leader", Severity::kProblem,
       "knows no leader"},
      {"two leaders", [](ClusterFacts& f) { StatusOf(f, 1).leader = 12; }, "leader", Severity::kWarning, "disagree"},
      {"a fork", [](ClusterFacts& f) { StatusOf(f, 1).leader = 12; }, "clusters", Severity::kProblem, "both lead"},
      {"reads fail", [](ClusterFacts& f) { f.read = absl::DeadlineExceededError("late"); }, "reads", Severity::kProblem,
       "late"},
      {"reads are slow", [](ClusterFacts& f) { f.read = absl::Seconds(2); }, "reads", Severity::kWarning, "2s"},
      {"versions", [](ClusterFacts& f) { StatusOf(f, 1).version = "3.5.0"; }, "versions", Severity::kWarning,
       "3.5.0 on n2; 3.6.0 on n1, n3"},
      {"no space", [](ClusterFacts& f) { StatusOf(f, 1).errors = {"memberID:171 alarm:NOSPACE "}; }, "alarms",
       Severity::kProblem, "member ab raised NOSPACE"},
      {"corrupt", [](ClusterFacts& f) { StatusOf(f, 1).errors = {"memberID:171 alarm:CORRUPT "}; }, "alarms",
       Severity::kProblem, "member ab raised CORRUPT"},
      {"nearly full", [](ClusterFacts& f) { StatusOf(f, 0).db_size_in_use = 1'700'000; }, "space", Severity::kWarning,
       "(85%)"},
      {"full", [](ClusterFacts& f) { StatusOf(f, 0).db_size_in_use = 1'990'000; }, "space", Severity::kProblem,
       "2.0 MB"},
      {"slow disk",
       [](ClusterFacts& f) {
         f.members[1].metrics = MetricsPage::Parse(
             "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.064\"} 0\n"
             "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.128\"} 1000\n"
             "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 1000\n"
             "etcd_disk_wal_fsync_duration_seconds_count 1000\n");
       },
       "disk", Severity::kWarning, "n2 (10.0.0.2:2379): 1% of the syncs of the log took more than 127 ms"},
      {"lag", [](ClusterFacts& f) { StatusOf(f, 2).raft_applied_index = 3000; }, "lag", Severity::kWarning,
       "2000 entries behind"},
      {"mismatch",
       [](ClusterFacts& f) { f.members[0].metrics = MetricsPage::Parse("keel_state_hash_mismatches_total 1\n"); },
       "integrity", Severity::kProblem, "states differ"},
      {"elections",
       [](ClusterFacts& f) {
         f.members[0].metrics =
             MetricsPage::Parse(absl::StrCat("process_start_time_seconds ", absl::ToUnixSeconds(kNow) - 7200,
                                             "\netcd_server_leader_changes_seen_total 40\n"));
       },
       "elections", Severity::kWarning, "40 changes of leader in 2.0 hours"},
      {"files",
       [](ClusterFacts& f) {
         f.members[0].metrics = MetricsPage::Parse("process_open_fds 900\nprocess_max_fds 1024\n");
       },
       "files", Severity::kWarning, "900 of 1024"},
      {"clocks",
       [](ClusterFacts& f) {
         f.members[1].clock = {};
         f.members[1].clock.Narrow(kNow, kNow + absl::Milliseconds(3), kNow + absl::Seconds(5));
       },
       "clocks", Severity::kWarning, "n2 (10.0.0.2:2379) is ahead of n1"},
      {"certificate",
       [](ClusterFacts& f) {
         f.members[0].certificates = {{.subject = "CN = n1", .expires = kNow + absl::Hours(240)}};
       },
       "certificates", Severity::kWarning, "CN = n1 expires on 2027-01-25"},
      {"expired",
       [](ClusterFacts& f) { f.members[0].certificates = {{.subject = "CN = n1", .expires = kNow - absl::Hours(1)}}; },
       "certificates", Severity::kProblem, "CN = n1 expired on"},
      {"the certificate of a port that keelctl does not see",
       [](ClusterFacts& f) {
         f.members[0].metrics =
             MetricsPage::Parse(absl::StrCat("keel_tls_certificate_expiry_timestamp_seconds{endpoint=\"peer\"} ",
                                             absl::ToUnixSeconds(kNow + absl::Hours(49))));
       },
       "certificates", Severity::kProblem, "n1 (10.0.0.1:2379): the certificate of its peer port expires on "},
      {"files that cannot be used",
       [](ClusterFacts& f) {
         f.members[1].metrics = MetricsPage::Parse("keel_tls_files_broken{endpoint=\"client\"} 1");
       },
       "certificates", Severity::kWarning, "n2 (10.0.0.2:2379): changed TLS files of its client port cannot be used"},
      {"the client's own certificate",
       [](ClusterFacts& f) { f.own_certificates = {{.subject = "alice", .expires = kNow + absl::Hours(241)}}; },
       "certificates", Severity::kWarning,
       "the client certificate that you use: alice expires on 2027-01-25, in 10 days"},
      {"plain text for others",
       [](ClusterFacts& f) {
         for (MemberFacts& member : f.members) {
           member.metrics = MetricsPage::Parse(
               "keel_plain_text_urls{endpoint=\"client\"} 1\nkeel_plain_text_urls{endpoint=\"peer\"} 0\n");
         }
       },
       "certificates", Severity::kWarning, "there are none at the client port of n1, n2, n3, so whoever reaches"},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.name);
    ClusterFacts facts = Healthy();
    c.breaks(facts);
    bool found = false;
    for (const Finding& finding : Examine(facts)) {
      EXPECT_EQ(finding.severity == Severity::kOk, finding.advice.empty()) << finding.text;
      if (finding.subject != c.subject || finding.severity != c.severity) continue;
      found = found || finding.text.find(c.says) != std::string::npos;
    }
    EXPECT_TRUE(found);
  }
}

TEST(CheckupTest, ACertificateThatTheMetricsTellOfAsWellIsNamedOnce) {
  ClusterFacts facts = Healthy(1);
  const absl::Time soon = kNow + absl::Hours(241);
  facts.members[0].certificates = {{.subject = "CN = n1", .expires = soon}};
  facts.members[0].metrics = MetricsPage::Parse(
      absl::StrCat("keel_tls_certificate_expiry_timestamp_seconds{endpoint=\"client\"} ", absl::ToUnixSeconds(soon)));
  const std::vector<Finding> findings = Examine(facts);
  EXPECT_EQ(
      std::count_if(findings.begin(), findings.end(), [](const Finding& f) { return f.subject == "certificates"; }), 1);
}

// `member add` has been told of a fourth, whose process is yet to come: it has no vote, so nothing changes for the
// rest.
TEST(CheckupTest, AMemberThatAwaitsItsVoteDoesNotCountForTheQuorum) {
  ClusterFacts facts = Healthy();
  facts.members.push_back({.name = "e", .id = 14});
  AddVotes(facts, {"b", "c", "d"});
  bool is_advised = false;
  for (const Finding& finding : Examine(facts)) {
    if (finding.subject == "quorum") {
      EXPECT_EQ(finding.severity, Severity::kOk);
      EXPECT_EQ(finding.text, "3 of 3 voters answer, 2 are needed; 1 more may fail");
    }
    if (finding.text == "member e has been added but never started") {
      is_advised = true;
      EXPECT_THAT(finding.advice, HasSubstr("it has no vote before it has caught up"));
    }
  }
  EXPECT_TRUE(is_advised);
}

TEST(CheckupTest, SeveralLooksNarrowWhatIsKnownOfAClock) {
  ClockBounds clock;
  EXPECT_FALSE(clock.known());
  // The member is 0.3 s ahead; its answers carry whole seconds.
  for (const int ms : {0, 250, 500, 750}) {
    const absl::Time asked = kNow + absl::Milliseconds(ms);
    const absl::Time there = asked + absl::Milliseconds(300);
    clock.Narrow(asked, asked + absl::Milliseconds(2), absl::FromUnixSeconds(absl::ToUnixSeconds(there)));
  }
  EXPECT_TRUE(clock.known());
  EXPECT_LE(clock.low, absl::Milliseconds(300));
  EXPECT_GE(clock.high, absl::Milliseconds(300));
  EXPECT_LE(clock.high - clock.low, absl::Milliseconds(260));
}

TEST(LoadRunTest, TheVerdictSaysWhichCriterionFailed) {
  LoadResult result{.took = absl::Seconds(2), .seconds = std::vector<double>(300, 0.01)};
  EXPECT_THAT(JudgePerf(result, 150).lines,
              ElementsAre("PASS: Throughput is 151 writes/s", "PASS: Slowest request took 0.010000s",
                          "PASS: Stddev is 0.000000s", "PASS"));
  EXPECT_THAT(JudgePerf(result, 200).lines[0], "FAIL: Throughput too low: 151 writes/s");
  result.seconds[7] = 0.7;
  EXPECT_EQ(JudgePerf(result, 150).lines[1], "Slowest request took too long: 0.700000s");
  EXPECT_FALSE(JudgePerf(result, 150).pass);
  result = {.took = absl::Seconds(2), .seconds = std::vector<double>(300, 0.01), .errors = {{"no space", 2}}};
  const PerfVerdict verdict = JudgePerf(result, 100);
  EXPECT_FALSE(verdict.pass);
  EXPECT_THAT(verdict.lines, testing::Contains("FAIL: ERROR(no space) -> 2"));
}

TEST(ProgressBarTest, WritesOverItselfAndOnlyWhereItIsSeen) {
  std::ostringstream err;
  {
    ProgressBar bar(err, "saving", /*shown=*/true);
    bar.Show(5, 10, "5 MB of 10 MB");
    bar.Show(10, 10, "10 MB");
  }
  EXPECT_THAT(err.str(), HasSubstr("\rsaving [###############...............]  50% 5 MB of 10 MB"));
  EXPECT_THAT(err.str(), HasSubstr("100% 10 MB        \n"));
  std::ostringstream nobody;
  {
    ProgressBar bar(nobody, "saving", /*shown=*/false);
    bar.Show(10, 10, "10 MB");
  }
  EXPECT_EQ(nobody.str(), "");
}

TEST(ProgressBarTest, EstimatesTheTimeLeftForEachStep) {
  std::ostringstream err;
  ManualClock clock;
  ProgressBar bar(err, "saving", /*shown=*/true, &clock);
  bar.Show(10, 100, "begun");
  clock.Advance(absl::Seconds(10));
  bar.Show(20, 100, "some");
  EXPECT_THAT(err.str(), HasSubstr("20% some, 1m20s left"));
  bar.ShowBytes("checking", 40, 100);
  clock.Advance(absl::Seconds(2));
  bar.ShowBytes("checking", 70, 100);
  EXPECT_THAT(err.str(), HasSubstr("70 B of 100 B, 2s left"));
}

TEST(GrowthWatchTest, AddsUpFilesAtAnyDepthAndShowsThem) {
  const TempDir temp;
  const std::string& dir = temp.path();
  EXPECT_EQ(GrowthWatch::BytesIn(dir + "/absent"), 0);
  std::filesystem::create_directories(dir + "/a/b");
  std::ofstream(dir + "/one") << "12345";
  std::ofstream(dir + "/a/b/two") << "678";
  EXPECT_EQ(GrowthWatch::BytesIn(dir), 8);
  std::ostringstream err;
  {
    ProgressBar bar(err, "restoring", /*shown=*/true);
    GrowthWatch watch(bar, dir, 16);
  }
  EXPECT_THAT(err.str(), HasSubstr(" 50% 8 B written"));
}

}  // namespace
}  // namespace keel::ctl
