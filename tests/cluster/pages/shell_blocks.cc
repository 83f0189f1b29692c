#include "tests/cluster/pages/shell_blocks.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/string_view.h"

namespace keel::test {

std::vector<ShellBlock> ShellBlocks(std::string_view page) {
  std::vector<ShellBlock> blocks;
  std::string reason;  // The "not tested" reason on the previous line.
  bool inside = false;
  int number = 0;
  for (const absl::string_view line : absl::StrSplit(ToAbsl(page), '\n')) {
    ++number;
    if (inside) {
      inside = line != "```";
      if (inside) absl::StrAppend(&blocks.back().text, line, "\n");
      continue;
    }
    inside = line == "```sh";
    if (inside) blocks.push_back({.line = number + 1, .text = "", .left_out = reason});
    absl::string_view comment = line;
    const bool is_reason = absl::ConsumePrefix(&comment, "<!-- not tested: ") && absl::ConsumeSuffix(&comment, " -->");
    reason = is_reason ? std::string(comment) : "";
  }
  return blocks;
}

}  // namespace keel::test
