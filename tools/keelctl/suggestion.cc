#include "tools/keelctl/suggestion.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/did_you_mean.h"
#include "tools/keelctl/command_line.h"
#include "tools/keelctl/own_options.h"

namespace keel::ctl {
namespace {

using Words = std::vector<std::string>;

// Maps command names of etcd v2 and other tools to keelctl's. The first match in the command group is suggested.
constexpr struct {
  const char* typed;
  const char* meant;
} kNamesElsewhere[] = {{"set", "put"},    {"ls", "get"},    {"rm", "del"},       {"delete", "del"},
                       {"remove", "del"}, {"rm", "remove"}, {"delete", "remove"}};

}  // namespace

std::string SuggestCommand(const CLI::App& parent, const std::string& word) {
  Words names;
  Words begun;    // The commands that begin with the typed word.
  Words further;  // The subcommands, one level down, whose name is the typed word.
  std::vector<const CLI::App*> commands = CommandsOf(parent);
  // Sorts etcdctl's commands to the front, because they are the likeliest and only a few are suggested.
  if (parent.get_parent() == nullptr) std::ranges::stable_sort(commands, {}, GenerationOf);
  for (const CLI::App* command : commands) {
    names.push_back(command->get_name());
    if (!word.empty() && absl::StartsWith(command->get_name(), word)) begun.push_back(command->get_name());
    for (const CLI::App* below : CommandsOf(*command)) {
      if (below->get_name() == word) further.push_back(absl::StrCat(command->get_name(), " ", word));
    }
  }
  if (!begun.empty()) return DidYouMean(begun);
  for (const auto& [typed, meant] : kNamesElsewhere) {
    if (word == typed && std::count(names.begin(), names.end(), meant) > 0) return DidYouMean({meant});
  }
  if (!further.empty()) return DidYouMean(further);
  return DidYouMean(NearestWords(word, names));
}

std::string SuggestFlag(const CLI::App& command, const std::string& flag) {
  Words names = {"help"};
  for (const CLI::App* app = &command; app != nullptr; app = app->get_parent()) {
    for (const CLI::Option* option : OwnOptions(*app)) {
      names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
    }
  }
  const size_t begin = std::min(flag.find_first_not_of('-'), flag.size());
  const std::string name = flag.substr(begin, flag.find('=') - begin);
  Words nearest = NearestWords(name, names);
  for (std::string& each : nearest) each.insert(0, "--");
  for (const CLI::App* below : CommandsOf(command)) {
    if (nearest.empty() && below->get_name() == name) nearest = {name};  // Suggests `version` for --version.
  }
  return DidYouMean(nearest);
}

}  // namespace keel::ctl
