#include "server/upkeep/archive/chains.h"

#include <map>
#include <tuple>
#include <utility>
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

using Link = std::pair<uint64_t, absl::Time>;
using FilesByEnd = std::multimap<Link, const ArchiveFile*>;

Link LinkOf(const Moment& moment) { return {moment.position.index, moment.time}; }

// Returns the base that the writer of `piece` has taken just before it, or null. A base is no link of a chain, but it
// uses up a sequence number, and lies within the next piece.
const ArchiveFile* FindBaseWithin(const ArchiveFile* piece, const FileList& bases, const FilesByEnd& pieces) {
  const auto previous = pieces.find(LinkOf(piece->header.first));
  const uint64_t least = previous == pieces.end() ? 0 : previous->second->name.sequence + 1;
  if (least == piece->name.sequence) return nullptr;
  const auto distance = [piece](const ArchiveFile* base) {
    return std::tuple(base->header.writer_process != piece->header.writer_process,
                      piece->name.sequence - base->name.sequence,
                      base->header.last.position != piece->header.last.position,
                      absl::AbsDuration(piece->header.running - base->header.running));
  };
  const ArchiveFile* found = nullptr;
  for (const ArchiveFile* const base : bases) {
    if (base->name.sequence < least || base->name.sequence >= piece->name.sequence) continue;
    if (EndIndex(base) < FirstIndex(piece) || EndIndex(base) > EndIndex(piece) || EndTime(base) > EndTime(piece))
      continue;
    if (HaveForkedWithinTerm(base->header, piece->header)) continue;
    if (found == nullptr || distance(base) < distance(found)) found = base;
  }
  return found;
}

// A busy member can take a base beyond the end of its next piece. Returns the piece that the same process has sealed
// next to it, or null.
const ArchiveFile* FindPieceBeside(const ArchiveFile* base, const FilesByEnd& pieces) {
  const auto distance = [base](const ArchiveFile* piece) {
    return absl::AbsDuration(piece->header.running - base->header.running);
  };
  const ArchiveFile* found = nullptr;
  for (const auto& [end, piece] : pieces) {
    const auto [first, second] = std::minmax(base->name.sequence, piece->name.sequence);
    if (piece->header.writer_process != base->header.writer_process || second != first + 1) continue;
    if (HaveForkedWithinTerm(base->header, piece->header)) continue;
    if (found == nullptr || distance(piece) < distance(found)) found = piece;
  }
  return found;
}

FileList ChainThatEndsAt(const Link& end, const FilesByEnd& files) {
  FileSet chain;
  for (std::vector<Link> links = {end}; !links.empty();) {
    const auto [first, last] = files.equal_range(links.back());
    links.pop_back();
    for (auto file = first; file != last; ++file) {
      if (chain.insert(file->second).second) links.push_back(LinkOf(file->second->header.first));
    }
  }
  FileList sorted(chain.begin(), chain.end());
  std::ranges::stable_sort(sorted, {}, [](const ArchiveFile* file) { return LinkOf(file->header.last); });
  return sorted;
}

}  // namespace

// The first file of a chain may be a base, which lies within the first piece.
const Moment& BeginOf(const FileList& chain) {
  const auto begin = [](const ArchiveFile* file) { return std::pair(FirstIndex(file), file->header.first.time); };
  return std::ranges::min(chain, {}, begin)->header.first;
}

Chains ChainsOf(const FileList& own) {
  FileList bases;
  FilesByEnd pieces;
  std::set<Link> continued;
  for (const ArchiveFile* const file : own) {
    if (file->is_base()) bases.push_back(file);
    if (!file->is_base()) pieces.emplace(LinkOf(file->header.last), file);
    if (file->header.first != file->header.last) continued.insert(LinkOf(file->header.first));
  }
  FilesByEnd files = pieces;
  FileSet placed;
  for (const auto& [end, piece] : pieces) {
    const ArchiveFile* const base = FindBaseWithin(piece, bases, pieces);
    if (base == nullptr) continue;
    files.emplace(end, base);
    placed.insert(base);
  }
  for (const ArchiveFile* const base : bases) {
    const Link taken = LinkOf(base->header.last);
    if (placed.contains(base) && !continued.contains(taken)) continue;
    const bool is_named = base->header.writer_process != 0 && !continued.contains(taken);
    const ArchiveFile* const beside = is_named ? FindPieceBeside(base, pieces) : nullptr;
    files.emplace(beside != nullptr ? LinkOf(beside->header.last) : taken, base);
  }
  Chains chains;
  for (auto end = files.begin(); end != files.end(); end = files.upper_bound(end->first)) {
    if (!continued.contains(end->first)) chains.push_back(ChainThatEndsAt(end->first, files));
  }
  return chains;
}

}  // namespace keel::server::archive
