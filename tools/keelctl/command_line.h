#pragma once

// From what was typed to what the parser reads: abbreviated commands, `help`, and the words after "--".

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace keel::ctl {

struct CommandLine {
  std::vector<std::string> words;         // For the parser: commands written out, arguments last and after "--".
  std::vector<std::string> after_dashes;  // Of `watch`: the command to run per event.
  bool had_dashes = false;                // Also when nothing followed them.
  const CLI::App* command = nullptr;      // As far as the words name one; the root if none.
  bool help = false;                      // It is to be explained, not run.
  std::string unknown;                    // A word where a command should be that names none, or several.
  std::string unknown_flag;               // The first flag before that word that is none of the commands' so far.
};

// Pure. Commands may be cut short as long as they are unambiguous: "mem li".
CommandLine ReadCommandLine(const CLI::App& root, const std::vector<std::string>& args);

// What is typed arrives byte for byte, and a flag takes one value: for CLI11, "[a,b]" is two words where there may be
// several, "[]" none, and a flag that holds several takes all that follows it. To be called once all options are there.
void KeepWordsAsTyped(CLI::App& app);
// Newer versions of CLI11 take a word in brackets for a list all the same, unless each of its characters is doubled.
std::string EscapedForParser(const std::string& word);

// Whether `word` is written as a flag, known or not. "-", "-5" and "- item" are arguments.
bool IsFlag(const std::string& word);
// "keelctl member add".
std::string CommandPath(const CLI::App& command);
// Of a top-level command: 0 if version 0.1 has it, and higher the later it was added.
size_t GenerationOf(const CLI::App* command);
// The command of that name, whole or its only beginning; null if none or several.
const CLI::App* FindCommand(const CLI::App& parent, const std::string& word);
// All commands below `parent` that are shown to users, in order.
std::vector<const CLI::App*> CommandsOf(const CLI::App& parent);
// The option that `word` ("-w", "--rev", "--rev=3") names, in `command` or above it; null if there is none.
const CLI::Option* FindOption(const CLI::App& command, const std::string& word);
// Whether the value of the option `word` is the next word.
bool TakesNextWord(const CLI::App& command, const std::string& word);

}  // namespace keel::ctl
