// Copies of the members' directories write into the archive of their originals, with random loads, cuts and clocks.

#include <gtest/gtest.h>
#include <algorithm>
#include <array>
#include <map>
#include <random>
#include <string>
#include "absl/strings/str_cat.h"
#include "server/upkeep/archive/branches.h"

namespace keel::server::archive {
namespace {

// The copies serve beside the originals, also when the retention has removed the fork, or they serve after them. Or one
// copy takes the place of its original, and catches up.
enum class Course { kBeside, kBesideLater, kAfter, kCatchingUp };

struct Circumstances {
  Course course = Course::kBeside;
  bool is_encrypted = false;
  bool has_wrong_clock = false;
};

class ArchivedCopies {
 public:
  using Log = std::vector<Position>;  // Its first element is entry 1.

  ArchivedCopies(uint32_t seed, const Circumstances& circumstances) : random_(seed), circumstances_(circumstances) {
    Side& originals = sides_[0];
    originals.members = {{.id = 1}, {.id = 2}, {.id = 3}};
    if (Chance(4)) originals.members.resize(1 + random_() % 2);
    if (circumstances.course == Course::kCatchingUp) originals.members = {{.id = 1}, {.id = 2}, {.id = 3}};
    for (Member& member : originals.members) AddBase(&member, originals.log);
    Elect(&originals);
    Serve({&originals}, 2 + random_() % 6);
    Side& copies = sides_[1] = originals;
    std::ranges::shuffle(copies.members, random_);
    if (copies.members.size() == 3 && Chance(3)) copies.members.pop_back();
    if (circumstances.has_wrong_clock)
      copies.members.front().clock_offset = absl::Seconds(std::array{-3600, -20, 20, 3600}[random_() % 4]);
    if (circumstances.course == Course::kCatchingUp) {
      Serve({&originals}, 8 + random_() % 6);
      originals.members[copies.members.front().id - 1] = copies.members.front();
      Serve({&originals}, 8 + random_() % 6);
      return;
    }
    if (Chance(2)) Elect(&originals);
    if (circumstances.course == Course::kAfter) {
      Serve({&originals}, 4 + random_() % 12);
      now_ += absl::Minutes(1);
    }
    Elect(&copies);
    for (size_t i = 0; i < copies.members.size(); ++i) Append(&copies.log, 0, 0);  // They announce their starts.
    if (circumstances.course == Course::kBesideLater) {
      Serve({&originals}, 8);
      history_.files.clear();
      for (Side& side : sides_) {
        for (Member& member : side.members) {
          AddBase(&member, side.log);
          AddPiece(&member, side.log);
        }
      }
    }
    if (circumstances.course != Course::kAfter) Serve({&originals, &copies}, 12 + random_() % 12);
    Serve({&sides_[circumstances.course == Course::kAfter ? 1 : random_() % 2]}, 4 + random_() % 12);
  }

  std::vector<History> Separated() const {
    Catalog catalog{.histories = {history_}};
    std::ranges::stable_sort(catalog.histories[0].files, {}, [](const auto& file) { return file.name.last_index; });
    SeparateBranches(&catalog, now_);
    for (History& history : catalog.histories) DropFilesAtForks(&history);
    return catalog.histories;
  }

  bool HasArchivedWrites(size_t side) const {
    const auto fork = std::ranges::mismatch(sides_[side].log, sides_[1 - side].log).in1;
    return ArchivedRevision(side) > (fork - 1)->revision;
  }

  // Returns true if the files of each member, which --member selects, are of one side in each history.
  bool KeepsCopiesApart(const History& history) const {
    std::map<uint64_t, std::array<bool, 2>> is_off;
    for (const ArchiveFile& file : history.files) {
      for (const size_t side : {0, 1}) is_off[file.name.directory_id][side] |= !IsOnLog(file, side);
    }
    return std::ranges::none_of(is_off, [](const auto& member) { return member.second[0] && member.second[1]; });
  }

