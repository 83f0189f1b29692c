#include "server/upkeep/archive/format.h"

#include <atomic>
#include <fstream>

#include "absl/strings/escaping.h"
#include "base/random.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/marks.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/known_log.h"
#include "server/upkeep/archive/shell/shell_command.h"
#include "server/upkeep/archive/timeline.h"
#include "tests/cluster/archive/rig.h"
#include "tests/support/seed.h"
#include "tests/support/temp_dir.h"

namespace keel::server::archive {
namespace {

Moment MomentAt(uint64_t index, int64_t seconds) {
  return {.position = {.index = index, .term = 2, .revision = static_cast<int64_t>(index) - 3, .hash = 0xa0 + index},
          .time = absl::FromUnixSeconds(1'800'000'000 + seconds),
          .unconfirmed = absl::Milliseconds(250)};
}

std::string SamplePiece(FileHeader* header) {
  PieceBuilder piece(MomentAt(7, 0));
  piece.AddEntry({.id = {raft::Term(2), raft::Index(8)}, .type = raft::EntryType::kNoop});
  piece.AddEntry(
      {.id = {raft::Term(2), raft::Index(9)}, .type = raft::EntryType::kCommand, .payload = raft::Payload("put")});
  Moment last = MomentAt(9, -4);
  last.clock_step = absl::Seconds(-5);
  piece.AddMoment(last);
  // The last entry has no timestamp record (a "moment") after it.
  piece.AddEntry({.id = {raft::Term(2), raft::Index(10)}, .type = raft::EntryType::kNoop});
  *header = {.origin = {.cluster_id = 0xc1, .directory_id = 0xd1, .member_name = "n1", .member_directories = {0xd1}},
             .sequence = 3,
             .running = absl::Seconds(1)};
  return piece.Finish(header);
}

// Archives outlive versions: a change of these bytes needs a new format number.
TEST(ArchiveFormatTest, APieceHasTheseBytesAndThisName) {
  FileHeader header;
  const std::string bytes = SamplePiece(&header);
  EXPECT_EQ(absl::BytesToHexString(bytes),
            "4b45454c41524348010000006900000002c100000000000000d100000000000000026e3101d100000000000000030702"
            "04a7000000000000008080c489e5c5b206f40300090206a90000000000000080dcdb85e5c5b206f4038f4e80d3e184e5"
            "c5b2068089be8ae5c5b206d00f3300000000000000f43c69d20d1cda7c02070204a7000000000000008080c489e5c5b2"
            "06f40300020002a900000000000000ffa3e803f4038f4e020100020203707574");
  EXPECT_EQ(FileName::Of(header).ToString(), "00000000000000c1-00000000000000d1-000000000003-9-7cda1c0d.piece");
  EXPECT_TRUE(FileName::Parse(FileName::Of(header).ToString()) == FileName::Of(header));

  std::string_view body = bytes;
  const absl::StatusOr<FileHeader> decoded = TakeHeader(&body);
  ASSERT_OK(decoded);
  EXPECT_TRUE(*decoded == header);
  EXPECT_EQ(header.earliest, MomentAt(7, -5).time);
  EXPECT_EQ(header.latest, MomentAt(7, 1).time);
  const absl::StatusOr<Piece> piece = DecodePiece(header, body);
  ASSERT_OK(piece);
  ASSERT_EQ(piece->entries.size(), 2u);
  EXPECT_EQ(piece->entries[1].id.index, raft::Index(9));
  EXPECT_EQ(piece->entries[1].payload.view(), "put");
}

TEST(ArchiveFormatTest, TheAnnexHasTheBytesOfFurtherDirectories) {
  FileHeader header;
  SamplePiece(&header);
  FileHeader as_released = header;
  as_released.origin.member_directories = {0xd1, 0xd1, 0x66 ^ (0xd1 * 3), 0x77 ^ (0xd1 * 5), 0x626102 ^ (0xd1 * 7)};
  header.writer_process = 0x66;
  header.leader_process = 0x77;
  header.past = "ab";
  EXPECT_EQ(EncodeHeader(header), EncodeHeader(as_released));
  as_released.origin.member_directories.push_back(1);  // A later version may have further fields.
  FileHeader idle = header;
  idle.last_write = "write";
  idle.founding_flag = UINT32_MAX;
  for (const FileHeader& each : {header, as_released, idle}) {
    const std::string bytes = EncodeHeader(each);
    std::string_view rest = bytes;
    EXPECT_TRUE(TakeHeader(&rest).value_or(FileHeader()) == each);
  }
}

TEST(ArchiveFormatTest, TheLargestPastFitsIntoAHeader) {
  joining::Ancestry ancestry;
  joining::Layout layout;
  for (int i = 0; i < 5000; ++i) {
    joining::Ancestry::Term& term = *ancestry.add_terms();
    term.set_term(UINT64_MAX);
    term.set_first_index(UINT64_MAX);
    term.set_last_index(UINT64_MAX);
    term.set_leader_process(1);
    term.set_began_at(-1);
    joining::Rollback rollback;
    rollback.set_id(1);
    rollback.set_index(UINT64_MAX);
    rollback.set_revision(INT64_MAX);
    rollback.set_kept_revision(INT64_MAX);
    rollback.set_grace_millis(INT64_MAX);
    AddRollback(rollback, &layout);
  }
  for (uint64_t index = UINT64_MAX - 5000; index != 0; ++index) {
    AddMark({.id = {raft::Term(1), raft::Index(index)}, .payload = raft::Payload("x")}, ancestry.mutable_marks());
    if (index % 50 == 0) SetAnchor(index, index, ancestry.mutable_marks());
  }
  FileHeader header{.origin = {.member_name = std::string(255, 'n'), .member_directories = std::vector<uint64_t>(256)}};
  for (int i = 0; i < 9; ++i) layout.mutable_loaded()->add_directory_ids(UINT64_MAX);
  layout.mutable_loaded()->set_index(UINT64_MAX);
  layout.mutable_loaded()->set_revision(INT64_MAX);
  *layout.mutable_loaded()->mutable_archived_term() = ancestry.terms(0);
  header.past = PastOf(ancestry, layout, /*has_accounts=*/true).SerializeAsString();
  header.marks = std::string(size_t{128} * 18, 'm');  // An end has two marks for each bit of its index.
  header.last_write = header.marks + std::string(64, 'w');
  EXPECT_LT(EncodeHeader(header).size(), kHeaderBytesMax);
}

TEST(ArchiveFormatTest, ANoteOfALossHasThisName) {
  const LossNote note{0xc1, absl::FromUnixMicros(5), absl::FromUnixMicros(9), 17, 0x77};
  const std::string name = "lost-00000000000000c1-5-9-17-0000000000000077.found";
  EXPECT_EQ(note.ToString(), name);
  EXPECT_TRUE(LossNote::Parse(name) == note);
  for (const std::string& other : {name + ".gz", "." + name, name + "s", "x" + name, std::string("lost+found")})
    EXPECT_FALSE(LossNote::Parse(other).has_value()) << other;
}

TEST(ArchiveFormatTest, OtherNamesAreNotTakenForArchiveFiles) {
  const std::string name = FileName{.sequence = 1}.ToString();
  for (const std::string& other : {name + ".gz", "." + name, name.substr(1), name + "s", std::string("PROGRESS")}) {
    EXPECT_FALSE(FileName::Parse(other).has_value()) << other;
  }
}

TEST(ArchiveFormatTest, EveryFlippedBitAndEveryCutIsDamage) {
  const TempDir dir;
  FileHeader header;
  const std::string bytes = SamplePiece(&header);
  const auto problem_of = [&](const std::string& contents) {
    ArchiveFile file{.name = FileName::Of(header)};
    std::ofstream(dir / file.name.ToString(), std::ios::binary) << contents;
    EXPECT_TRUE(CheckFile(dir.path(), Checked::kContents, &file).ok());
    return file.problem.code();
  };
  EXPECT_EQ(problem_of(bytes), absl::StatusCode::kOk);
  EXPECT_EQ(problem_of(bytes + "x"), absl::StatusCode::kDataLoss);
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string flipped = bytes;
    flipped[at] = static_cast<char>(flipped[at] ^ (1 << (at % 8)));
    EXPECT_EQ(problem_of(flipped), absl::StatusCode::kDataLoss) << at;
    EXPECT_EQ(problem_of(bytes.substr(0, at)), absl::StatusCode::kDataLoss) << at;
  }
}

// The decoder must validate the body, because a faulty writer still produces a correct checksum.
TEST(ArchiveFormatTest, AMalformedBodyIsRefusedOrHasTheEntriesOfItsHeader) {
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  Random random(seed);
  FileHeader header;
  const std::string bytes = SamplePiece(&header);
  for (int round = 0; round < 5000; ++round) {
    std::string body = bytes.substr(bytes.size() - header.body_bytes);
    body[random.Below(body.size())] = static_cast<char>(random.Next());
    if (random.Chance(0.2)) body.resize(random.Below(body.size()));
    const absl::StatusOr<Piece> piece = DecodePiece(header, body);
    ASSERT_TRUE(piece.ok() ? piece->entries.size() == 2 : absl::IsDataLoss(piece.status()));
  }
}

TEST(ArchiveFormatTest, AJournalCountsUpToItsFirstBrokenBlock) {
  const std::vector<Moment> first = {MomentAt(7, 0), MomentAt(8, 1)};
  const std::string journal = EncodeJournalBlock(first) + EncodeJournalBlock(std::vector{MomentAt(9, 2)});
  EXPECT_EQ(DecodeJournal(journal).size(), 3u);
  EXPECT_TRUE(DecodeJournal(std::string_view(journal).substr(0, journal.size() - 1)) == first);
}

TEST(PartialFileTest, ACopyOfTheDirectoryDoesNotShareATemporaryFile) {
  const TempDir dir;
  storage::Disk& disk = storage::Disk::Real();
  for (const char* const name : {"/.d1.partial", "/.d1.old.partial", "/.d1-base.old.partial"})
    std::ofstream(dir.path() + name) << "left";
  PartialOwner original("d1");
  PartialOwner copy("d1");
  copy.Claim(&disk, dir.path());
  const auto first = PartialFile::Create(&disk, dir.path(), original.Claim(&disk, dir.path())).value();
  const auto second = PartialFile::Create(&disk, dir.path(), copy.Claim(&disk, dir.path())).value();
  ASSERT_EQ(first->Append("whole"), absl::OkStatus());
  ASSERT_EQ(second->Append("ha"), absl::OkStatus());
  ASSERT_EQ(first->Publish("a"), absl::OkStatus());
  EXPECT_EQ(ReadFileBytes(dir.path() + "/a").value(), "whole");
  ASSERT_EQ(second->Publish("b"), absl::OkStatus());
  EXPECT_THAT(*disk.List(dir.path()), testing::UnorderedElementsAre("a", "b", ".d1-base.old.partial"));
}

TEST(TimelineTest, MergedStampsAreNeverEarlierThanTheirEntries) {
  ManualClock clock;
  Timeline timeline(&clock, [&clock] { return clock.Now(); }, {.index = 1});
  for (uint64_t index = 2; index <= 100'000; ++index) {
    clock.Advance(absl::Milliseconds(1));
    timeline.Confirm(clock.Now());
    timeline.BeginApply();
    timeline.EndApply({.index = index});
  }
  const std::vector<Stamp> stamps = timeline.Take();
  ASSERT_EQ(stamps.size(), 65'536u);
  const Moment& last = stamps.back().moment;
  EXPECT_EQ(last.position.index, 100'000u);
  EXPECT_EQ(last.time, clock.Now());
  // The buffer overflowed, so the last stamp covers all later entries. `unconfirmed` spans back to the first of them.
  EXPECT_EQ(last.time - last.unconfirmed, absl::FromUnixMillis(65'535));
}

TEST(ShellCommandTest, PlaceholdersAreReplacedOnce) {
  EXPECT_EQ(ExpandCommand("cp %p /b/%f.%%p %f", "a/%f", "n").value_or(""), "cp a/%f /b/n.%p n");
  EXPECT_THAT(ErrorOf(ExpandCommand("date +%s", "", "")), HasSubstr("contains '%s'; write %p"));
  EXPECT_THAT(ErrorOf(ExpandCommand("echo %", "", "")), HasSubstr("contains '%'"));
}

TEST(ShellCommandTest, OnlyStatusZeroIsSuccess) {
  const std::atomic<bool> never = false;
  const auto run = [&never](const std::string& text, absl::Duration timeout = absl::Minutes(2)) {
    return ErrorOf(RunShellCommand({.text = text, .working_dir = "/", .timeout = timeout}, never));
  };
  EXPECT_EQ(run("test \"$PWD\" = / && ! read line"), "OK");
  EXPECT_THAT(run("echo no bucket >&2; exit 3"), HasSubstr("ended with status 3: no bucket"));
  EXPECT_THAT(run("no-such-program"), HasSubstr("ended with status 127"));
  EXPECT_THAT(run("kill -9 $$"), HasSubstr("was ended by signal 9"));
  EXPECT_THAT(run("sleep 1000; true", absl::Milliseconds(50)), HasSubstr("was killed after 50ms"));
  EXPECT_THAT(run("seq 200000; false"), AllOf(HasSubstr("199999\n200000"), SizeIs(testing::Lt(1100))));
}

}  // namespace
}  // namespace keel::server::archive
