// Tests the results of restores from an archive, and their refusals.

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/random.h"
#include "server/frontend/ops/checkup/checkup.h"
#include "server/upkeep/archive/files.h"
#include "storage/data_dir.h"
#include "tests/cluster/archive/rig.h"
#include "tests/support/seed.h"
#include "tools/keelctl/cli.h"

namespace keel::server::archive {
namespace {

using ArchiveRestoreTest = ArchiveTest;

command::Command GrantOf(int64_t lease) {
  command::Command command;
  command.mutable_lease_grant()->set_id(lease);
  command.mutable_lease_grant()->set_ttl(60);
  return command;
}

command::Command RevokeOf(int64_t lease) {
  command::Command command;
  command.mutable_lease_revoke()->set_id(lease);
  return command;
}

command::Command CompactionOf(int64_t revision) {
  command::Command command;
  command.mutable_compaction()->set_revision(revision);
  return command;
}

command::Command AlarmOf(etcdserverpb::AlarmRequest::AlarmAction action) {
  command::Command command;
  command.mutable_alarm()->set_action(action);
  command.mutable_alarm()->set_alarm(etcdserverpb::NOSPACE);
  command.mutable_alarm()->set_memberid(1);
  return command;
}

command::Command RandomCommand(Random& random, int64_t revision) {
  const std::string key = absl::StrCat("k", random.Below(10));
  const int64_t lease = random.Between(1, 3);
  command::Command command;
  switch (random.Below(12)) {
    case 0:
      return DeleteOf(key, random.Chance(0.5) ? "" : "k7");
    case 1:
      return GrantOf(lease);
    case 2:
      return RevokeOf(lease);
    case 3:
      return PutOf(key, "leased", lease);
    case 4:
      return CompactionOf(random.Between(1, revision));
    case 5:
      return AlarmOf(random.Chance(0.3) ? etcdserverpb::AlarmRequest::ACTIVATE
                                        : etcdserverpb::AlarmRequest::DEACTIVATE);
    case 6:
      command.mutable_auth()->set_operation(random.Chance(0.7) ? keel::auth::Change::ADD_USER
                                                               : keel::auth::Change::DELETE_USER);
      command.mutable_auth()->set_user(key);
      return command;
    case 7:
      command.mutable_txn()->add_compare()->set_key(key);
      *command.mutable_txn()->add_success()->mutable_request_put() = PutOf(key, "created").put();
      *command.mutable_txn()->add_failure()->mutable_request_delete_range() = DeleteOf(key).delete_range();
      return command;
    default:
      return PutOf(key, absl::StrCat(random.Next()));
  }
}

// The two members batch entries differently, finish archive files at different times, and take snapshots at different
// indexes.
TEST_F(ArchiveRestoreTest, EveryKindOfEntryIsRestoredToAnyTimeAndRevision) {
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  Random random(seed);
  TestMember n2(&world_, 2, 0xd2);
  n1_.options.base_interval = absl::Seconds(25);
  n2.options.interval = absl::Seconds(3);
  n1_.Start();
  n2.Start();
  RunAll({&n1_, &n2}, absl::Seconds(1));
  std::vector<std::pair<absl::Time, uint64_t>> times;
  for (int second = 0; second < 60; ++second) {
    if (random.Chance(0.1)) world_.NewTerm();
    for (uint64_t n = random.Below(8); n > 0; --n) world_.Commit(RandomCommand(random, world_.revision()));
    n2.CatchUp(1 + random.Below(3));
    times.emplace_back(world_.time_of_day() + absl::Microseconds(random.Between(0, 999'999)), world_.last_index());
    RunAll({&n1_, &n2}, absl::Seconds(1));
  }
  n1_.Stop();
  n2.Stop();
  for (int round = 0; round < 8; ++round) {
    const auto& [time, index] = times[random.Below(times.size())];
    ExpectRestores(ToTime{time}, index);
    const int64_t revision = random.Between(1, world_.revision());
    const auto last = std::find_if(world_.states.rbegin(), world_.states.rend(),
                                   [&](const auto& state) { return state.second.position.revision == revision; });
    ExpectRestores(ToRevision{revision}, last->first);
  }
}

// The write that exceeds the quota succeeds. Writes are refused only after the alarm's log entry.
TEST_F(ArchiveRestoreTest, WritesThatWereRefusedForSpaceStayRefused) {
  n1_.quota_bytes = 5000;
  StartWithBase();
  Write("over the quota", std::string(10'000, 'v'));
  Write(AlarmOf(etcdserverpb::AlarmRequest::ACTIVATE));
  Write("refused");
  Write(AlarmOf(etcdserverpb::AlarmRequest::DEACTIVATE));
  Write("accepted");
  n1_.Stop();
  ASSERT_EQ(world_.revision(), 3);
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiveRestoreTest, FindsTheLastDeleteOfAKeyHoweverItWasDeleted) {
  n1_.options.base_interval = absl::Seconds(20);
  StartWithBase();
  Write(GrantOf(5));
  for (const char* key : {"plain", "range/a", "range/b"}) Write(key);
  Write(PutOf("leased", "v", 5));
  Write(DeleteOf("plain"));
  // These commands are applied as one batch. A restore must find the batch's deletes, although its last command
  // compacts them away.
  world_.Commit(PutOf("plain", "again"));
  const uint64_t before_plain = world_.Commit(GrantOf(6));
  world_.Commit(DeleteOf("plain"));
  const uint64_t before_range = world_.Commit(PutOf("plain", "and again"));
  world_.Commit(DeleteOf("range/", "range0"));
  world_.Commit(PutOf("other", "v"));
  Write(CompactionOf(world_.revision()));
  n1_.Run(absl::Seconds(45));
  const uint64_t before_lease = Write(DeleteOf("range/b"));  // Deletes nothing.
  Write(RevokeOf(5));
  n1_.Stop();
  ASSERT_THAT(Files(".base"), SizeIs(3));
  ExpectRestores(ToBeforeDelete{"plain"}, before_plain);
  ExpectRestores(ToBeforeDelete{"range/b"}, before_range);
  ExpectRestores(ToBeforeDelete{"leased"}, before_lease);
  EXPECT_THAT(Refusal(ToBeforeDelete{"other"}), HasSubstr("the archive has no delete of the key \"other\""));
}

TEST_F(ArchiveRestoreTest, FindsTheLastDeleteBelowAPrefix) {
  StartWithBase();
  for (const char* key : {"a/1", "a/2", "a/3", "b/", "b/1"}) Write(key);
  const uint64_t before_single = Write(DeleteOf("a/1", "a/3"));
  const uint64_t before_exact = Write(DeleteOf("a/3"));
  const uint64_t before_last = Write(DeleteOf("b/"));
  Write(DeleteOf("b/1"));
  n1_.Stop();
  ExpectRestores(ToBeforeDelete{"a/"}, before_single);
  EXPECT_THAT(Restore(ToBeforeDelete{"a/"})->warning, AllOf(HasSubstr("deleted 2 keys"), HasSubstr("--to-revision 6")));
  ExpectRestores(ToBeforeDelete{"b/"}, before_exact);
  ExpectRestores(ToBeforeDelete{.key = "b/", .is_prefix = true}, before_last);
  EXPECT_THAT(Refusal(ToBeforeDelete{"a"}), HasSubstr("which --prefix finds"));
  EXPECT_THAT(Refusal(ToBeforeDelete{.key = "c", .is_prefix = true}), HasSubstr("no delete of a key with the prefix"));
}

TEST_F(ArchiveRestoreTest, ATimeThatOccurredTwiceIsRefused) {
  StartWithBase();
  const absl::Time start = world_.time_of_day();
  const uint64_t first = Write("first");
  n1_.Run(absl::Seconds(30));
  Write("second");
  n1_.Run(absl::Seconds(10));
  n1_.clock_error = absl::Seconds(-20);
  n1_.Run(absl::Seconds(1));
  const uint64_t third = Write("third");
  n1_.Run(absl::Seconds(40));
  ExpectRestores(ToTime{start + absl::Seconds(10)}, first);
  EXPECT_THAT(Refusal(ToTime{start + absl::Seconds(25)}),
              HasSubstr("occurred more than once: first at revision 2, last at revision 4; choose with --to-revision"));
  ExpectRestores(ToTime{start + absl::Seconds(45)}, third);
}

TEST_F(ArchiveRestoreTest, AClockThatWasFarAheadForAWhileSpoilsNoLaterTime) {
  StartWithBase();
  Write("first");
  n1_.clock_error = absl::Hours(1000);
  const uint64_t second = Write("second");
  n1_.Run(absl::Seconds(15));
  const absl::Time wrong = world_.time_of_day() + n1_.clock_error - absl::Seconds(5);
  n1_.clock_error = absl::ZeroDuration();
  const uint64_t third = Write("third");
  n1_.Run(absl::Seconds(2));
  Write("fourth");
  n1_.Stop();
  ExpectRestores(ToTime{world_.time_of_day() - absl::Seconds(1)}, third);
  ExpectRestores(ToTime{wrong}, second);
}

TEST_F(ArchiveRestoreTest, OneWrongClockOfThreeIsOutvoted) {
  TestMember n2(&world_, 2, 0xd2);
  TestMember n3(&world_, 3, 0xd3);
  n3.clock_error = absl::Seconds(-10);
  for (TestMember* member : {&n1_, &n2, &n3}) member->Start();
  const uint64_t kept = world_.Commit(PutOf("k", "v"));
  RunAll({&n1_, &n2, &n3}, absl::Seconds(20));
  const absl::Time before = world_.time_of_day() - absl::Seconds(1);
  const uint64_t deleted = world_.Commit(DeleteOf("k"));
  RunAll({&n1_, &n2, &n3}, absl::Seconds(20));
  ExpectRestores(ToTime{before}, kept);
  ExpectRestores(ToTime{before}, deleted, {.member = "n3"});
}

TEST_F(ArchiveRestoreTest, TheTimesOfAMemberThatWasCutOffCountLastAndWithAWarning) {
  TestMember n2(&world_, 2, 0xd2);
  n1_.Start();
  n2.Start();
  const uint64_t seen = world_.Commit(PutOf("seen", "v"));
  RunAll({&n1_, &n2}, absl::Seconds(2));
  n1_.is_connected = false;
  const uint64_t missed = world_.Commit(PutOf("missed", "v"));
  RunAll({&n2}, absl::Seconds(30));
  const absl::Time meanwhile = world_.time_of_day() - absl::Seconds(10);
  n1_.is_connected = true;
  RunAll({&n1_, &n2}, absl::Seconds(11));
  ExpectRestores(ToTime{meanwhile}, missed);
  EXPECT_EQ(Restore(ToTime{meanwhile})->warning, "");
  ExpectRestores(ToTime{meanwhile}, seen, {.member = "n1"});
  EXPECT_THAT(Restore(ToTime{meanwhile}, {.member = "n1"})->warning, HasSubstr("n1 was down or behind its cluster"));
}

// The archive holds a base snapshot, followed by three log pieces that each cover ten seconds and one put.
class BadArchiveTest : public ArchiveTest {
 protected:
  void SetUp() override {
    n1_.Start();
    n2_.options.dir = world_.dir / "n2";
    n2_.options.interval = absl::Seconds(4);
    n2_.Start();
    RunAll({&n1_, &n2_}, absl::Seconds(1));
    for (int i = 0; i < 3; ++i) {
      times_.push_back(world_.time_of_day() + absl::Seconds(1));
      indexes_.push_back(world_.Commit(PutOf("k", absl::StrCat(i))));
      RunAll({&n1_, &n2_}, absl::Seconds(10));
    }
    for (const ArchiveFile& file : OnlyHistory().files) {
      if (file.header.last.position.revision > file.header.first.position.revision) {
        pieces_.push_back(archive_ + "/" + file.name.ToString());
      }
    }
    ASSERT_THAT(pieces_, SizeIs(3));
  }

  struct Ran {
    int code = 0;
    std::string out;
    std::string err;
  };
  static Ran Keelctl(std::vector<std::string> args) {
    std::istringstream in;
    std::ostringstream out;
    std::ostringstream err;
    const int code = ctl::Run({.args = std::move(args)}, in, out, err);
    return {code, out.str(), err.str()};
  }

  TestMember n2_{&world_, 2, 0xd2};  // This member has its own archive.
  std::vector<absl::Time> times_;
  std::vector<uint64_t> indexes_;
  std::vector<std::string> pieces_;
};

TEST_F(BadArchiveTest, TargetsOutsideTheWindowAreRefused) {
  EXPECT_THAT(Refusal(ToTime{times_[0] - absl::Hours(1)}),
              HasSubstr("2027-01-15T07:00:02Z is before the archive begins, with revision 1 (2027-01-15T08:00:00Z)"));
  EXPECT_THAT(Refusal(ToTime{times_[2] + absl::Hours(1)}), HasSubstr("is after the archive ends, with revision 4"));
  EXPECT_THAT(Refusal(ToRevision{5}), HasSubstr("revision 5 is after the archive ends"));
  EXPECT_THAT(Refusal(ToEnd(), {.member = "n9"}), HasSubstr("no files of a member named 'n9', only of n1"));
  const Window window = CoverageOf(OnlyHistory()).windows.at(0);
  ASSERT_OK(Restore(ToTime{window.from.time}));
  ExpectRestores(ToTime{window.to.time}, window.to.position.index);
}

TEST_F(BadArchiveTest, AMissingPieceIsAGap) {
  std::filesystem::remove(pieces_[1]);
  for (const RestoreTarget& target :
       std::vector<RestoreTarget>{ToEnd(), ToRevision{4}, ToTime{times_[1]}, ToTime{times_[2]}, ToBeforeDelete{"k"}}) {
    EXPECT_THAT(Refusal(target), AllOf(HasSubstr("the archive has a gap after revision 2"),
                                       HasSubstr("--to-revision 2 restores what is before the gap")));
  }
  ExpectRestores(ToRevision{2}, indexes_[0]);
  const Ran status = Keelctl({"archive", "status", archive_});
  EXPECT_EQ(status.code, 1);
  EXPECT_THAT(status.out, HasSubstr("  gap      after revision 2 ("));
  EXPECT_THAT(status.err, HasSubstr("has 1 gap\n"));
}

TEST_F(BadArchiveTest, ADamagedPieceIsNamedAndAnotherMembersTakeItsPlace) {
  FlipByte(pieces_[1], -1);
  const std::string name = std::filesystem::path(pieces_[1]).filename();
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr(name + " is damaged: the checksum of the contents does not match"));
  EXPECT_THAT(Refusal(ToTime{times_[1]}), HasSubstr(name + " is damaged"));
  EXPECT_EQ(Keelctl({"archive", "status", "--quick", archive_}).code, 0);
  const auto json = nlohmann::json::parse(Keelctl({"archive", "status", archive_, "-w", "json"}).out)["histories"][0];
  EXPECT_EQ(json["damaged"][0]["file"], name);
  EXPECT_EQ(json["windows"][0]["to"]["revision"], 2);
  EXPECT_EQ(json["gaps"][0]["until"], nullptr);

  std::filesystem::copy(n2_.options.dir, archive_);
  for (const std::string& base : Files(".base")) {
    if (base.find(IdText(0xd2)) != std::string::npos) FlipByte(base, -600);
  }
  ExpectRestores(ToEnd(), indexes_[2]);
  ExpectRestores(ToTime{times_[1]}, indexes_[1]);
}

TEST_F(BadArchiveTest, WithoutAnIntactBaseNothingIsRestored) {
  FlipByte(Files(".base").at(0), -600);
  EXPECT_THAT(Refusal(ToEnd()), AllOf(HasSubstr("no intact base snapshot"), HasSubstr(".base is damaged")));
  std::filesystem::remove_all(archive_);
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("No such file or directory"));
  std::filesystem::create_directory(archive_);
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("holds no archive"));
  EXPECT_EQ(Keelctl({"archive", "status", archive_}).code, 1);
}

TEST_F(BadArchiveTest, ANewerFormatIsRefused) {
  std::string bytes = *ReadFileBytes(pieces_[2]);
  const size_t checked = 16 + ReadLittleEndian32(bytes.data() + 12);
  bytes[8] = 3;
  bytes.resize(checked);
  AppendLittleEndian32(Crc32c(bytes), &bytes);
  std::ofstream(pieces_[2], std::ios::binary) << bytes;
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("has archive format 3, and this version of Keel reads 2; restore with"));
  EXPECT_THAT(Keelctl({"archive", "status", archive_}).out, HasSubstr("  newer    "));
}

// A second cluster archives under the same cluster id and indexes, as after a restore with the old flags.
TEST_F(BadArchiveTest, AnotherHistoryInTheSamePlaceMustBeChosen) {
  World other_world;
  other_world.clock.Advance(absl::Hours(1));
  TestMember other(&other_world, 1, 0xe1);
  other.options.dir = archive_;
  other.options.base_interval = other.options.retention = absl::Seconds(5);
  other.Start();
  for (int i = 0; i < 9; ++i) {
    other_world.Commit(PutOf("other", "v"));
    other.CatchUp();
    other.Run(absl::Seconds(2));
  }
  other.Stop();
  EXPECT_THAT(Refusal(ToEnd()), AllOf(HasSubstr("choose one with --history: 00000000000000d1 (cluster"),
                                      HasSubstr(", 00000000000000e1 (cluster")));
  EXPECT_THAT(Refusal(ToEnd(), {.history = "c1"}), HasSubstr("choose one with --history"));
  EXPECT_THAT(Refusal(ToEnd(), {.history = "c2"}), HasSubstr("is the archive of another cluster"));
  ExpectRestores(ToRevision{2}, indexes_[0], {.history = "00000000000000d1"});
  EXPECT_EQ(Restore(ToEnd(), {.history = "e1"})->member.revision, 10);
}

TEST_F(BadArchiveTest, AReplayThatDiffersFromTheClusterIsRefused) {
  FileHeader header = OnlyHistory().files.back().header;
  PieceBuilder piece(header.last);
  Moment next = header.last;
  next.position = world_.states.at(world_.Commit(PutOf("k", "right"))).position;
  piece.AddEntry({.id = world_.entries.back().id,
                  .type = raft::EntryType::kCommand,
                  .payload = raft::Payload(PutOf("k", "wrong").SerializeAsString())});
  piece.AddMoment(next);
  const std::string bytes = piece.Finish(&header);
  std::ofstream(archive_ + "/" + FileName::Of(header).ToString(), std::ios::binary) << bytes;
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("the cluster had revision 5 and hash " + IdText(next.position.hash)));
}

TEST_F(BadArchiveTest, ADirectoryInUseIsLeftAlone) {
  const auto in_use = storage::DataDir::Open(restored_);
  ASSERT_OK(in_use);
  const Ran locked = Keelctl({"restore", "--from", archive_, "--data-dir", restored_});
  EXPECT_EQ(locked.code, 1);
  EXPECT_THAT(locked.err, HasSubstr("another process"));
  EXPECT_THAT(*n1_.disk.List(restored_), ElementsAre("LOCK"));
  const Ran filled = Keelctl({"restore", "--from", archive_, "--data-dir", n1_.options.data_dir});
  EXPECT_EQ(filled.code, 1);
  EXPECT_THAT(filled.err, HasSubstr("not empty"));
}

TEST_F(BadArchiveTest, TheCommandLineTakesTimesWithAZoneOnly) {
  const auto restore = [this](std::vector<std::string> flags) {
    std::filesystem::remove_all(restored_);
    flags.insert(flags.begin(), {"restore", "--from", archive_, "--data-dir", restored_});
    return Keelctl(std::move(flags));
  };
  for (const char* time : {"2027-01-15T08:00:12Z", "2027-01-15 09:00:12.5+01:00", "2027-01-15 03:00:12 -0500",
                           "2027-01-15 08:00:12 UTC", "@1800000012"}) {
    EXPECT_THAT(restore({"--to-time", time}).err,
                HasSubstr("replayed the archive to revision 3 (2027-01-15T08:00:11Z)"))
        << time;
  }
  const std::vector<std::vector<std::string>> refused = {{"--to-time", "2027-01-15 08:00:12"},
                                                         {"--to-time", ""},
                                                         {"--to-time", "infinite-future"},
                                                         {"--to-revision", "0"},
                                                         {"--to-revision", "three"},
                                                         {"--to-before-delete", ""},
                                                         {"--bump-revision", "5"},
                                                         {"--to-revision", "2", "--to-before-delete", "k"}};
  for (const std::vector<std::string>& flags : refused) {
    EXPECT_EQ(restore(flags).code, ctl::kExitBadArguments) << flags[0] << " " << flags[1];
    EXPECT_FALSE(std::filesystem::exists(restored_));
  }
  EXPECT_THAT(restore({"--to-revision", "2", "--bump-revision", "100", "--mark-compacted"}).err,
              HasSubstr("restored 1 keys and 0 leases at revision 102"));
}

TEST(ArchiveDoctorTest, JudgesTheLagByTheMembersLimit) {
  const auto severities = [](const std::string& metrics) {
    ClusterFacts facts{.members = {{.name = "n1", .endpoint = "10.0.0.1:2379", .id = 1}}};
    facts.members[0].status = CheckedStatus();
    facts.members[0].metrics = MetricsPage::Parse(metrics);
    std::vector<Severity> found;
    for (const Finding& finding : Examine(facts)) {
      if (finding.subject == "archive") found.push_back(finding.severity);
    }
    return found;
  };
  const std::string lag = "keel_archive_lag_limit_seconds 30\nkeel_archive_lag_seconds ";
  EXPECT_THAT(severities(""), IsEmpty());
  EXPECT_THAT(severities(lag + "9\n"), ElementsAre(Severity::kOk));
  EXPECT_THAT(severities(lag + "31\n"), ElementsAre(Severity::kWarning));
  EXPECT_THAT(severities(lag + "300\n"), ElementsAre(Severity::kProblem));
}

TEST(ArchiveFlagsTest, MistakesAreRefusedBeforeTheStart) {
  const auto refusal = [](Config config) {
    config.data_dir = "data";
    return ErrorOf(config.Validate());
  };
  EXPECT_EQ(refusal({.archive_dir = "data-archive"}), "OK");
  EXPECT_THAT(refusal({.archive_dir = "./data/archive"}), HasSubstr("is within --data-dir"));
  EXPECT_THAT(refusal({.archive_dir = "a", .archive_command = "true"}), HasSubstr("mutually exclusive"));
  EXPECT_THAT(refusal({.archive_command = " "}), HasSubstr("is blank"));
  EXPECT_THAT(refusal({.archive_command = "cp %q x"}), HasSubstr("contains '%q'"));
  EXPECT_THAT(refusal({.archive_dir = "a", .archive_interval = absl::ZeroDuration()}),
              HasSubstr("--archive-interval is 0; it must be at least 100ms"));
  EXPECT_THAT(refusal({.archive_dir = "a", .archive_retention = -absl::Hours(1)}), HasSubstr("--archive-retention"));
}

}  // namespace
}  // namespace keel::server::archive
