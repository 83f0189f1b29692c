#include "server/upkeep/archive/forks.h"

#include <iterator>
#include <map>
#include <tuple>
#include <utility>
#include "server/upkeep/archive/chains.h"
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/rivals.h"

namespace keel::server::archive {
namespace {

absl::Time LastServed(const FileList& files) { return ServedTime(std::ranges::max(files, {}, ServedTime)); }

// A side grows from its seed, which is one of a directory's rival chains.
struct Side {
  FileList seed;  // It lacks the files that all seeds share.
  Chains chains;
};

// Says how badly a chain fits a side. It compares in the order of MisfitOf(), where the evidence without clocks is
// first.
using Misfit = std::tuple<bool, bool, bool, bool, absl::Duration>;

Misfit MisfitOf(const FileList& chain, const FileList& seed) {
  const absl::Duration lead = FindClockLead(chain, seed);
  const absl::Duration lag = FindClockLead(seed, chain);
  const bool fits_no_clock = lead + lag > absl::ZeroDuration();
  const bool ends_apart =
      FirstIndex(chain.back()) > EndIndex(seed.back()) || FirstIndex(seed.back()) > EndIndex(chain.back());
  return {
      Contradict(chain, seed), fits_no_clock, ends_apart, EndIndex(chain.back()) != EndIndex(seed.back()),
      std::max({lead, lag, absl::ZeroDuration()}) + absl::AbsDuration(EndTime(chain.back()) - EndTime(seed.back()))};
}

// Gives each chain of one directory to the side that it fits best, but rivals to different sides.
void Distribute(const Chains& chains, uint64_t fork_index, std::vector<Side>* sides) {
  std::vector<std::tuple<Misfit, size_t, size_t>> fits;  // With the numbers of the chain and the side.
  for (size_t chain = 0; chain < chains.size(); ++chain) {
    FileList own = chains[chain];
    // The files from before the directory's own fork may have had another clock.
    for (const FileList& other : chains) {
      if (&other != &chains[chain] && Fork(other, chains[chain])) own = Without(own, other);
    }
    std::erase_if(own, [fork_index](const ArchiveFile* file) { return EndIndex(file) < fork_index; });
    for (size_t side = 0; side < sides->size(); ++side) {
      if (own.empty()) (*sides)[side].chains.push_back(chains[chain]);
      if (!own.empty()) fits.emplace_back(MisfitOf(own, (*sides)[side].seed), chain, side);
    }
  }
  std::ranges::sort(fits);
  std::set<size_t> placed;
  for (const bool separates : {true, false}) {
    for (const auto& [misfit, chain, side] : fits) {
      const FileList& files = chains[chain];
      Chains& present = (*sides)[side].chains;
      const auto is_rival = [&](const FileList& other) {
        return other.front()->name.directory_id == files.front()->name.directory_id && MayBeRivals(files, other);
      };
      if (placed.contains(chain) || (separates && (std::get<0>(misfit) || std::ranges::any_of(present, is_rival))))
        continue;
      placed.insert(chain);
      present.push_back(files);
    }
  }
}

// Returns nothing if no directory has rival chains.
std::vector<FileList> SplitOnce(const FileList& files) {
  std::map<uint64_t, FileList> by_directory;
  for (const ArchiveFile* const file : files) by_directory[file->name.directory_id].push_back(file);
  Directories directories;
  for (const auto& [id, own] : by_directory) directories[id] = ChainsOf(own);
  const Chains seeds = FindRivals(directories);
  if (seeds.empty()) return {};
  FileList shared = seeds.front();
  for (const FileList& seed : seeds) shared = Without(shared, Without(shared, seed));
  std::vector<Side> sides;
  uint64_t fork_index = EndIndex(seeds.front().back());
  for (const FileList& seed : seeds) {
    sides.push_back({.seed = Without(seed, shared), .chains = {seed}});
    fork_index = std::min(fork_index, BeginOf(sides.back().seed).position.index);
    std::erase(directories[seed.front()->name.directory_id], seed);
  }
  for (const auto& [id, chains] : directories) Distribute(chains, fork_index, &sides);
  std::vector<FileList> split;
  for (const Side& side : sides) {
    FileSet own;
    std::set<uint64_t> writers;
    for (const FileList& chain : side.chains) {
      own.insert(chain.begin(), chain.end());
      if (EndIndex(chain.back()) >= fork_index) writers.insert(chain.front()->name.directory_id);
    }
    // A member that has written nothing on this side still adds its files from before the fork.
    std::ranges::copy_if(files, std::back_inserter(split.emplace_back()), [&](const ArchiveFile* file) {
      const bool is_shared = FirstIndex(file) < fork_index && EndIndex(file) <= fork_index;
      return own.contains(file) || (is_shared && !writers.contains(file->name.directory_id));
    });
  }
  return split;
}

}  // namespace

std::vector<FileList> SplitAtForks(const FileList& files) {
  constexpr size_t kSidesMax = 256;
  std::vector<FileList> sides = {files};
  for (size_t at = 0; at < sides.size() && sides.size() < kSidesMax;) {
    const std::vector<FileList> split = SplitOnce(sides[at]);
    if (split.empty()) {
      ++at;
      continue;
    }
    sides[at] = split.front();
    sides.insert(sides.end(), split.begin() + 1, split.end());
  }
  if (sides.size() > 1) std::ranges::stable_sort(sides, {}, LastServed);
  return sides;
}

}  // namespace keel::server::archive
