// Members archive a made-up outage, with random cuts and clocks. The files have the shapes that real members write.

#include <gtest/gtest.h>
#include <algorithm>
#include <array>
#include <random>
#include <string>
#include "absl/strings/str_cat.h"
#include "server/upkeep/archive/branches.h"

namespace keel::server::archive {
namespace {

class ArchivedOutage {
 public:
  using Log = std::vector<Position>;  // Its first element is entry 1. The hashes tell the sides apart.

  explicit ArchivedOutage(uint32_t seed) : random_(seed) {
    for (uint64_t id = 1; id <= members_.size(); ++id) members_[id - 1].id = id;
    if (Chance(2))
      members_[random_() % 3].clock_offset = absl::Seconds(std::array{-3600, -100, 100, 3600}[random_() % 4]);
    for (Member& member : members_) AddBase(&member, wanted_.back());
    Elect(&wanted_);
    // Without two pieces of each member, as in a cluster's first seconds, nothing would show a wrong clock.
    for (int round = 0; round < 2; ++round) {
      Append(&wanted_, 0, 1);
      for (Member& member : members_) AddPiece(&member, wanted_.back(), absl::ZeroDuration());
    }
    Serve(&wanted_, 0, 3);
    LoseAllBut(0);
    if (Chance(2)) {  // The recovery is given up.
      now_ += absl::Minutes(1);
      std::swap(wanted_, others_.back());
      Elect(&wanted_);
      Serve(&wanted_, 1, 3);
      if (Chance(2)) LoseAllBut(1);
    }
  }

  bool has_wrong_clock() const {
    return std::ranges::any_of(members_, [](const Member& each) { return each.clock_offset != absl::ZeroDuration(); });
  }
  const Log& wanted() const { return wanted_; }
  const std::vector<Log>& others() const { return others_; }
  bool HasWritesOfItsOwn(const Log& log) const {
    const auto fork = std::ranges::mismatch(log, wanted_).in1;
    return ArchivedRevision(log) > (fork - 1)->revision;
  }
  static bool Has(const Log& log, const Position& position) {
    return position.index <= log.size() && log[position.index - 1] == position;
  }
  std::vector<History> Separated() const {
    Catalog catalog{.histories = {history_}};
    std::ranges::stable_sort(catalog.histories[0].files, {}, [](const auto& file) { return file.name.last_index; });
    SeparateBranches(&catalog, now_);
    for (History& history : catalog.histories) DropFilesAtForks(&history);
    return catalog.histories;
  }
  int64_t ArchivedRevision(const Log& log) const {
    int64_t revision = 0;
    for (const ArchiveFile& file : history_.files) {
      if (Has(log, file.header.last.position)) revision = std::max(revision, file.header.last.position.revision);
    }
    return revision;
  }

 private:
  struct Member {
    uint64_t id = 0;
    absl::Duration clock_offset;
    std::vector<uint64_t> directories = {1, 2, 3};
    Moment sealed;
  };

  bool Chance(uint32_t one_in) { return random_() % one_in == 0; }
  void Append(Log* log, uint64_t terms, int64_t revisions) {
    const Position last = log->back();
    log->push_back({last.index + 1, last.term + terms, last.revision + revisions, random_()});
  }
  void Elect(Log* log) { Append(log, 1 + random_() % 3, 0); }

  // The members with a number in [from, to) archive, and the first of them has the last write when they stop.
  void Serve(Log* log, size_t from, size_t to) {
    for (uint32_t steps = 1 + random_() % 6; steps > 0; --steps) {
      for (uint32_t writes = random_() % 4 + (steps == 1 ? 1 : 0); writes > 0; --writes) Append(log, 0, 1);
      now_ += absl::Seconds(5);
      for (size_t i = from; i < to; ++i) {
        if (Chance(2) || (steps == 1 && i == to - 1)) AddPiece(&members_[i], log->back(), absl::Milliseconds(100));
      }
    }
  }

