#include "tools/keelctl/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "tests/unit/tools/keelctl/command_tree.h"
#include "tools/keelctl/examples.h"
#include "tools/keelctl/help_page.h"
#include "tools/keelctl/own_options.h"
#include "tools/keelctl/txn_script.h"

namespace keel::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

using Words = std::vector<std::string>;

TEST(CommandLineTest, ReadsCommandsFlagsAndWhatFollowsDashes) {
  const struct Case {
    Words args;
    std::string command;
    Words words;
    Words after_dashes = {};
    std::string unknown = {};
    bool help = false;
  } kCases[] = {
      {{}, "keelctl", {}},
      {{"get", "a"}, "keelctl get", {"get", "--", "a"}},
      {{"mem", "li"}, "keelctl member list", {"member", "list"}},
      {{"-w", "json", "mem", "li"}, "keelctl member list", {"-w", "json", "member", "list"}},
      {{"-wjson", "ge", "get"}, "keelctl get", {"-wjson", "get", "--", "get"}},
      {{"--endpoints", "get", "put", "k"}, "keelctl put", {"--endpoints", "get", "put", "--", "k"}},
      {{"get", "a", "--cert="}, "keelctl get", {"get", "--cert", "", "--", "a"}},
      {{"get", "a", "--cert=b="}, "keelctl get", {"get", "--cert", "b=", "--", "a"}},
      {{"get", "-w=json", "a"}, "keelctl get", {"get", "-w", "json", "--", "a"}},
      {{"elect", "-lw", "json", "e"}, "keelctl elect", {"elect", "-lw", "json", "--", "e"}},
      {{"get", "a", "--rev"}, "keelctl get", {"get", "--rev"}},
      {{"put", "-5", "- a", "--lease=1"}, "keelctl put", {"put", "--lease", "1", "--", "-5", "- a"}},
      {{"member"}, "keelctl member", {"member"}},
      {{"a", "list"}, "keelctl alarm list", {"alarm", "list"}},
      {{"s", "status"}, "keelctl snapshot status", {"snapshot", "status"}},
      {{"u", "list"}, "keelctl user list", {"user", "list"}},
      {{"ar", "status"}, "keelctl archive status", {"archive", "status"}},
      {{"l"}, "keelctl", {}, {}, "l"},  // lease or lock?
      {{"nonsense", "get"}, "keelctl", {}, {}, "nonsense"},
      {{"member", "x"}, "keelctl member", {"member"}, {}, "x"},
      {{"watch", "a", "--", "watch", "-x"}, "keelctl watch", {"watch", "--", "a"}, {"watch", "-x"}},
      {{"put", "watch", "--", "-v"}, "keelctl put", {"put", "--", "watch", "-v"}},
      {{"lock", "l", "--", "ls", "--help"}, "keelctl lock", {"lock", "--", "l", "ls", "--help"}},
      {{"help", "member", "add"}, "keelctl member add", {"member", "add"}, {}, "", true},
      {{"get", "--help"}, "keelctl get", {"get"}, {}, "", true},
      {{"get", "help"}, "keelctl get", {"get", "--", "help"}},
  };
  CommandTree tree;
  for (const Case& c : kCases) {
    SCOPED_TRACE(testing::PrintToString(c.args));
    const CommandLine line = ReadCommandLine(tree.app, c.args);
    EXPECT_EQ(CommandPath(*line.command), c.command);
    EXPECT_EQ(line.words, c.words);
    EXPECT_EQ(line.after_dashes, c.after_dashes);
    EXPECT_EQ(line.unknown, c.unknown);
    EXPECT_EQ(line.help, c.help);
  }
}

void Visit(const CLI::App& app, const std::function<void(const CLI::App&)>& visit) {
  visit(app);
  for (const CLI::App* each : CommandsOf(app)) Visit(*each, visit);
}

// What the options of the commands hold then; no command runs.
void Parse(CommandTree& tree, const Words& args) {
  tree.outcome = {kExitError};
  const CommandLine line = ReadCommandLine(tree.app, args);
  ASSERT_NO_THROW(tree.app.parse(Words(line.words.rbegin(), line.words.rend()))) << testing::PrintToString(args);
}

