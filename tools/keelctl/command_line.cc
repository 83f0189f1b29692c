#include "tools/keelctl/command_line.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/string_view.h"
#include "tools/keelctl/own_options.h"

namespace keel::ctl {
namespace {

// The top-level commands in the order in which they were added; those not named here are the newest. A command takes no
// abbreviation from an older one: scripts that write "a" for `alarm` keep working.
constexpr const char* kGenerations[] = {
    " alarm check compaction completion defrag del diff doctor downgrade elect endpoint get history lease lock "
    "make-mirror man member move-leader put snapshot top txn version watch ",
    " audit auth can cert role user "};

}  // namespace

std::string EscapedForParser(const std::string& word) {
  if (!word.starts_with('[') || !word.ends_with(']')) return word;
  static const bool unescapes = CLI::App().add_option("--probe")->add_result("[[]]")->results().front() == "[]";
  std::string escaped;
  for (const char c : word) escaped.append(unescapes ? 2 : 1, c);
  return escaped;
}

size_t GenerationOf(const CLI::App* command) {
  const std::string word = absl::StrCat(" ", command->get_name(), " ");
  size_t generation = 0;
  while (generation < std::size(kGenerations) && !absl::StrContains(kGenerations[generation], word)) ++generation;
  return generation;
}

void KeepWordsAsTyped(CLI::App& app) {
  for (CLI::Option* option : OwnOptions(app)) {
    if (!option->get_allow_extra_args()) continue;
    option->allow_extra_args(false);
    if (!option->get_positional()) continue;
    // An argument takes words until it has as many as it expects, and is content with fewer.
    constexpr int kAll = CLI::detail::expected_max_vector_size;
    option->expected(kAll, kAll)->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  }
  for (CLI::App* command : app.get_subcommands([](CLI::App*) { return true; })) KeepWordsAsTyped(*command);
}

bool IsFlag(const std::string& word) {
  const size_t name = absl::StartsWith(word, "--") ? 2 : 1;
  return word.size() > name && word[0] == '-' && absl::ascii_isalpha(static_cast<unsigned char>(word[name]));
}

std::vector<const CLI::App*> CommandsOf(const CLI::App& parent) {
  // An empty group hides a command from users.
  return parent.get_subcommands([](const CLI::App* app) { return !app->get_group().empty(); });
}

std::string CommandPath(const CLI::App& command) {
  const CLI::App* parent = command.get_parent();
  return parent == nullptr ? command.get_name() : absl::StrCat(CommandPath(*parent), " ", command.get_name());
}

const CLI::App* FindCommand(const CLI::App& parent, const std::string& word) {
  std::vector<const CLI::App*> matches;
  for (const CLI::App* command : parent.get_subcommands([](const CLI::App*) { return true; })) {
    if (command->get_name() == word) return command;
    if (word.empty() || command->get_group().empty() || !absl::StartsWith(command->get_name(), word)) continue;
    matches.push_back(command);
  }
  if (matches.size() > 1 && parent.get_parent() == nullptr) {
    const size_t oldest = GenerationOf(std::ranges::min(matches, {}, GenerationOf));
    std::erase_if(matches, [oldest](const CLI::App* each) { return GenerationOf(each) > oldest; });
  }
  // `config p` and `config r` keep meaning promote and rollback.
  if (matches.size() > 1 && parent.get_name() == "config")
    std::erase_if(matches, [](const CLI::App* each) { return each->get_name() == "pull" || each->get_name() == "run"; });
  return matches.size() == 1 ? matches.front() : nullptr;
}

const CLI::Option* FindOption(const CLI::App& command, const std::string& word) {
  const std::string name = word.substr(0, word.find('='));
  for (const CLI::App* app = &command; app != nullptr; app = app->get_parent()) {
    for (const CLI::Option* option : OwnOptions(*app)) {
      if (absl::StartsWith(name, "--")) {
        if (option->check_lname(name.substr(2))) return option;
      } else if (name.size() >= 2 && name[0] == '-' && option->check_sname(name.substr(1, 1))) {
        return option;
      }
    }
  }
  return nullptr;
}

bool TakesNextWord(const CLI::App& command, const std::string& word) {
  const CLI::Option* option = FindOption(command, word);
  if (option == nullptr || absl::StrContains(word, "=")) return false;
  const bool is_long = absl::StartsWith(word, "--");
  if (option->get_items_expected_max() > 0) return is_long || word.size() == 2;  // "-wjson" has its value with it.
  return !is_long && word.size() > 2 && TakesNextWord(command, absl::StrCat("-", word.substr(2)));  // "-iw json"
}

CommandLine ReadCommandLine(const CLI::App& root, const std::vector<std::string>& args) {
  CommandLine line{.command = &root};
  std::vector<std::string> arguments;
  bool naming = true;  // The words still name commands.
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& word = args[i];
    if (word == "--") {
      line.had_dashes = true;
      // What follows belongs to somebody else: to watch's handler apart, elsewhere as plain arguments.
      std::vector<std::string>& theirs = line.command->get_name() == "watch" ? line.after_dashes : arguments;
      theirs.insert(theirs.end(), args.begin() + static_cast<std::ptrdiff_t>(i) + 1, args.end());
      break;
    }
    if (IsFlag(word)) {
      if (word == "-h" || word == "--help") {
        line.help = true;
        continue;
      }
      const CLI::Option* option = FindOption(*line.command, word);
      if (option == nullptr && line.unknown_flag.empty()) line.unknown_flag = word;
      const size_t equals = word.find('=');
      if (option != nullptr && option->get_items_expected_max() > 0 && equals != std::string::npos &&
          (word[1] == '-' || equals == 2)) {
        // Two words are clear: the parser would take an empty value for a missing one, and "-w=json" for "=json".
        line.words.insert(line.words.end(), {word.substr(0, equals), EscapedForParser(word.substr(equals + 1))});
        continue;
      }
      line.words.push_back(word);
      if (!TakesNextWord(*line.command, word)) continue;
      if (++i == args.size()) return line;  // Without what the parser would take for the value that is missing.
      line.words.push_back(EscapedForParser(args[i]));
      continue;
    }
    if (naming && word == "help" && line.command == &root) {
      line.help = true;
      continue;
    }
    naming = naming && !line.command->get_subcommands([](const CLI::App*) { return true; }).empty();
    if (!naming) {
      arguments.push_back(word);
      continue;
    }
    const CLI::App* found = FindCommand(*line.command, word);
    if (found == nullptr) {
      line.unknown = word;
      return line;
    }
    line.command = found;
    line.words.push_back(found->get_name());
  }
  if (!arguments.empty()) {
    // Before the dashes "++" would end the command.
    line.words.push_back("--");
    for (const std::string& argument : arguments) line.words.push_back(EscapedForParser(argument));
  }
  return line;
}

}  // namespace keel::ctl
