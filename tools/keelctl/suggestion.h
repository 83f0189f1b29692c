#pragma once

// Suggests the command or flag that an unknown one was probably meant to be. CLI11 has no such feature.

#include <CLI/CLI.hpp>
#include <cstddef>
#include <string>
#include <string_view>

namespace keel::ctl {

// Returns ` (did you mean "put"?)` for an unknown command below `parent`, or an empty string. It also finds commands
// one level down ("endpoint health" for "health") and translates other tools' commands ("put" for "set").
std::string SuggestCommand(const CLI::App& parent, const std::string& word);

// Like SuggestCommand(), for a flag of `command` as it was typed, with dashes and perhaps "=value".
std::string SuggestFlag(const CLI::App& command, const std::string& flag);

}  // namespace keel::ctl
