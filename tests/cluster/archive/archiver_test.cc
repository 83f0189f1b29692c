// Tests that changes reach the archive despite failures of the member, the archive and the command.

#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/live_ancestry.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/lost_side.h"
#include "server/upkeep/archive/retention.h"
#include "tests/cluster/archive/rig.h"

namespace keel::server::archive {
namespace {

namespace fs = std::filesystem;

using ArchiverTest = ArchiveTest;

TEST_F(ArchiverTest, AChangeIsInTheArchiveWithinTenSeconds) {
  StartWithBase();
  EXPECT_EQ(n1_.archiver->stats().lag, absl::ZeroDuration());
  EXPECT_EQ(n1_.archiver->stats().last_base, OnlyHistory().files.front().header.first.time);
  std::vector<uint64_t> written;
  for (size_t second = 0; second < 35; ++second) {
    written.push_back(Write("k"));
    n1_.Run(absl::Seconds(1));
    EXPECT_LE(n1_.archiver->stats().lag, absl::Seconds(10));
    if (second >= 9) {
      EXPECT_GE(OnlyHistory().files.back().name.last_index, written[second - 9]);
    }
  }
  EXPECT_THAT(Files(".piece"), SizeIs(testing::Le(5)));
  EXPECT_GT(n1_.archiver->stats().lag, absl::ZeroDuration());
  n1_.Stop();
  ExpectRestores(ToEnd(), written.back());
  for (const std::string& path : Files("")) {
    EXPECT_EQ(fs::status(path).permissions(), fs::perms::owner_read | fs::perms::owner_write) << path;
  }
  EXPECT_EQ(fs::status(archive_).permissions(), fs::perms::owner_all);
  EXPECT_EQ(fs::status(n1_.options.spool_dir()).permissions(), fs::perms::owner_all);
}

TEST_F(ArchiverTest, AQuietMemberWritesAPieceAnHourAndKeepsItsBase) {
  n1_.options.is_quiet_when_idle = true;
  n1_.options.base_interval = absl::Minutes(20);
  StartWithBase();
  const uint64_t idle = Write("k");
  n1_.Run(absl::Minutes(21));
  const size_t files = Files("").size();
  n1_.Run(absl::Hours(1));
  EXPECT_THAT(Files(""), SizeIs(files + 1));
  EXPECT_LT(world_.time_of_day() - n1_.archiver->stats().last_base, absl::Minutes(20));
  const absl::Time time = world_.time_of_day() - absl::Minutes(1);
  const uint64_t last = Write("k");
  n1_.Run(absl::Seconds(10));
  ExpectRestores(ToEnd(), last);
  ExpectRestores(ToTime{time}, idle);
  EXPECT_THAT(Files(".base"), SizeIs(3));
}

TEST_F(ArchiverTest, ABaseThatIsDueAtAStartWaitsForAQuorum) {
  n1_.options.base_interval = absl::Minutes(1);
  StartWithBase();
  n1_.Stop();
  n1_.is_connected = false;
  n1_.Start();
  n1_.Run(absl::Minutes(2));
  EXPECT_THAT(Files(".base"), SizeIs(1));
  n1_.is_connected = true;
  n1_.Run(absl::Seconds(10));
  EXPECT_THAT(Files(".base"), SizeIs(2));
}

TEST_F(ArchiverTest, TheWindowBeginsBeforeTheFirstWrite) {
  n1_.Start();
  const uint64_t first = Write("k", "1");
  Write("k", "2");
  n1_.Poll();
  ExpectRestores(ToRevision{2}, first);
}

TEST_F(ArchiverTest, TheWindowOfAnIdleClusterGrowsOnlyWhileTheMemberHearsFromIt) {
  StartWithBase();
  const uint64_t index = Write("k");
  n1_.Run(absl::Minutes(1));
  ExpectRestores(ToTime{world_.time_of_day() - absl::Seconds(10)}, index);
  n1_.is_connected = false;
  n1_.Run(absl::Minutes(1));
  EXPECT_THAT(Refusal(ToTime{world_.time_of_day() - absl::Seconds(50)}), HasSubstr("is after the archive ends"));
}

TEST_F(ArchiverTest, ALargePieceIsSealedEarly) {
  n1_.options.piece_bytes = 10'000;
  StartWithBase();
  for (int i = 0; i < 30; ++i) Write("k", std::string(1000, 'v'));
  n1_.Poll();
  EXPECT_GE(OnlyHistory().files.back().name.last_index, world_.last_index() - 10);
  for (const std::string& piece : Files(".piece")) EXPECT_LT(fs::file_size(piece), 12'000u);
}

TEST_F(ArchiverTest, AKillLosesNeitherEntriesNorTheirTimes) {
  StartWithBase();
  const uint64_t kept = Write("k");
  n1_.Run(absl::Seconds(2));
  const absl::Time between = world_.time_of_day() - absl::Seconds(1);
  Write(DeleteOf("k"));
  n1_.Poll();
  Write("its time is lost");
  ASSERT_LT(OnlyHistory().files.back().name.last_index, kept);
  n1_.Kill();
  world_.clock.Advance(absl::Hours(1));
  n1_.Start();
  n1_.Run(absl::Seconds(1));
  ExpectRestores(ToTime{between}, kept);
  ExpectRestores(ToEnd(), world_.last_index());
  EXPECT_THAT(Files(".base"), SizeIs(1));
}

// Each round kills the archiver after a different number of disk changes, counted from its first start.
class KillSweepTest : public ::testing::TestWithParam<bool> {
 protected:
  class Round : public ArchiveTest {
   public:
    void TestBody() override {}

    // Returns false if the archiver finished before the kill.
    bool KillAfter(int changes, bool through_command) {
      if (through_command) {
        fs::create_directory(archive_);
        n1_.options.dir = "";
        n1_.options.command = "cp %p ../archive/%f";
      } else {
        n1_.disk.other_file_system = archive_;
      }
      n1_.disk.changes_left = changes;
      n1_.Start();
      n1_.Run(absl::Milliseconds(300));
      const bool had_base = !Files(".base").empty();
      const uint64_t first = Write("a");
      n1_.Run(absl::Seconds(10));
      Write("b");
      const bool was_killed = n1_.disk.is_dead();
      n1_.Kill();
      n1_.Start();
      Write("c");
      n1_.Run(absl::Seconds(11));

      const History history = OnlyHistory();
      const Coverage coverage = CoverageOf(history);
      EXPECT_THAT(coverage.windows, SizeIs(1));
      EXPECT_FALSE(coverage.has_unreachable_end);
      for (const ArchiveFile& file : history.files) EXPECT_EQ(file.problem, absl::OkStatus());
      EXPECT_TRUE(!had_base || coverage.windows.at(0).from.position.index < first);
      EXPECT_THAT(Files(".partial"), IsEmpty());
      EXPECT_THAT(*n1_.disk.List(n1_.options.spool_dir()), ElementsAre("PROGRESS", "TIMES"));
      EXPECT_EQ(n1_.archiver->stats().lag, absl::ZeroDuration());
      if (had_base) ExpectRestores(ToRevision{3}, first + 2);
      return was_killed;
    }
  };
};

TEST_P(KillSweepTest, NoEntryIsLostAndNoGapOpens) {
  int changes = 0;
  for (bool was_killed = true; was_killed && !HasFailure(); ++changes) {
    SCOPED_TRACE(changes);
    was_killed = Round().KillAfter(changes, GetParam());
  }
  EXPECT_GT(changes, 20);
}
INSTANTIATE_TEST_SUITE_P(DirectoryAndCommand, KillSweepTest, ::testing::Bool());

TEST_F(ArchiverTest, AFullArchiveDelaysPiecesButLosesNone) {
  n1_.disk.other_file_system = archive_;
  StartWithBase();
  n1_.disk.full_dir = archive_;
  const size_t files = Files("").size();
  for (int i = 0; i < 10; ++i) {
    Write(absl::StrCat("k", i), std::string(8000, 'v'));
    n1_.Run(absl::Seconds(10));
    n1_.TruncateLog();
  }
  ASSERT_GT(n1_.log->first_index(), raft::Index(5));
  EXPECT_THAT(Files(""), SizeIs(files));
  ArchiveStats stats = n1_.archiver->stats();
  EXPECT_EQ(stats.lag, absl::Seconds(100));
  EXPECT_GT(stats.failures, 10u);
  EXPECT_GT(stats.backlog_bytes, 80'000u);

  n1_.Stop();
  n1_.Start();
  n1_.Poll();
  EXPECT_GE(n1_.archiver->stats().lag, absl::Seconds(100));
  n1_.disk.full_dir = "";
  n1_.Run(absl::Seconds(10));
  stats = n1_.archiver->stats();
  EXPECT_EQ(stats.lag, absl::ZeroDuration());
  EXPECT_EQ(stats.backlog_bytes, 0u);
  EXPECT_THAT(Files(".base"), SizeIs(1));
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiverTest, AFirstBaseThatFailsCountsAsLagUntilItIsStored) {
  n1_.disk.other_file_system = n1_.disk.full_dir = archive_;
  n1_.Start();
  n1_.Run(absl::Minutes(1));
  EXPECT_EQ(n1_.archiver->stats().lag, absl::Minutes(1));
  EXPECT_EQ(n1_.archiver->stats().last_base, absl::UnixEpoch());
  n1_.disk.full_dir = "";
  n1_.Run(absl::Seconds(70));
  EXPECT_EQ(n1_.archiver->stats().lag, absl::ZeroDuration());
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiverTest, TheLogIsKeptUntilItsEntriesAreInAPiece) {
  StartWithBase();
  n1_.disk.full_dir = n1_.options.spool_dir();
  for (int i = 0; i < 20; ++i) Write("k", std::string(8000, 'v'));
  n1_.Run(absl::Seconds(20));
  n1_.TruncateLog();
  EXPECT_EQ(n1_.log->first_index(), raft::Index(2));
  n1_.disk.full_dir = "";
  n1_.Run(absl::Seconds(10));
  n1_.TruncateLog();
  EXPECT_GT(n1_.log->first_index(), raft::Index(15));
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiverTest, BeyondItsBoundsTheArchiverLetsTheLogGoAndTakesANewBase) {
  n1_.disk.other_file_system = archive_;
  n1_.options.backlog_bytes = 30'000;
  n1_.options.piece_bytes = 10'000;
  n1_.options.log_hold_bytes = 50'000;
  StartWithBase();
  n1_.disk.full_dir = archive_;
  const uint64_t early = Write("early");
  int64_t lost_revision = 0;
  for (int i = 0; i < 30; ++i) {
    Write("k", std::string(8000, 'v'));
    if (i == 10) lost_revision = world_.revision();
    n1_.Run(absl::Seconds(10));
    n1_.TruncateLog();
    EXPECT_LE(n1_.archiver->stats().backlog_bytes, 30'000u + 20'480);
    EXPECT_LE(n1_.log->BytesAfter(raft::Index(0)), 50'000u + 32'768);
  }
  EXPECT_EQ(n1_.archiver->stats().lag, absl::Seconds(300));
  n1_.disk.full_dir = "";
  n1_.Run(absl::Seconds(70));
  EXPECT_EQ(n1_.archiver->stats().lag, absl::ZeroDuration());
  EXPECT_THAT(CoverageOf(OnlyHistory()).windows, SizeIs(2));
  ExpectRestores(ToRevision{2}, early);
  EXPECT_THAT(Refusal(ToRevision{lost_revision}), HasSubstr("the archive has a gap after revision"));
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiverTest, TheSpoolLeavesRoomOnTheMembersDisk) {
  n1_.disk.other_file_system = archive_;
  uint64_t room = 1u << 30;
  n1_.options.disk_room = [&room] { return room; };
  StartWithBase();
  room = 0;
  Write("k");
  n1_.Run(absl::Seconds(10));
  ExpectRestores(ToEnd(), world_.last_index());
  n1_.disk.full_dir = archive_;
  for (int i = 0; i < 5; ++i) {
    Write("k");
    n1_.Run(absl::Seconds(10));
  }
  EXPECT_EQ(n1_.archiver->stats().backlog_bytes, 4096u);
}

TEST_F(ArchiverTest, ASnapshotLeavesAGapThatANewBaseCloses) {
  TestMember leader(&world_, 2, 0xd2);
  leader.Start();
  StartWithBase();
  const uint64_t before = Write("before");
  // Append a deposed leader's uncommitted entries, at indexes that the snapshot will cover.
  for (uint64_t index = before + 1; index < before + 10; ++index) {
    ASSERT_OK(n1_.log->Append({.entries = {{.id = {raft::Term(world_.term), raft::Index(index)},
                                            .type = raft::EntryType::kCommand,
                                            .payload = raft::Payload(PutOf("uncommitted", "").SerializeAsString())}}}));
  }
  world_.NewTerm();
  world_.Commit(PutOf("missed", "1"));
  const uint64_t snapshot = world_.Commit(PutOf("missed", "2"));
  leader.CatchUp();
  n1_.InstallSnapshotOf(&leader);
  n1_.Run(absl::Seconds(10));
  ASSERT_OK(n1_.log->ResetTo({raft::Term(world_.term), raft::Index(snapshot)}));
  Write("after");
  n1_.Run(absl::Seconds(10));
  ExpectRestores(ToRevision{2}, before);
  EXPECT_THAT(Refusal(ToRevision{3}), AllOf(HasSubstr("gap after revision 2"), HasSubstr("until revision 4")));
  ExpectRestores(ToRevision{4}, snapshot);
  EXPECT_EQ(n1_.archiver->stats().failures, 1u);
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiverTest, TheCommandGetsEachFileInOrderUntilItSucceeds) {
  n1_.options.dir = "";
  n1_.options.command = "echo %f >> ../tried && test -d ../archive && cp %p ../archive/%f";
  n1_.Start();
  n1_.Run(absl::Seconds(1));
  for (int i = 0; i < 3; ++i) {
    Write("k");
    n1_.Run(absl::Seconds(10));
  }
  const uint64_t failures = n1_.archiver->stats().failures;
  EXPECT_GT(failures, 5u);
  EXPECT_EQ(n1_.archiver->stats().last_base, absl::UnixEpoch());
  fs::create_directory(archive_);
  n1_.Run(absl::Seconds(6));
  EXPECT_NE(n1_.archiver->stats().last_base, absl::UnixEpoch());
  ExpectRestores(ToEnd(), world_.last_index());

  std::vector<std::string> tried = absl::StrSplit(*ReadFileBytes(world_.dir / "tried"), '\n', absl::SkipEmpty());
  EXPECT_EQ(tried.size(), failures + Files("").size());
  tried.erase(std::unique(tried.begin(), tried.end()), tried.end());
  EXPECT_EQ(tried, *n1_.disk.List(archive_));
}

TEST_F(ArchiverTest, AnotherOrAnEmptiedArchiveGetsANewBase) {
  n1_.options.dir = world_.dir / "first";
  n1_.Start();
  Write("in a piece of the first archive, and not in the state that the kill leaves");
  n1_.Run(absl::Seconds(1));
  n1_.Kill();
  n1_.options.dir = archive_;
  StartWithBase();
  ExpectRestores(ToEnd(), world_.last_index());
  fs::remove_all(archive_);
  Write("k");
  n1_.Run(absl::Minutes(11));
  ExpectRestores(ToEnd(), world_.last_index());
}

TEST_F(ArchiverTest, ALostSpoolCostsAGapAndANewBase) {
  n1_.disk.other_file_system = archive_;
  StartWithBase();
  for (const bool while_running : {true, false}) {
    n1_.disk.full_dir = archive_;
    Write("k");
    n1_.Run(absl::Seconds(10));
    if (!while_running) n1_.Stop();
    fs::remove_all(n1_.options.spool_dir());
    n1_.disk.full_dir = "";
    if (!while_running) n1_.Start();
    Write("k");
    n1_.Run(absl::Seconds(20));
    ExpectRestores(ToEnd(), world_.last_index());
  }
}

class RetentionTest : public ArchiveTest {
 protected:
  RetentionTest() {
    n1_.options.base_interval = absl::Minutes(1);
    n1_.options.retention = absl::Seconds(150);
  }

  // Commits a put every ten seconds. `index_at_` maps the time five seconds after each put to that put's index.
  void RunFor(int steps, const std::vector<TestMember*>& members) {
    for (int i = 0; i < steps; ++i) {
      index_at_[world_.time_of_day() + absl::Seconds(5)] = world_.Commit(PutOf("k", absl::StrCat(i)));
      RunAll(members, absl::Seconds(10));
    }
  }
  absl::Duration WindowAge() const {
    const Coverage coverage = CoverageOf(OnlyHistory());
    EXPECT_THAT(coverage.windows, SizeIs(1));
    return world_.time_of_day() - coverage.windows.at(0).from.time;
  }

  std::map<absl::Time, uint64_t> index_at_;
};

TEST_F(RetentionTest, KeepsThePromisedWindowAndLittleMore) {
  StartWithBase();
  RunFor(15, {&n1_});
  for (int i = 0; i < 20; ++i) {
    RunFor(1, {&n1_});
    EXPECT_GE(WindowAge(), absl::Seconds(150));
    EXPECT_LE(WindowAge(), absl::Seconds(150 + 60 + 16));
    const auto& [time, index] = *index_at_.lower_bound(world_.time_of_day() - absl::Seconds(150));
    if (i % 4 == 0) ExpectRestores(ToTime{time}, index);
  }
  EXPECT_THAT(Files(".piece"), SizeIs(testing::Le(30)));
}

TEST_F(RetentionTest, AClockThatJumpsForwardRemovesNothing) {
  StartWithBase();
  RunFor(10, {&n1_});
  n1_.clock_error = absl::Hours(24 * 365);
  RunFor(3, {&n1_});
  ExpectRestores(ToTime{index_at_.begin()->first}, index_at_.begin()->second);
}

TEST_F(RetentionTest, DoesNotRelyOnADamagedBase) {
  StartWithBase();
  RunFor(7, {&n1_});
  FlipByte(Files(".base").at(1), -600);
  RunFor(18, {&n1_});
  EXPECT_GE(WindowAge(), absl::Seconds(250));
  RunFor(5, {&n1_});
  EXPECT_LT(WindowAge(), absl::Seconds(200));
}

TEST_F(RetentionTest, RemovesFilesOfFormerMembersOnly) {
  TestMember keeps_all(&world_, 2, 0xd2);
  TestMember leaves(&world_, 3, 0xd3);
  for (TestMember* member : {&n1_, &keeps_all, &leaves}) member->Start();
  RunFor(8, {&n1_, &keeps_all, &leaves});
  world_.RemoveThirdMember();
  RunFor(25, {&n1_, &keeps_all});
  EXPECT_THAT(MemberNames(OnlyHistory()), ElementsAre("n1", "n2"));
  EXPECT_GT(WindowAge(), absl::Seconds(325));
}

// The member's log has another leader's entries where the files of a former member end. No pause shows that.
enum class Consent { kNone, kBeforeTheWrites, kAfterTheWrites };
class LostBranchRetentionTest : public RetentionTest, public ::testing::WithParamInterface<Consent> {};

TEST_P(LostBranchRetentionTest, RemovesWhatTheLogRulesOutOnlyAfterARecovery) {
  TestMember leaves(&world_, 3, 0xd3);
  for (TestMember* member : {&n1_, &leaves}) member->Start();
  RunFor(1, {&n1_, &leaves});
  const uint64_t kept = world_.last_index();
  absl::Time recovered = world_.time_of_day();
  RunFor(2, {&n1_, &leaves});
  const bool has_consent = GetParam() == Consent::kAfterTheWrites;
  if (has_consent) recovered = world_.time_of_day();
  const int64_t reached = world_.revision();
  n1_.Stop();
  std::filesystem::remove_all(n1_.options.data_dir + "/archive");
  for (const std::string& path : Files("")) {
    if (path.find("d1-") != std::string::npos) std::filesystem::remove(path);
  }
  world_.NewTerm();
  world_.RemoveThirdMember();
  joining::LayoutChange change;
  change.mutable_rollback()->set_id(1);
  change.mutable_rollback()->set_revision(reached + 1);
  change.mutable_rollback()->set_is_unasked(GetParam() == Consent::kNone);
  world_.Commit(LayoutCommand(change));
  n1_.options.ancestry = [this, kept, recovered] {
    const raft::TermRun runs[] = {{.first = raft::Index(2), .term = raft::Term(2)},
                                  {.first = raft::Index(kept + 1), .term = raft::Term(world_.term)}};
    joining::Ancestry ancestry = AncestryOfLog(runs, raft::Index(world_.last_index()));
    for (joining::Ancestry::Term& term : *ancestry.mutable_terms()) term.set_began_at(absl::ToUnixMicros(recovered));
    return ancestry;
  };
  n1_.Start();
  RunFor(25, {&n1_});
  EXPECT_THAT(MemberNames(OnlyHistory()), SizeIs(has_consent ? 1 : 2));
  EXPECT_THAT(Files(absl::StrCat("-", reached, "-", IdText(0), ".found")), SizeIs(has_consent ? 0 : 1));
}

INSTANTIATE_TEST_SUITE_P(Consents, LostBranchRetentionTest,
                         testing::Values(Consent::kNone, Consent::kBeforeTheWrites, Consent::kAfterTheWrites));

// Another world runs the same processes up to the snapshot of their memory, and then takes the writes that get lost.
class RewoundRetentionTest : public RetentionTest, public ::testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    n1_.options.process = 7;
    n1_.Start();
    n1_.Run(absl::Seconds(15));
  }

  // Returns the last revision that is lost.
  int64_t Lose(const std::string& key, int writes, absl::Duration apart = absl::Seconds(10)) {
    World lost;
    TestMember original(&lost, 1, 0xd1);
    original.options.process = 7;
    original.Start();
    original.Run(absl::Seconds(15));
    original.clock_error = clock_of_lost_ + absl::Microseconds(writes);  // Real runs do not agree to the microsecond.
    for (int i = 0; i < writes; ++i) {
      lost.Commit(PutOf(key, "v"));
      original.CatchUp();
      original.Run(apart);
    }
    using enum std::filesystem::copy_options;
    std::filesystem::copy(original.options.dir, archive_, recursive | skip_existing);
    return lost.revision();
  }

  void GoOn() {
    n1_.clock_error = absl::Seconds(GetParam());
    for (int i = 0; i < 20; ++i) Write("new");
    RunFor(30, {&n1_});
    n1_.clock_error += absl::Hours(25);  // Sides with the same times contest each other for a day.
    RunFor(5, {&n1_});
  }

  void AcceptLoss(int64_t revision, const std::vector<std::string>& pieces) {
    EXPECT_THAT(Files(".piece"), testing::IsSupersetOf(pieces));
    const std::vector<LossNote> open = OpenLosses(ListLossNotes(archive_).value_or(std::vector<LossNote>()));
    ASSERT_THAT(open, testing::Not(IsEmpty()));
    EXPECT_EQ(open.back().revision, revision);
    const absl::StatusOr<RestoredFromArchive> restored = Restore(ToEnd(), {.archived_by = open.back().archived_by});
    ASSERT_OK(restored);
    EXPECT_EQ(restored->reached.position.revision, revision);
    ASSERT_OK(AcceptLastLoss(archive_));
    RunFor(25, {&n1_});
  }

  absl::Time LastOwnTime() const {
    const Catalog catalog = ScanArchive(archive_, [](const FileName&) { return Checked::kHeader; }).value_or(Catalog());
    return EndTime(std::ranges::max(UsableFilesOf(catalog.histories.at(0)), {}, EndTime));
  }

  absl::Duration clock_of_lost_;
};

TEST_P(RewoundRetentionTest, KeepsTheWritesOfALeaderThatWasSetBackWithItsMemory) {
  const int64_t lost = Lose("lost", 4);
  const std::vector<std::string> pieces = Files(".piece");
  GoOn();
  AcceptLoss(lost, pieces);
  EXPECT_THAT(Files(".piece"), testing::Each(testing::Not(testing::AnyOfArray(pieces))));
}

TEST_P(RewoundRetentionTest, EachReturnToOneSnapshotNeedsItsOwnConsent) {
  const int64_t longer = Lose("longer", 5);
  const int64_t shorter = Lose("shorter", 3, absl::Seconds(9));
  const std::vector<std::string> pieces = Files(".piece");
  GoOn();
  AcceptLoss(longer, pieces);
  AcceptLoss(shorter, pieces);
  EXPECT_THAT(Files(".piece"), testing::Each(testing::Not(testing::AnyOfArray(pieces))));
}

TEST_P(RewoundRetentionTest, TheTimeOfANoteSelectsOneOfTwoBranchesThatEndAtTheSameEntry) {
  const int64_t revision = Lose("first", 3, absl::Seconds(12));
  const absl::Time first = LastOwnTime();
  clock_of_lost_ = absl::Minutes(1);
  Lose("second", 3, absl::Seconds(9));
  const absl::Time second = LastOwnTime();
  GoOn();
  for (const absl::Time time : {first, second}) {
    const absl::StatusOr<Catalog> catalog = ScanArchive(archive_, [](const FileName&) { return Checked::kHeader; });
    ASSERT_OK(catalog);
    const std::optional<LostSide> side =
        FindSideOfLoss(*catalog, {.archived_by = time, .revision = revision, .process = 7});
    EXPECT_EQ(side.has_value() ? EndTime(side->end) : absl::InfinitePast(), time);
  }
}

TEST_P(RewoundRetentionTest, TheContestEndsAlsoIfAnotherMemberArchivesOnInTheSameTerm) {
  Lose("lost", 4);
  for (int i = 0; i < 20; ++i) Write("new");
  RunFor(3, {&n1_});
  TestMember successor(&world_, 2, 0xd2);
  successor.Start();
  RunFor(1, {&successor});
  const auto is_contested = [this] {
    Catalog catalog = ScanArchive(archive_, [](const FileName&) { return Checked::kHeader; }).value_or(Catalog());
    SeparateBranches(&catalog, absl::InfiniteFuture());
    return std::ranges::any_of(catalog.histories, &History::is_contested);
  };
  EXPECT_TRUE(is_contested());
  successor.clock_error = absl::Hours(25) + absl::Seconds(GetParam());
  RunFor(2, {&successor});
  EXPECT_FALSE(is_contested());
}

// The parameter is the number of seconds by which the clock jumps after the return.
INSTANTIATE_TEST_SUITE_P(Clocks, RewoundRetentionTest, testing::Values(0, 60, 3600));

// Returns the ancestry of a leader that has heard its peer for the last time at the entry `heard`.
joining::Ancestry AncestryOf(const World& world, uint64_t heard) {
  LiveAncestry ancestry;
  ancestry.NoteElection(raft::Term(world.term), 7);
  for (const raft::Entry& entry : world.entries) {
    EXPECT_TRUE(ancestry.NoteCommitted(entry.id.index, entry.id, {&entry, 1}).ok());
    if (entry.id.index.value() == heard) ancestry.NoteHeard(raft::MemberId(3));
  }
  joining::Ancestry result = ancestry.Get();
  result.mutable_terms(0)->clear_began_at();
  return result;
}

TEST_F(RetentionTest, KeepsTheWritesOfAFormerMemberWhoseLeaderWasSetBackWithItsMemory) {
  World lost;
  TestMember leader(&lost, 1, 0xd1);
  TestMember archivist(&lost, 3, 0xd3);
  TestMember twin(&world_, 3, 0xd3);
  leader.options.dir += "-unused";
  twin.options.dir += "-unused";
  archivist.options.process = 3;
  archivist.options.ancestry = [&lost] { return AncestryOf(lost, 0); };
  n1_.options.process = 7;
  n1_.options.ancestry = [this] { return AncestryOf(world_, 3); };
  for (TestMember* const member : {&leader, &archivist, &n1_, &twin}) member->Start();
  for (int i = 0; i < 3; ++i) {
    lost.Commit(PutOf("lost", "v"));
    archivist.CatchUp();
    archivist.Run(absl::Seconds(10));
  }
  std::filesystem::create_directories(archive_);
  std::filesystem::copy(archivist.options.dir, archive_);
  const std::vector<std::string> pieces = Files(".piece");
  world_.clock.Advance(absl::Minutes(1));
  for (int i = 0; i < 300; ++i) world_.Commit(PutOf("new", "v"));
  world_.RemoveThirdMember();
  RunFor(30, {&n1_});
  EXPECT_THAT(Files(".piece"), testing::IsSupersetOf(pieces));
  EXPECT_THAT(Files(absl::StrCat("-", lost.revision(), "-", IdText(3), ".found")), SizeIs(1));
}

TEST_F(RetentionTest, PruneAppliesTheRuleToWhatACommandStored) {
  n1_.options.retention = absl::ZeroDuration();
  StartWithBase();
  RunFor(30, {&n1_});
  EXPECT_GT(WindowAge(), absl::Seconds(300));
  const absl::Time now = world_.time_of_day();
  EXPECT_GT(PruneArchive(archive_, now - absl::Seconds(100), now).value_or(0), 20u);
  EXPECT_THAT(WindowAge(), AllOf(testing::Ge(absl::Seconds(100)), testing::Le(absl::Seconds(160))));
  ASSERT_OK(PruneArchive(archive_, absl::InfiniteFuture(), now));
  EXPECT_THAT(Files(".base"), SizeIs(1));
  ExpectRestores(ToEnd(), world_.last_index());
}

}  // namespace
}  // namespace keel::server::archive
