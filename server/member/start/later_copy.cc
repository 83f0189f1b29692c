#include "server/member/start/later_copy.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <vector>
#include "server/cluster/peer/ancestry.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/own_files.h"

namespace keel::server {
namespace {

using archive::NamesBySequence;

// Returns the names at each sequence number where the directory may not have written all of them itself.
NamesBySequence ListUnknownFiles(const archive::Location& place, const LastRun& run) {
  const NamesBySequence spooled = ListFilesOf(run.spool, run.held);
  const uint64_t first_unsent = spooled.empty() ? run.held.sequence + 1 : spooled.begin()->first;
  NamesBySequence names = ListFilesOf(place, run.held);
  std::erase_if(names, [&](const auto& each) {
    const auto& [sequence, files] = each;
    return sequence < first_unsent && files.size() == 1 && files.front().last_index <= run.held.last_index;
  });
  return names;
}

std::optional<archive::ArchiveFile> ReadLatest(const archive::Location& place,
                                               const std::vector<archive::FileName>& names) {
  std::optional<archive::ArchiveFile> latest;
  for (const archive::FileName& name : names) {
    archive::ArchiveFile file{.name = name};
    if (!CheckFile(place, archive::Checked::kHeader, &file).ok() || !file.is_usable()) continue;
    if (!latest.has_value() || EndTime(&file) > EndTime(&*latest)) latest = file;
  }
  return latest;
}

// Both sides of a fork may have used the term, but not with the same process as its leader.
bool HoldsEndOf(const archive::ArchiveFile* file, const LastRun& run) {
  const joining::Ancestry::Term* const committed = FindTermAt(run.ancestry, EndIndex(file));
  return EndTerm(file) == (committed != nullptr ? committed->term() : run.last_term) &&
         !RulesOut(run.ancestry, {raft::Term(EndTerm(file)), raft::Index(EndIndex(file))}, file->header.leader_process,
                   EndTime(file));
}

// The directory may itself be the copy: of one that has run on without a further entry, or beside its current
// --wal-dir. Its log then has all of theirs.
bool IsOwnFuture(const archive::ArchiveFile* first, const archive::ArchiveFile* last, const LastRun& run) {
  if (first->name.sequence <= run.held.sequence || EndIndex(last) > run.held.last_index) return false;
  const bool has_no_election = !first->is_base() && first->header.first.position.term == EndTerm(last);
  return has_no_election || HoldsEndOf(last, run);
}

}  // namespace

int64_t FindLaterCopy(const archive::Location& place, const LastRun& run, absl::Time now) {
  NamesBySequence names = ListUnknownFiles(place, run);
  if (names.empty()) return 0;
  // Files before a break in the numbers are of an earlier copy, after which this directory has served again.
  auto begin = std::prev(names.end());
  while (begin != names.begin() && std::prev(begin)->first + 1 == begin->first) --begin;
  const std::optional<archive::ArchiveFile> first = ReadLatest(place, begin->second);
  if (!first.has_value() || EndTime(&*first) <= run.alive) return 0;
  // Only a piece shows that its writer has had a quorum.
  names.erase(names.begin(), begin);
  for (auto& [sequence, files] : names)
    std::erase_if(files, [](const archive::FileName& name) { return name.kind == archive::FileKind::kBase; });
  for (; !names.empty(); names.erase(std::prev(names.end()))) {
    const std::optional<archive::ArchiveFile> last = ReadLatest(place, names.rbegin()->second);
    // Where the copy has written a base, the piece with that number is this directory's own.
    if (!last.has_value() || EndTime(&*last) <= run.alive) continue;
    const bool has_served = ServedTime(&*last) > run.alive && EndTime(&*last) <= now + archive::kClockSkewMax;
    return has_served && !IsOwnFuture(&*first, &*last, run) ? EndRevision(&*last) : 0;
  }
  return 0;
}

}  // namespace keel::server
