#include "records/release/file_modes.h"

#include <sys/stat.h>

#include <charconv>

#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"

namespace keel::release {
namespace {

unsigned SafeMode(unsigned mode) { return (mode & 0755U) | S_IRUSR; }

}  // namespace

Modes ModesOf(const Files& files) {
  Modes modes;
  const auto list = files.find(records::kModesFile);
  if (list == files.end()) return modes;
  for (const absl::string_view line : absl::StrSplit(list->second, '\n')) {
    unsigned mode = 0;
    if (line.find(' ') != 3 || std::from_chars(line.data(), line.data() + 3, mode, 8).ptr != line.data() + 3) continue;
    if (const std::string name(line.substr(4)); files.contains(name)) modes[name] = SafeMode(mode);
  }
  return modes;
}

void SetModes(const Modes& modes, Files* files) {
  files->erase(records::kModesFile);
  std::string list;
  for (const auto& [name, mode] : modes) {
    if (files->contains(name) && ((mode & S_IXUSR) != 0 || (mode & S_IROTH) == 0))
      absl::StrAppendFormat(&list, "%03o %s\n", SafeMode(mode), name);
  }
  if (!list.empty()) (*files)[records::kModesFile] = list;
}

}  // namespace keel::release
