#pragma once

// Formats text for manual pages.

#include <string>
#include <string_view>

#include "absl/strings/str_replace.h"
#include "base/string_view.h"

namespace keel {

// Escapes a line so that man(1) shows it literally.
inline std::string RoffText(std::string_view line) {
  std::string escaped = absl::StrReplaceAll(ToAbsl(line), {{"\\", "\\e"}, {"-", "\\-"}});
  // Escapes a leading dot or quote, which roff would read as a command.
  if (!escaped.empty() && (escaped[0] == '.' || escaped[0] == '\'')) escaped = "\\&" + escaped;
  return escaped;
}

}  // namespace keel
