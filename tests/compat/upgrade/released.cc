#include "tests/compat/upgrade/released.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "tests/support/paths.h"
#include "tools/local_cluster/child_process.h"

namespace keel::test {

namespace fs = std::filesystem;

std::string ReleasedDir() {
  std::error_code ignored;
  if (const char* const named = std::getenv("KEEL_RELEASED"); named != nullptr) {
    return fs::is_directory(named, ignored) ? named : "";
  }
  for (fs::path dir = SourcePath(); dir.has_relative_path(); dir = dir.parent_path()) {
    const fs::path released = dir.parent_path() / "shared" / "released";
    if (fs::is_directory(released, ignored)) return released.string();
  }
  return "";
}

std::vector<std::string> ReleasedVersions() {
  std::vector<std::string> versions;
  std::error_code ignored;
  for (const fs::directory_entry& entry : fs::directory_iterator(ReleasedDir(), ignored)) {
    if (fs::exists(entry.path() / "keeld.zst", ignored)) versions.push_back(entry.path().filename().string());
  }
  std::sort(versions.begin(), versions.end());
  return versions;
}

std::vector<std::string> VersionsOrNone() {
  const std::vector<std::string> versions = ReleasedVersions();
  return versions.empty() ? std::vector<std::string>{""} : versions;
}

absl::StatusOr<std::string> UnpackKeeld(const std::string& version, const std::string& dir) {
  std::string program = absl::StrCat(dir, "/keeld-", version);
  KEEL_ASSIGN_OR_RETURN(const tools::CommandResult unpacked,
                        tools::RunCommand({.argv = {"zstd", "-d", "-q", "-o", program,
                                                    absl::StrCat(ReleasedDir(), "/", version, "/keeld.zst")}}));
  if (unpacked.exit_code != 0) return absl::InternalError(absl::StrCat("zstd: ", unpacked.err));
  fs::permissions(program, fs::perms::owner_all);
  return program;
}

}  // namespace keel::test
