#include "storage/state/current_files.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/state/medium.h"

namespace keel::storage {
namespace {

// A directory or a file that cannot be read is left alone, because opening the state reports that.
std::vector<std::string> NamesIn(const std::string& dir) {
  return Disk::Real().List(dir).value_or(std::vector<std::string>());
}

struct WrongCurrent {
  std::string dir;
  std::string candidate;
  bool is_missing = false;
};

std::optional<WrongCurrent> CompareWithOnlyCandidate(const std::string& dir, const char* prefix) {
  std::vector<std::string> candidates = NamesIn(dir);
  std::erase_if(candidates, [prefix](const std::string& name) {
    const std::string stem = name.substr(0, name.find_last_not_of("0123456789") + 1);
    return stem != prefix || stem == name;
  });
  if (candidates.size() != 1) return std::nullopt;
  const std::string line = candidates.front() + "\n";
  const absl::StatusOr<std::string> content = ReadWhole(Disk::Real(), dir + "/CURRENT");
  if (content.ok() ? *content == line : !absl::IsNotFound(content.status())) return std::nullopt;
  return WrongCurrent{dir, candidates.front(), !content.ok()};
}

std::optional<WrongCurrent> FindWrongCurrent(const std::string& state_dir) {
  if (auto wrong = CompareWithOnlyCandidate(state_dir, kGenerationPrefix); wrong.has_value()) return wrong;
  const std::optional<std::string> database = CurrentGeneration(state_dir).value_or(std::nullopt);
  // The first manifest of a database without tables may be incomplete, and RocksDB begins such a database anew.
  const auto is_table = [](const std::string& name) { return name.ends_with(".sst"); };
  if (!database.has_value() || std::ranges::none_of(NamesIn(*database), is_table)) return std::nullopt;
  return CompareWithOnlyCandidate(*database, "MANIFEST-");
}

}  // namespace

bool CanRepairCurrentFiles(const std::string& state_dir) { return FindWrongCurrent(state_dir).has_value(); }

absl::StatusOr<std::optional<std::string>> GenerationAfterRepair(const std::string& state_dir) {
  const std::optional<WrongCurrent> wrong = CompareWithOnlyCandidate(state_dir, kGenerationPrefix);
  if (!wrong.has_value()) return CurrentGeneration(state_dir);
  return absl::StrCat(state_dir, "/", wrong->candidate);
}

absl::StatusOr<std::string> RepairCurrentFiles(const std::string& state_dir) {
  constexpr size_t kCurrentFiles = 2;
  std::vector<std::string> found;
  while (found.size() < kCurrentFiles) {
    const std::optional<WrongCurrent> wrong = FindWrongCurrent(state_dir);
    if (!wrong.has_value()) break;
    const std::string path = wrong->dir + "/CURRENT";
    if (!wrong->is_missing)
      KEEL_RETURN_IF_ERROR(Disk::Real().Rename(path, absl::StrCat(wrong->dir, "/", kSetAsidePrefix, "CURRENT")));
    KEEL_RETURN_IF_ERROR(ReplaceFile(Disk::Real(), path, wrong->candidate + "\n"));
    found.push_back(absl::StrCat(path, wrong->is_missing ? " was missing" : " was damaged"));
  }
  return absl::StrJoin(found, "; ");
}

}  // namespace keel::storage
