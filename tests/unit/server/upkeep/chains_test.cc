#include "server/upkeep/archive/chains.h"

#include <gtest/gtest.h>
#include <deque>
#include "server/upkeep/archive/rivals.h"

namespace keel::server::archive {
namespace {

// Copies of one directory write from the same entry on. Each process leads the same term on its own side.
class ChainsTest : public ::testing::Test {
 protected:
  // The revisions and times follow from the indexes, so that only the processes tell the sides apart.
  void Add(uint64_t process, uint64_t sequence, uint64_t first, uint64_t last) {
    const auto moment = [process](uint64_t index) {
      const auto number = static_cast<int64_t>(index);
      const auto micros = static_cast<int64_t>(index == 10 ? 0 : process);
      return Moment{{index, 2, number}, absl::FromUnixSeconds(number) + absl::Microseconds(micros)};
    };
    const FileHeader header{.kind = first == last ? FileKind::kBase : FileKind::kPiece,
                            .sequence = sequence,
                            .first = moment(first),
                            .last = moment(last),
                            .writer_process = process,
                            .leader_process = process};
    files_.push_back({.name = FileName::Of(header), .checked = Checked::kHeader, .header = header});
  }

  // Expects one chain for each process, with all its files and no others.
  Chains ExpectChainsOfProcesses(size_t count) const {
    FileList all;
    for (const ArchiveFile& file : files_) all.push_back(&file);
    Chains chains = ChainsOf(all);
    EXPECT_EQ(chains.size(), count);
    for (const FileList& chain : chains) {
      FileList own = all;
      std::erase_if(own, [&](auto* file) { return file->header.writer_process != chain[0]->header.writer_process; });
      EXPECT_TRUE(std::ranges::is_permutation(own, chain));
    }
    return chains;
  }

 private:
  std::deque<ArchiveFile> files_;
};

TEST_F(ChainsTest, ABaseBeyondTheNextPieceStaysWithItsWriter) {
  Add(1, 1, 10, 20);
  Add(1, 2, 35, 35);
  Add(1, 3, 20, 30);
  Add(1, 4, 30, 40);
  ExpectChainsOfProcesses(1);
}

TEST_F(ChainsTest, APieceTakesNoBaseOfAnotherSide) {
  Add(1, 1, 15, 15);
  Add(1, 2, 10, 20);
  Add(2, 2, 10, 21);
  ExpectChainsOfProcesses(2);
}

TEST_F(ChainsTest, TwoLeadersOfOneTermContradictEachOther) {
  Add(1, 1, 10, 20);
  Add(2, 1, 10, 30);
  const Chains chains = ExpectChainsOfProcesses(2);
  EXPECT_TRUE(Contradict(chains.front(), chains.back()));
}

}  // namespace
}  // namespace keel::server::archive
