#pragma once

// The shell commands that people copy from a page.

#include <string>
#include <string_view>
#include <vector>

namespace keel::test {

// A ```sh block. The comment `<!-- not tested: REASON -->` on the line before it, which readers do not see, takes it
// out of what the tests run.
struct ShellBlock {
  int line = 0;  // Of the page, where its first command stands.
  std::string text;
  std::string left_out;  // The reason; empty: it is run.
};

std::vector<ShellBlock> ShellBlocks(std::string_view page);

}  // namespace keel::test
