#include "tests/proof/sim/log_damage.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/filler.h"

namespace keel::sim {
namespace {

// Flips a bit in the last bytes that were written to the newest segment, or zeroes them, or cuts them off.
std::string DamageTail(SimDisk* disk, Random* random) {
  const std::vector<std::string> segments = disk->Paths(absl::StrCat(kLogFiles, "0"));
  if (segments.empty()) return "";
  std::string& content = *disk->Content(segments.back());
  const size_t end = content.find_last_not_of(storage::kFillerWord) + 1;
  if (end == 0) return "";
  const size_t begin = end - 1 - random->Below(std::min<size_t>(end, random->Chance(0.5) ? 60 : 600));
  const uint64_t how = random->Below(3);
  if (how == 0) disk->FlipBit(segments.back(), begin, begin + 1);
  if (how == 1) content.replace(begin, end - begin, end - begin, '\0');
  if (how == 2) content.resize(begin);
  return absl::StrCat("the tail of ", segments.back(), " is damaged at ", begin, " of ", end, ", kind ", how);
}

}  // namespace

storage::RaftLogOptions RepairingLogOptions(const SimOptions& options, SimDisk* disk, uint64_t starts,
                                            raft::EntryId applied) {
  return {.dir = "log",
          .segment_bytes = options.segment_bytes,
          .hasty_segment_bytes = options.segment_bytes,
          .spare_segments = options.spare_segments,
          .spare_work = storage::SpareWork::kByCaller,
          .disk = disk,
          .vote_path = kVotePath,
          .starts = starts,
          .applied = applied,
          .on_damage = [](const storage::LogDamage& damage) {
            return damage.loss == storage::LogDamage::Loss::kVote ? absl::DataLossError(damage.what) : absl::OkStatus();
          }};
}

std::string DamageLogFiles(FaultKind kind, SimDisk* disk, Random* random) {
  if (kind == FaultKind::kTailRot) return DamageTail(disk, random);
  std::vector<std::string> paths = disk->Paths(kLogFiles);
  if (disk->Content(kVotePath) != nullptr && random->Chance(0.3)) paths.emplace_back(kVotePath);
  if (paths.empty()) return "";
  const std::string path = kind == FaultKind::kLostLog ? kLogFiles : paths[random->Below(paths.size())];
  if (kind == FaultKind::kBitRot)
    return disk->FlipBit(path, 0, UINT64_MAX) ? absl::StrCat("a bit of ", path, " flips") : "";
  if (kind != FaultKind::kZeroes) {
    disk->Lose(path);
    return absl::StrCat(path, " is lost");
  }
  std::string& content = *disk->Content(path);
  const bool is_whole = random->Chance(0.3);
  const size_t begin = is_whole ? 0 : random->Below(content.size() + 1) / kSectorBytes * kSectorBytes;
  const size_t size = is_whole ? content.size() : std::min(kSectorBytes, content.size() - begin);
  content.replace(begin, size, size, '\0');
  return absl::StrCat(size, " bytes of ", path, " are zeroed at ", begin);
}

}  // namespace keel::sim