TEST(CommandLineTest, EveryArgumentAndValueOfEveryCommandArrivesAsTyped) {
  const auto is_text = [](const CLI::Option* option) {
    const bool counts_seconds = option->get_name() == "--ttl";
    return !counts_seconds && !absl::StrContains(option->get_type_name(), "INT") &&
           !absl::StrContains(option->get_type_name(), "FLOAT");
  };
  CommandTree tree;
  for (const std::string word : {"[0-9]", "[]", "[[a]", "[[11]]", "{}", "++", "%%", "", "- a", "a=b="}) {
    // An unset variable must not switch encryption off, stand for any session or leave a log out. So these flags must
    // not be empty.
    const auto takes_word = [&](const CLI::Option* option) {
      const std::string name = option->get_name();
      const bool needs_value = name.starts_with("--encryption-key-") || name == "--session" || name == "--with-log";
      return is_text(option) && !(word.empty() && needs_value);
    };
    Visit(tree.app, [&](const CLI::App& command) {
      if (!CommandsOf(command).empty()) return;
      Words args = absl::StrSplit(CommandPath(command).substr(tree.app.get_name().size() + 1), ' ');
      for (const CLI::Option* option : OwnOptions(command)) {
        if (option->get_items_expected_max() == 0) continue;
        if (!option->get_positional()) args.push_back(absl::StrCat("--", option->get_lnames().front()));
        args.push_back(takes_word(option) ? word : "1");
      }
      Parse(tree, args);
      for (const CLI::Option* option : OwnOptions(command)) {
        if (option->get_items_expected_max() == 0 || !takes_word(option)) continue;
        EXPECT_THAT(option->results(), ElementsAre(word)) << option->get_name() << " of " << CommandPath(command);
      }
    });
  }
  for (const char* flag : {"--encryption-key-file", "--encryption-key-command", "--with-log"}) {
    EXPECT_THROW(tree.app.parse(Words{"backup", "", flag, "restore", "snapshot"}), CLI::ValidationError);
  }
  Parse(tree, {"lock", "l", "--", "grep", "[a,b]", "-e", "--", "f"});
  EXPECT_THAT(FindCommand(tree.app, "lock")->get_option("command")->results(),
              ElementsAre("grep", "[a,b]", "-e", "--", "f"));
}

TEST(CommandLineTest, SoDoTheArgumentsOfAnOperationInATransaction) {
  const auto op = ParseOperation("put ++ [a,b] --lease=7");
  ASSERT_TRUE(op.ok()) << op.status();
  EXPECT_EQ(op->put()->key, "++");
  EXPECT_EQ(op->put()->value, "[a,b]");
  EXPECT_EQ(op->put()->options.lease, 7);
  EXPECT_FALSE(ParseOperation("pu k v").ok());
}

TEST(CommandLineTest, AFlagTakesOneValueWhereverItStands) {
  CommandTree tree;
  Parse(tree, {"member", "add", "--peer-urls=http://a:1,http://b:1", "n4", "--learner"});
  const CLI::App* add = FindCommand(*FindCommand(tree.app, "member"), "add");
  EXPECT_THAT(add->get_option("--peer-urls")->results(), ElementsAre("http://a:1", "http://b:1"));
  EXPECT_THAT(add->get_option("name")->results(), ElementsAre("n4"));
}

TEST(HelpPageTest, EveryCommandHasAnExampleThatItsParserWouldTake) {
  CommandTree tree;
  int commands = 0;
  Visit(tree.app, [&](const CLI::App& command) {
    if (!CommandsOf(command).empty() && command.get_parent() != nullptr) return;
    const std::string path = CommandPath(command);
    SCOPED_TRACE(path);
    ++commands;
    EXPECT_THAT(std::string(ExamplesOf(path)), HasSubstr(path + (command.get_parent() == nullptr ? " " : "")));
    EXPECT_FALSE(command.get_group().empty());
    for (const CLI::Option* option : OwnOptions(command)) {
      EXPECT_NE(option->get_description(), "") << option->get_name();
    }
    // Flags in the examples are flags of the command.
    const std::string text(ExamplesOf(path));
    for (size_t at = text.find(" --"); at != std::string::npos; at = text.find(" --", at + 1)) {
      const size_t line = text.rfind('\n', at) + 1;
      if (command.get_parent() == nullptr || text.compare(line, path.size(), path) != 0) continue;
      const std::string flag = text.substr(at + 1, text.find_first_of(" =\n", at + 1) - at - 1);
      if (flag == "--" || text.find(" -- ", line) < at) continue;
      EXPECT_NE(FindOption(command, flag), nullptr) << flag;
    }
  });
  EXPECT_GT(commands, 35);
}

TEST(HelpPageTest, NamesArgumentsFlagsAndExamples) {
  CommandTree tree;
  const std::string page = HelpPage(*FindCommand(tree.app, "lock"));
  EXPECT_THAT(page, HasSubstr("keelctl lock [FLAGS] NAME [COMMAND...]"));
  EXPECT_THAT(page, HasSubstr("--ttl"));
  EXPECT_THAT(page, HasSubstr("keelctl lock /locks/backup -- ./backup.sh"));
  const std::string all = HelpPage(tree.app);
  EXPECT_THAT(all, HasSubstr("Keys and values:"));
  EXPECT_THAT(all, HasSubstr("KEELCTL_NAME"));
}

TEST(HelpPageTest, TheManPageHasEveryCommandAndEscapesWhatRoffWouldTake) {
  CommandTree tree;
  const std::string page = ManPage(tree.app);
  EXPECT_EQ(page.find(".TH KEELCTL 1"), 0u);
  Visit(tree.app, [&](const CLI::App& command) {
    if (!CommandsOf(command).empty()) return;
    EXPECT_THAT(page, HasSubstr("\n.SS ")) << CommandPath(command);
  });
  EXPECT_THAT(page, HasSubstr("\\-\\-write\\-out FORMAT"));
  EXPECT_EQ(page.find("\n'"), std::string::npos);
}

}  // namespace
}  // namespace keel::ctl
