#include "server/upkeep/archive/own_files.h"

#include <optional>
#include "absl/strings/str_cat.h"

namespace keel::server::archive {

NamesBySequence ListFilesOf(const Location& place, const FileName& own, const std::string& after) {
  const std::string begin = absl::StrCat(IdText(own.cluster_id), "-", IdText(own.directory_id), "-");
  NamesBySequence names;
  for (const std::string& text : place.List(begin, after).value_or(std::vector<std::string>())) {
    const std::optional<FileName> name = FileName::Parse(text);
    if (name.has_value() && text.starts_with(begin)) names[name->sequence].push_back(*name);
  }
  return names;
}

}  // namespace keel::server::archive
