#include "server/cluster/healing/log_salvage.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <fstream>
#include <random>
#include "absl/strings/str_cat.h"
#include "server/cluster/peer/ancestry.h"
#include "storage/log/raft_log.h"
#include "tests/support/temp_dir.h"

namespace keel::server {
namespace {

class LogSalvageTest : public ::testing::Test {
 protected:
  using Entries = std::vector<raft::Entry>;
  static constexpr size_t kSegmentBytes = 1024;

  static raft::Entry EntryAt(uint64_t term, uint64_t index) {
    return {{raft::Term(term), raft::Index(index)},
            raft::EntryType::kCommand,
            raft::Payload(absl::StrCat(term, "/", index))};
  }

  // Writes a log whose end is replaced now and then, and returns its entries after each write.
  static std::vector<Entries> WriteLog(const std::string& dir, std::mt19937& random) {
    const auto log = storage::RaftLog::Open({.dir = dir, .segment_bytes = kSegmentBytes, .spare_segments = 0}).value();
    std::vector<Entries> versions(1);
    for (uint64_t term = 1; versions.size() < 40;) {
      Entries entries = versions.back();
      raft::StableBatch batch;
      if (random() % 4 == 0) {
        batch.hard_state = {.term = raft::Term(++term)};
        entries.resize(entries.size() - std::min<size_t>(entries.size(), random() % 4));
      }
      for (size_t left = 1 + random() % 3; left > 0; --left)
        batch.entries.push_back(entries.emplace_back(EntryAt(term, entries.size() + 1)));
      EXPECT_EQ(log->Append(batch), absl::OkStatus());
      versions.push_back(entries);
    }
    return versions;
  }

  // Damages a segment other than the last, and returns the runs. The file is sound again afterwards.
  static std::vector<storage::LogRun> RunsAfterDamage(const std::string& dir, std::mt19937& random) {
    storage::Disk& disk = storage::Disk::Real();
    const std::vector<std::string> names = disk.List(dir).value();
    const std::string path = dir + "/" + names[random() % (names.size() - 1)];
    const std::string sound = ReadWhole(disk, path).value();
    std::string damaged = sound;
    for (int place = 0; place < 2; ++place) {
      const size_t at = random() % kSegmentBytes;
      const size_t size = random() % 2 == 0 ? 1 : random() % 200;
      damaged.replace(at, size, size, '\x7f');
    }
    std::fstream(path) << damaged.substr(0, sound.size());
    std::vector<storage::LogRun> runs = ReadLogRuns(disk, dir, raft::Index()).value();
    std::fstream(path) << sound;
    return runs;
  }
};

TEST_F(LogSalvageTest, ItGivesALogThatTheMemberHasHadAndWithACompletePeerTheLastOne) {
  int bridged = 0;
  for (uint32_t seed = 1; seed <= 5; ++seed) {
    const TempDir dir;
    std::mt19937 random(seed);
    const std::vector<Entries> versions = WriteLog(dir / "log", random);
    for (int round = 0; round < 400; ++round) {
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", round ", round));
      const std::vector<storage::LogRun> runs = RunsAfterDamage(dir / "log", random);
      const LogSalvage alone = SalvageLog({}, runs, {}, {});
      const auto with_peer = [&](Entries lent) {
        lent.resize(std::min<size_t>(lent.size(), alone.wanted_through.value()));
        return SalvageLog({}, runs, {{{raft::Index(), 2}, {raft::Index(), raft::Term(), lent}}}, {}).log.entries;
      };
      for (const Entries& found : {alone.log.entries, with_peer(versions[random() % versions.size()])}) {
        ASSERT_TRUE(std::ranges::any_of(versions, [&found](const Entries& version) {
          return found.size() <= version.size() && std::equal(found.begin(), found.end(), version.begin());
        }));
      }
      ASSERT_EQ(with_peer(versions.back()), versions.back());
      if (alone.log.entries != versions.back()) ++bridged;
    }
  }
  EXPECT_GT(bridged, 1000);
}

TEST_F(LogSalvageTest, ARunOfALaterTermFollowsTheStateOnlyIfItIsCommitted) {
  const raft::EntryId applied = EntryAt(2, 5).id;
  const std::vector<storage::LogRun> runs = {{applied.index, std::nullopt, {EntryAt(3, 6), EntryAt(3, 7)}}};
  EXPECT_EQ(SalvageLog(applied, runs, {}, {}).log.last(), applied.index);
  const joining::Ancestry ancestry = AncestryOfLog({{{raft::Index(6), raft::Term(3)}}}, raft::Index(6));
  EXPECT_EQ(SalvageLog(applied, runs, {}, ancestry).log.entries, runs[0].entries);
}

}  // namespace
}  // namespace keel::server
