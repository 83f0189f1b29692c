#include "server/upkeep/archive/skips.h"

#include <iterator>
#include <limits>

namespace keel::server::archive {
namespace {

// Sorts the files around a point at which revisions were skipped into the side that has skipped and the rest.
class Skip {
 public:
  // REQUIRES: `after` is not empty, and has no further skip.
  Skip(const FileList& before, const FileList& after)
      : side_(after),
        time_(EndTime(std::ranges::min(after, {}, EndTime))),
        first_(std::ranges::min(after, {}, EndIndex)->header.last.position) {
    FileList skips;
    std::ranges::copy_if(after, std::back_inserter(skips), HasSkip);
    if (!skips.empty()) {  // The side may have begun to archive only after its skip.
      shows_fork_ = true;
      revision_ = std::ranges::max(skips, {}, FirstIndex)->header.first.position.revision;
      is_recovery_ = skips.front()->header.origin.member_directories.size() == 1;
      // The side begins with an election, and in a recovery with the removal of the other members one term earlier.
      term_ = EndTerm(std::ranges::min(skips, {}, EndTerm)) - (is_recovery_ ? 1 : 0);
    }
    for (const ArchiveFile* const file : before) {
      const auto is_writer = [file](auto* skip) { return skip->name.directory_id == file->name.directory_id; };
      (EndTerm(file) >= term_ && std::ranges::any_of(skips, is_writer) ? side_ : rest_).push_back(file);
    }
    shared_ = std::ranges::min(side_, {}, FirstIndex)->header.first.position;
  }

  const FileList& side() const { return side_; }
  // Returns true if another side seems to have served after the skip. IsContested() allows for a wrong clock.
  bool HasRival() const {
    return std::ranges::any_of(rest_, [this](const ArchiveFile* file) { return ServedTime(file) > time_; });
  }

  // Returns the files with entries that the skipping side lacks.
  FileList LeftBehind() const {
    // Once the retention has removed the fork, nothing tells the shared entries from those of another side.
    if (!shows_fork_ && HasRival()) return rest_;
    FileList left;
    std::ranges::copy_if(rest_, std::back_inserter(left),
                         [this](auto* file) { return Differs(file) || HasServedOn(file); });
    return left;
  }

 private:
  bool Differs(const ArchiveFile* file) const {
    return EndIndex(file) >= first_.index || EndRevision(file) > revision_ || (is_recovery_ && EndTerm(file) >= term_);
  }
  bool HasServedOn(const ArchiveFile* file) const {
    return ServedTime(file) > time_ && EndIndex(file) > shared_.index && EndTerm(file) > shared_.term;
  }

  FileList side_;
  FileList rest_;
  const absl::Time time_;    // The earliest end time of a file after the skip.
  const Position first_;     // The earliest end position of a file after the skip.
  bool shows_fork_ = false;  // A piece has the skip itself.
  bool is_recovery_ = false;
  uint64_t term_ = first_.term;                             // The skipping side's first term.
  int64_t revision_ = std::numeric_limits<int64_t>::max();  // The last revision before the skip.
  Position shared_;                                         // The skipping side's files begin here.
};

bool HasSkipBetween(const ArchiveFile* lower, const ArchiveFile* higher) {
  return EndRevision(higher) - EndRevision(lower) >= kSkippedRevisionsMin;
}

}  // namespace

void AddGivenUpSides(FileList files, const ArchiveFile* newest, bool needs_rival, FileSet* abandoned) {
  std::ranges::sort(files, {}, EndRevision);
  const auto end_of_group = [&files](FileList::iterator file) {
    const auto last = std::adjacent_find(file, files.end(), HasSkipBetween);
    return last == files.end() ? last : last + 1;
  };
  auto first = end_of_group(std::ranges::find(files, newest));
  FileList kept(files.begin(), first);
  while (first != files.end()) {
    const FileList group(first, end_of_group(first));
    first += std::ssize(group);
    // If no other side has served since this skip, `newest` belongs to the log that leads up to it.
    if (const Skip skip(kept, group); !needs_rival || skip.HasRival())
      abandoned->insert(skip.side().begin(), skip.side().end());
    kept.insert(kept.end(), group.begin(), group.end());
    std::erase_if(kept, [abandoned](const ArchiveFile* file) { return abandoned->contains(file); });
  }
}

void AddBeginningsOfSides(const FileList& files, const FileSet& doomed, FileSet* abandoned) {
  for (const ArchiveFile* const skip : files) {
    if (!HasSkip(skip) || !doomed.contains(skip)) continue;
    const auto shares_skip = [&](const ArchiveFile* file) {
      return !doomed.contains(file) && !HasSkipBetween(file, skip) && !HasSkipBetween(skip, file);
    };
    if (std::ranges::any_of(files, shares_skip)) continue;
    FileList before = files;
    std::erase_if(before, [skip](const ArchiveFile* file) {
      return !HasSkipBetween(file, skip) || EndTerm(file) > EndTerm(skip);
    });
    const FileList side = Skip(before, {skip}).side();
    abandoned->insert(side.begin(), side.end());
  }
}

int64_t AddSideLeftBehind(FileList files, int64_t below, FileSet* abandoned) {
  std::erase_if(files, [below](const ArchiveFile* file) { return EndRevision(file) >= below; });
  std::ranges::sort(files, {}, EndRevision);
  for (auto first = files.end(); first - files.begin() > 1;) {
    --first;
    if (!HasSkipBetween(*(first - 1), *first)) continue;
    const FileList left = Skip({files.begin(), first}, {first, files.end()}).LeftBehind();
    abandoned->insert(left.begin(), left.end());
    return EndRevision(*first);
  }
  return 0;
}

}  // namespace keel::server::archive
