#include "storage/state/later_state.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/state/medium.h"
#include "storage/state/rocks_engine.h"
#include "storage/state/rocks_scrub.h"

namespace keel::storage {
namespace {

constexpr char kLaterMark[] = "/LATER";

absl::StatusOr<std::vector<std::string>> ListIfThere(const std::string& dir) {
  absl::StatusOr<std::vector<std::string>> names = Disk::Real().List(dir);
  return absl::IsNotFound(names.status()) ? std::vector<std::string>() : names;
}

// Returns the name that is `prefix` and the highest number, or an empty string.
std::string HighestOf(const std::vector<std::string>& names, const char* prefix) {
  std::string highest;
  for (const std::string& name : names) {
    if (NumberInName(name, prefix) > NumberInName(highest, prefix)) highest = name;
  }
  return highest;
}

// RocksDB writes an OPTIONS file once it has opened a database, so a manifest from an interrupted switch has none
// behind it. Returns an empty string if no later manifest than the current one has been in use.
absl::StatusOr<std::string> FindLaterManifest(const std::string& database, const std::vector<std::string>& names) {
  const std::string manifest = HighestOf(names, kManifestPrefix);
  if (NumberInName(HighestOf(names, "OPTIONS-"), "OPTIONS-") <= NumberInName(manifest, kManifestPrefix) ||
      !std::ranges::binary_search(names, "CURRENT"))
    return "";
  KEEL_ASSIGN_OR_RETURN(const std::string current, ReadWhole(Disk::Real(), database + "/CURRENT"));
  const auto is_older = [&](const std::string& name) { return name + "\n" == current && name != manifest; };
  return std::ranges::any_of(names, is_older) ? manifest : "";
}

// The two states may share tables.
absl::Status MoveManifest(const std::string& manifest, const std::vector<std::string>& names, const std::string& from,
                          const std::string& to) {
  Disk& disk = Disk::Real();
  KEEL_RETURN_IF_ERROR(disk.CreateDir(to));
  for (const std::string& name : names) {
    if (!name.ends_with(".sst")) continue;
    const std::string table = absl::StrCat(from, "/", name);
    const std::string kept = absl::StrCat(to, "/", name);
    std::error_code error;
    std::filesystem::create_hard_link(table, kept, error);
    if (error) std::filesystem::copy_file(table, kept, error);
    if (error) return ErrnoStatus(error.value(), "state: cannot keep " + table);
  }
  KEEL_RETURN_IF_ERROR(ReplaceFile(disk, to + "/CURRENT", manifest + "\n"));
  KEEL_RETURN_IF_ERROR(FileMedium()->Sync(to));
  KEEL_RETURN_IF_ERROR(disk.Rename(absl::StrCat(from, "/", manifest), absl::StrCat(to, "/", manifest)));
  return disk.SyncDir(to);
}

// Returns nullopt if the files are incomplete or damaged. Any other error of the system may pass, and shows nothing.
absl::StatusOr<std::optional<AppliedPosition>> ReadApplied(const std::string& generation) {
  const absl::StatusOr<StatePoint> point = ReadRocksPoint(generation);
  if (point.ok()) return point->applied;
  if (absl::IsInternal(point.status()) || absl::IsResourceExhausted(point.status())) return point.status();
  return std::nullopt;
}

// The generation of an interrupted snapshot is later too, but it was made after the file CURRENT.
absl::StatusOr<bool> IsLaterGeneration(const std::string& generation, const std::string& current) {
  struct stat other = {};
  struct stat pointer = {};
  if (::stat(generation.c_str(), &other) != 0 || ::stat((ParentOf(current) + "/CURRENT").c_str(), &pointer) != 0)
    return ErrnoStatus(errno, "state: cannot look at " + generation);
  if (absl::TimeFromTimespec(pointer.st_ctim) <= absl::TimeFromTimespec(other.st_mtim)) return false;
  KEEL_ASSIGN_OR_RETURN(const std::optional<AppliedPosition> later, ReadApplied(generation));
  KEEL_ASSIGN_OR_RETURN(const std::optional<AppliedPosition> earlier, ReadApplied(current));
  return later.has_value() && earlier.has_value() && later->index > earlier->index;
}

// Makes a folder damaged-N, and lets `move` create the generation in it.
absl::StatusOr<std::string> SetAside(const std::string& state_dir,
                                     absl::FunctionRef<absl::Status(const std::string& to)> move) {
  KEEL_ASSIGN_OR_RETURN(std::string folder, CreateAsideFolder(state_dir));
  const std::string name = absl::StrCat(kGenerationPrefix, 1);
  KEEL_RETURN_IF_ERROR(ReplaceFile(Disk::Real(), folder + "/CURRENT", name + "\n"));
  // The mark is first, so that no crash leaves a later state without one.
  KEEL_RETURN_IF_ERROR(ReplaceFile(Disk::Real(), folder + kLaterMark, ""));
  KEEL_RETURN_IF_ERROR(move(absl::StrCat(folder, "/", name)));
  KEEL_RETURN_IF_ERROR(Disk::Real().SyncDir(folder));
  return folder;
}

absl::StatusOr<std::vector<std::string>> MarkedFolders(const std::string& state_dir) {
  const absl::StatusOr<std::vector<std::string>> names = ListIfThere(state_dir);
  std::vector<std::string> marked;
  if (IsDeviceError(names.status())) return marked;  // The whole state then counts as missing.
  KEEL_RETURN_IF_ERROR(names.status());
  for (const std::string& name : *names) {
    if (!name.starts_with(kSetAsidePrefix)) continue;
    const std::string mark = absl::StrCat(state_dir, "/", name, kLaterMark);
    std::error_code error;
    if (std::filesystem::exists(mark, error)) marked.push_back(name);
    if (error && error != std::errc::io_error) return ErrnoStatus(error.value(), "state: cannot look at " + mark);
  }
  return marked;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> SetLaterStatesAside(const std::string& state_dir) {
  std::vector<std::string> states;
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> current, CurrentGeneration(state_dir));
  if (!current.has_value()) return states;
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> generations, ListIfThere(state_dir));
  for (const std::string& name : generations) {
    const std::string generation = absl::StrCat(state_dir, "/", name);
    if (NumberInName(name, kGenerationPrefix) == 0 || generation == *current) continue;
    KEEL_ASSIGN_OR_RETURN(const bool is_later, IsLaterGeneration(generation, *current));
    if (!is_later) continue;
    const auto rename = [&generation](const std::string& to) { return Disk::Real().Rename(generation, to); };
    KEEL_ASSIGN_OR_RETURN(states.emplace_back(), SetAside(state_dir, rename));
  }
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> files, ListIfThere(*current));
  KEEL_ASSIGN_OR_RETURN(const std::string manifest, FindLaterManifest(*current, files));
  if (manifest.empty()) return states;
  const auto move = [&](const std::string& to) { return MoveManifest(manifest, files, *current, to); };
  KEEL_ASSIGN_OR_RETURN(states.emplace_back(), SetAside(state_dir, move));
  return states;
}

absl::StatusOr<std::vector<LaterState>> ListLaterStates(const std::string& state_dir) {
  std::vector<LaterState> states;
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, MarkedFolders(state_dir));
  for (const std::string& name : names) {
    KEEL_ASSIGN_OR_RETURN(const std::optional<AppliedPosition> applied,
                          ReadApplied(absl::StrCat(state_dir, "/", name, "/", kGenerationPrefix, 1)));
    states.push_back({name, applied.value_or(AppliedPosition())});
  }
  return states;
}

absl::Status UnmarkLaterStates(const std::string& state_dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, MarkedFolders(state_dir));
  for (const std::string& name : names)
    KEEL_RETURN_IF_ERROR(RemoveFile(Disk::Real(), absl::StrCat(state_dir, "/", name, kLaterMark)));
  return absl::OkStatus();
}

}  // namespace keel::storage