  // Returns true if a restore of `history` gives all archived writes of the side, whichever files it chooses.
  bool Restores(const History& history, size_t side) const {
    const auto is_on_log = [&](const ArchiveFile& file) { return IsOnLog(file, side); };
    const Coverage coverage = CoverageOf(history);
    return std::ranges::all_of(history.files, is_on_log) && coverage.windows.size() == 1 &&
           !coverage.has_unreachable_end && coverage.windows.back().to.position.revision == ArchivedRevision(side);
  }

 private:
  struct Member {
    uint64_t id = 0;
    absl::Duration clock_offset = {};
    uint64_t sequence = 1;
    absl::Duration running = {};
    Moment sealed = {};
  };
  struct Side {
    Log log = {{1, 1, 1}};
    std::vector<Member> members;
  };

  bool IsOnLog(const ArchiveFile& file, size_t side) const {
    const Position& end = ends_.at(file.name.ToString());
    return end.index <= sides_[side].log.size() && sides_[side].log[end.index - 1] == end;
  }
  int64_t ArchivedRevision(size_t side) const {
    int64_t revision = 0;
    for (const ArchiveFile& file : history_.files) {
      if (IsOnLog(file, side)) revision = std::max(revision, file.header.last.position.revision);
    }
    return revision;
  }

  bool Chance(uint32_t one_in) { return random_() % one_in == 0; }
  void Append(Log* log, uint64_t terms, int64_t revisions) {
    const Position last = log->back();
    log->push_back({last.index + 1, last.term + terms, last.revision + revisions, random_()});
  }
  void Elect(Side* side) { Append(&side->log, 1 + random_() % 2, 0); }

  // Each side is idle, takes a write now and then, or is busy. Each member seals a piece in every fourth second.
  void Serve(const std::vector<Side*>& sides, uint32_t seconds) {
    std::map<const Side*, uint32_t> loads;
    for (const Side* const side : sides) loads[side] = std::array{1U, 2U, 20U}[random_() % 3];
    for (; seconds > 0; --seconds) {
      now_ += absl::Seconds(1);
      for (Side* const side : sides) {
        for (uint32_t writes = random_() % loads[side]; writes > 0; --writes) Append(&side->log, 0, 1);
        for (Member& member : side->members) {
          member.running += absl::Seconds(1);
          const bool takes_base = Chance(30);
          if (takes_base) AddBase(&member, side->log);
          if (takes_base || (absl::ToUnixSeconds(now_) + member.id) % 4 == 0) AddPiece(&member, side->log);
        }
      }
    }
  }

  Moment Stamp(const Member& member, const Log& log) {
    now_ += absl::Microseconds(100);
    return {log.back(), now_ + member.clock_offset, absl::Milliseconds(100)};
  }
  void AddBase(Member* member, const Log& log) {
    const Moment taken = Stamp(*member, log);
    if (member->sealed.position.index == 0) member->sealed = taken;
    AddFile(member, {.kind = FileKind::kBase, .first = taken, .last = taken});
  }
  void AddPiece(Member* member, const Log& log) {
    const Moment last = Stamp(*member, log);
    AddFile(member, {.first = std::exchange(member->sealed, last), .last = last});
  }
  void AddFile(Member* member, FileHeader header) {
    const Position end = header.last.position;
    header.origin = {.cluster_id = 9, .directory_id = member->id, .member_directories = {1, 2, 3}};
    header.sequence = member->sequence++;
    header.running = member->running += absl::Milliseconds(1 + random_() % 5);
    header.is_encrypted = circumstances_.is_encrypted;
    if (header.is_encrypted) header.first.position.hash = header.last.position.hash = 0;
    history_.files.push_back({.name = FileName::Of(header), .checked = Checked::kHeader, .header = header});
    ends_[history_.files.back().name.ToString()] = end;
  }

