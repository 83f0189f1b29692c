#include "tools/keelctl/suggestion.h"

#include <gtest/gtest.h>

#include "tests/unit/tools/keelctl/command_tree.h"
#include "tools/keelctl/command_line.h"

namespace keel::ctl {
namespace {

TEST(SuggestionTest, CommandsThatWereMeant) {
  const struct Case {
    const char* group;
    const char* word;
    const char* want;
  } kCases[] = {
      {"", "pt", R"( (did you mean "put"?))"},
      {"", "Put", R"( (did you mean "put"?))"},
      {"", "memebr", R"( (did you mean "member"?))"},
      {"", "l", R"( (did you mean "lease", "lock" or "locks"?))"},
      {"", "set", R"( (did you mean "put"?))"},
      {"", "delete", R"( (did you mean "del"?))"},
      {"", "health", R"( (did you mean "endpoint health"?))"},
      {"", "status",
       R"( (did you mean "endpoint status", "snapshot status", "auth status", "config status" or "archive status"?))"},
      {"", "list", R"( (did you mean "lease list", "member list", "alarm list", "user list" or "role list"?))"},
      {"member", "lst", R"( (did you mean "list"?))"},
      {"member", "delete", R"( (did you mean "remove"?))"},
      {"", "nonsense", ""},
      {"", "", ""},
      {"", "\xff", ""},
  };
  CommandTree tree;
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.word);
    const CLI::App* parent = c.group[0] == '\0' ? &tree.app : FindCommand(tree.app, c.group);
    EXPECT_EQ(SuggestCommand(*parent, c.word), c.want);
  }
}

TEST(SuggestionTest, FlagsThatWereMeant) {
  const struct Case {
    const char* command;
    const char* flag;
    const char* want;
  } kCases[] = {
      {"get", "--perfix", R"( (did you mean "--prefix"?))"},
      {"get", "-prefix", R"( (did you mean "--prefix"?))"},
      {"get", "--endpoint=127.0.0.1:1", R"( (did you mean "--endpoints"?))"},
      {"put", "--hlep", R"( (did you mean "--help"?))"},
      {"put", "--prefix", ""},
      {"get", "--zzz", ""},
      {"get", "--=", ""},
  };
  CommandTree tree;
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.flag);
    EXPECT_EQ(SuggestFlag(*FindCommand(tree.app, c.command), c.flag), c.want);
  }
}

}  // namespace
}  // namespace keel::ctl
