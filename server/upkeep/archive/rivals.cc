#include "server/upkeep/archive/rivals.h"

#include <iterator>
#include <utility>
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

// Returns true if another member's chain leads from the end of `early` into `late`. The cluster has then gone on while
// one directory was set back, and that one has caught up.
bool Bridges(const FileList& bridge, const FileList& early, const FileList& late) {
  if (bridge.front()->name.directory_id == early.front()->name.directory_id) return false;
  if (Contradict(bridge, early) || Contradict(bridge, late)) return false;
  const ArchiveFile* const end = early.back();
  const auto next = std::ranges::find_if(late, [end](auto* file) { return EndIndex(file) >= EndIndex(end); });
  const ArchiveFile* const resumed = next == late.end() ? late.back() : *next;
  const auto has_end = [end](const ArchiveFile* file) {
    return EndIndex(file) >= EndIndex(end) && EndTerm(file) == EndTerm(end);
  };
  const auto goes_on = [&](const ArchiveFile* file) {
    return FirstIndex(file) >= EndIndex(end) && file->header.first.time < EndTime(resumed) &&
           EndTime(resumed) <= EndTime(file);
  };
  return std::ranges::any_of(bridge, goes_on) ||
         (std::ranges::any_of(bridge, has_end) && EndIndex(bridge.back()) >= EndIndex(resumed));
}

// Returns true if each chain has a piece that has served between two pieces of the other one.
bool Alternate(const FileList& a, const FileList& b) {
  if (a.size() < 2 || b.size() < 2) return false;
  const auto served = [](FileList chain) {
    std::erase_if(chain, [](auto* file) { return file->is_base() || file->header.last.unconfirmed > kUpToDate; });
    std::ranges::sort(chain, {}, EndTime);
    return chain;
  };
  const auto interrupts = [](const FileList& inner, const FileList& outer) {
    return !outer.empty() && std::ranges::any_of(inner, [&outer](const ArchiveFile* file) {
      return EndTime(outer.front()) < EndTime(file) && EndTime(file) < EndTime(outer.back());
    });
  };
  const FileList first = served(a);
  const FileList second = served(b);
  return interrupts(first, second) && interrupts(second, first);
}

// Returns true if `late` has served after `early`, although it has begun before all entries of that one.
bool HasReturnedBehind(const FileList& late, const FileList& early, const Chains& unforked) {
  // A chain that begins beyond the end of `late` shows nothing, because both sides may have used the same terms.
  const auto bridges = [&](const FileList& bridge) {
    return BeginOf(bridge).position.index <= EndIndex(late.back()) && Bridges(bridge, late, early);
  };
  return FindClockLead(late, early) > kUpToDate && std::ranges::none_of(unforked, bridges);
}

// Returns true if the chains cover the same entries, and one has reached further with an earlier file. A single writer
// numbers its files in a row.
bool OverlapOutOfOrder(const FileList& a, const FileList& b) {
  const auto overtakes = [](const FileList& further, const FileList& other) {
    const ArchiveFile* const end = other.back();
    return BeginOf(further).position.index < EndIndex(end) && std::ranges::any_of(
                                                                  further,
                                                                  [end](const ArchiveFile* file) {
                                                                    return EndIndex(file) > EndIndex(end) &&
                                                                           file->name.sequence <= end->name.sequence;
                                                                  });
  };
  return overtakes(a, b) || overtakes(b, a);
}

// Returns true if two chains of one directory belong to different sides.
bool AreRivals(const FileList& a, const FileList& b, const Chains& unforked) {
  // The retention may have removed the fork.
  if (!Fork(a, b) && !OverlapOutOfOrder(a, b))
    return Alternate(a, b) || HasReturnedBehind(a, b, unforked) || HasReturnedBehind(b, a, unforked);
  FileList early = Without(a, b);
  FileList late = Without(b, a);
  if (early.empty() || late.empty()) return false;
  if (Contradict(early, late) || Alternate(early, late)) return true;
  if (std::max(FindClockLead(early, late), FindClockLead(late, early)) > kUpToDate) return true;
  if (EndTime(early.back()) > EndTime(late.back())) std::swap(early, late);
  return EndIndex(early.back()) > BeginOf(early).position.index &&
         std::ranges::none_of(unforked, [&](const FileList& bridge) { return Bridges(bridge, early, late); });
}

Chains ChainsOfUnforked(const Directories& directories) {
  Chains unforked;
  for (const auto& directory : directories) {
    const Chains& chains = directory.second;
    const auto forks = [&chains](const FileList& chain) {
      return std::ranges::any_of(chains,
                                 [&chain](const FileList& other) { return &other != &chain && Fork(chain, other); });
    };
    if (std::ranges::none_of(chains, forks)) unforked.insert(unforked.end(), chains.begin(), chains.end());
  }
  return unforked;
}

// Returns chains of one directory that are all rivals of each other, or none.
Chains FindRivalsAmong(const Chains& chains, const Chains& unforked) {
  for (auto first = chains.rbegin(); first != chains.rend(); ++first) {
    Chains rivals = {*first};
    for (auto next = first + 1; next != chains.rend(); ++next) {
      if (std::ranges::all_of(rivals, [&](const FileList& rival) { return AreRivals(rival, *next, unforked); }))
        rivals.push_back(*next);
    }
    if (rivals.size() > 1) return rivals;
  }
  return {};
}

}  // namespace

bool Contradict(const FileList& a, const FileList& b) {
  FileList both;
  std::ranges::merge(a, b, std::back_inserter(both), {}, EndIndex, EndIndex);
  const auto contradicts = [](const ArchiveFile* before, const ArchiveFile* after) {
    if (HaveForkedWithinTerm(before->header, after->header)) return true;
    Position position = before->header.last.position;
    const Position& next = after->header.last.position;
    if (before->header.is_encrypted || after->header.is_encrypted) position.hash = next.hash;
    return position.index == next.index ? position != next : !MayPrecede(position, next);
  };
  return std::ranges::adjacent_find(both, contradicts) != both.end();
}

bool MayBeRivals(const FileList& a, const FileList& b) { return AreRivals(a, b, {}); }

Chains FindRivals(const Directories& directories) {
  const Chains unforked = ChainsOfUnforked(directories);
  const auto rank = [](const Chains& rivals) {
    return std::pair(rivals.size(), rivals.empty() ? 0 : std::ranges::min(rivals, {}, &FileList::size).size());
  };
  Chains best;
  for (const auto& [id, chains] : directories) {
    if (Chains rivals = FindRivalsAmong(chains, unforked); rank(rivals) > rank(best)) best = std::move(rivals);
  }
  return best;
}

}  // namespace keel::server::archive