  // The later members may go on for a while. Then they are lost, and this one is recovered.
  void LoseAllBut(size_t number) {
    Log& lost = others_.emplace_back(wanted_);
    if (Chance(3)) Elect(&lost);
    if (!Chance(4)) Serve(&lost, number + 1, 3);
    now_ += absl::Minutes(1);
    Member& survivor = members_[number];
    if (Chance(2)) AddBase(&survivor, wanted_.back());
    survivor.directories = {survivor.id};
    Append(&wanted_, 1, 0);
    if (Chance(3)) AddPiece(&survivor, wanted_.back(), kNeverConfirmed);
    Append(&wanted_, 1, 0);
    Append(&wanted_, 0, 0);
    if (Chance(2)) AddBase(&survivor, wanted_.back());
    AddPiece(&survivor, wanted_.back(), Chance(2) ? kNeverConfirmed : absl::ZeroDuration());
    Append(&wanted_, 0, absl::ToUnixSeconds(now_) * 100'000);
    AddPiece(&survivor, wanted_.back(), absl::ZeroDuration());
    Serve(&wanted_, number, number + 1);
  }

  Moment Stamp(const Member& member, const Position& position, absl::Duration unconfirmed) {
    now_ += absl::Milliseconds(1);
    return {position, now_ + member.clock_offset, unconfirmed};
  }
  void AddBase(Member* member, const Position& position) {
    const Moment taken = Stamp(*member, position, absl::ZeroDuration());
    if (member->sealed.position.index == 0) member->sealed = taken;
    AddFile(*member, {.kind = FileKind::kBase, .first = taken, .last = taken});
  }
  void AddPiece(Member* member, const Position& position, absl::Duration unconfirmed) {
    const Moment last = Stamp(*member, position, unconfirmed);
    AddFile(*member, {.first = std::exchange(member->sealed, last), .last = last});
  }
  void AddFile(const Member& member, FileHeader header) {
    header.origin = {.cluster_id = 9, .directory_id = member.id, .member_directories = member.directories};
    header.sequence = history_.files.size();
    history_.files.push_back({.name = FileName::Of(header), .checked = Checked::kHeader, .header = header});
  }

  std::mt19937 random_;
  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  std::array<Member, 3> members_;
  Log wanted_ = {{1, 1, 1}};
  std::vector<Log> others_;
  History history_;
};

// Returns true if a restore of `history` gives all archived writes of `log`, whichever files it chooses.
bool Restores(const History& history, const ArchivedOutage& outage, const ArchivedOutage::Log& log) {
  const auto is_on_log = [&log](const auto& file) { return ArchivedOutage::Has(log, file.header.last.position); };
  const std::vector<Window> windows = CoverageOf(history).windows;
  return std::ranges::all_of(history.files, is_on_log) && !windows.empty() &&
         windows.back().to.position.revision == outage.ArchivedRevision(log);
}

std::string TextOf(const std::vector<History>& histories) {
  std::string text;
  for (const History& history : histories) {
    text += history.is_contested() ? "\ncontested history" : "\nhistory";
    for (const ArchiveFile& file : history.files) {
      const Moment& last = file.header.last;
      absl::StrAppend(&text, "\n  member ", file.name.directory_id, ": entries ", file.header.first.position.index,
                      " to ", last.position.index, ", term ", last.position.term, ", revision ", last.position.revision,
                      " at ", absl::ToUnixSeconds(last.time));
    }
  }
  return text;
}

TEST(BranchesModelTest, EachSideCanBeRestoredAndTheWrongOneNeverUnasked) {
  int contested = 0;
  for (uint32_t seed = 1; seed <= 10'000; ++seed) {
    const ArchivedOutage outage(seed);
    const std::vector<History> histories = outage.Separated();
    SCOPED_TRACE(absl::StrCat("seed ", seed, TextOf(histories)));
    ASSERT_LE(histories.size(), 1 + outage.others().size());
    const auto can_restore = [&](const ArchivedOutage::Log& log) {
      return std::ranges::any_of(histories, [&](const History& each) { return Restores(each, outage, log); });
    };
    ASSERT_TRUE(can_restore(outage.wanted()));
    for (const ArchivedOutage::Log& other : outage.others())
      ASSERT_TRUE(!outage.HasWritesOfItsOwn(other) || can_restore(other));
    if (histories.back().is_contested()) ++contested;
    ASSERT_TRUE(histories.back().is_contested() ? outage.has_wrong_clock()
                                                : Restores(histories.back(), outage, outage.wanted()));
  }
  EXPECT_GT(contested, 500);
}

}  // namespace
}  // namespace keel::server::archive