  std::mt19937 random_;
  const Circumstances circumstances_;
  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  std::array<Side, 2> sides_;  // The originals come first.
  History history_;
  std::map<std::string, Position> ends_;  // An encrypted file's header lacks the hash.
};

std::string TextOfSides(const std::vector<History>& histories) {
  std::string text;
  for (const History& history : histories) {
    text += history.is_contested() ? "\ncontested history" : "\nhistory";
    for (const ArchiveFile& file : history.files) {
      const Moment& last = file.header.last;
      absl::StrAppend(&text, "\n  member ", file.name.directory_id, file.is_base() ? " base " : " piece ",
                      file.name.sequence, ": entries ", file.header.first.position.index, " to ", last.position.index,
                      ", term ", last.position.term, ", revision ", last.position.revision, " at ",
                      absl::ToUnixSeconds(last.time) % 100'000);
    }
  }
  return text;
}

class ForksModelTest : public ::testing::TestWithParam<bool> {
 protected:
  static constexpr uint32_t kSeeds = 2'000;

  // Returns in how many runs the members of a side are not found together. Headers cannot always show that, if both
  // sides are in the same term and write equally much, or if a clock is wrong.
  static uint32_t CountMixedSides(Course course, bool has_wrong_clock) {
    uint32_t mixed = 0;
    for (uint32_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
      const ArchivedCopies copies(seed, {course, GetParam(), has_wrong_clock});
      const std::vector<History> histories = copies.Separated();
      SCOPED_TRACE(absl::StrCat("seed ", seed, TextOfSides(histories)));
      for (const History& history : histories) EXPECT_TRUE(copies.KeepsCopiesApart(history));
      const auto can_restore = [&](size_t side) {
        return !copies.HasArchivedWrites(side) ||
               std::ranges::any_of(histories, [&](const History& each) { return copies.Restores(each, side); });
      };
      if (histories.size() > 2 || !can_restore(0) || !can_restore(1)) ++mixed;
      if (histories.back().is_contested()) continue;
      // With a wrong clock, sides that have served together can look like one after the other.
      EXPECT_TRUE(course == Course::kAfter ? copies.Restores(histories.back(), 1) : has_wrong_clock);
    }
    return mixed;
  }
};

INSTANTIATE_TEST_SUITE_P(PlainAndEncrypted, ForksModelTest, ::testing::Bool());

TEST_P(ForksModelTest, CopiesThatServeBesideTheirOriginalsAreAContestedSide) {
  EXPECT_EQ(CountMixedSides(Course::kBeside, false), 0U);
  EXPECT_LE(CountMixedSides(Course::kBeside, true), kSeeds / 100);
}

TEST_P(ForksModelTest, TheForkNeedNotBeInTheArchive) {
  EXPECT_LE(CountMixedSides(Course::kBesideLater, false), kSeeds / 100);
}

TEST_P(ForksModelTest, OriginalsNeverWinUnaskedOverCopiesThatHaveServedAfterThem) {
  EXPECT_EQ(CountMixedSides(Course::kAfter, false), 0U);
  EXPECT_LE(CountMixedSides(Course::kAfter, true), kSeeds / 100);
}

TEST_P(ForksModelTest, ACopyThatCatchesUpIsNoSide) {
  for (uint32_t seed = 1; seed <= kSeeds; ++seed) {
    const bool has_wrong_clock = seed % 2 == 0;
    const ArchivedCopies copies(seed, {Course::kCatchingUp, GetParam(), has_wrong_clock});
    const std::vector<History> histories = copies.Separated();
    SCOPED_TRACE(absl::StrCat("seed ", seed, TextOfSides(histories)));
    ASSERT_TRUE(copies.Restores(histories.back(), 0) || histories.back().is_contested());
    ASSERT_TRUE(has_wrong_clock || histories.size() == 1);
  }
}

}  // namespace
}  // namespace keel::server::archive
