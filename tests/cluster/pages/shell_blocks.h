#pragma once

// Extracts the shell blocks from a Markdown page.

#include <string>
#include <string_view>
#include <vector>

namespace keel::test {

// A ```sh block. The tests skip a block if the line before it is the HTML comment `<!-- not tested: REASON -->`.
struct ShellBlock {
  int line = 0;  // The line of the block's first command in the page.
  std::string text;
  std::string left_out;  // The reason why the block is not run, or empty.
};

std::vector<ShellBlock> ShellBlocks(std::string_view page);

}  // namespace keel::test
