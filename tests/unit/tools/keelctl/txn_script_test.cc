#include "tools/keelctl/txn_script.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace keel::ctl {
namespace {

using ::testing::HasSubstr;

constexpr char kScript[] = "value(\"a\") = \"gr\u00fcn\"\n\nput a [\"x\",\"\u9375\"]\n\nput b {\"a\":1}\nget c\n\n";

absl::StatusOr<Txn> Read(const std::string& text, const TxnReading& reading = {}) {
  std::istringstream in(text);
  TypedLines lines(in);
  return ReadTxn(lines, reading);
}

void ExpectScript(const absl::StatusOr<Txn>& txn) {
  ASSERT_TRUE(txn.ok()) << txn.status();
  ASSERT_EQ(txn->compares().size(), 1u);
  EXPECT_EQ(txn->compares()[0].value, "gr\u00fcn");
  ASSERT_EQ(txn->then_ops().size(), 1u);
  EXPECT_EQ(txn->then_ops()[0].put()->value, "[\"x\",\"\u9375\"]");
  ASSERT_EQ(txn->else_ops().size(), 2u);
  EXPECT_EQ(txn->else_ops()[0].put()->value, "{\"a\":1}");
}

// Converts UTF-8 characters of up to three bytes to UTF-16, in little-endian order unless `big`.
std::string Utf16(const std::string& text, bool big) {
  std::string out;
  for (size_t i = 0; i < text.size();) {
    const auto byte = [&](size_t at) { return static_cast<unsigned char>(text[i + at]); };
    uint32_t unit = byte(0);
    size_t length = 1;
    if (unit >= 0xe0) {
      unit = (unit & 0x0f) << 12 | (byte(1) & 0x3fu) << 6 | (byte(2) & 0x3fu);
      length = 3;
    } else if (unit >= 0xc0) {
      unit = (unit & 0x1f) << 6 | (byte(1) & 0x3fu);
      length = 2;
    }
    i += length;
    const char low = static_cast<char>(unit & 0xff);
    const char high = static_cast<char>(unit >> 8);
    out.push_back(big ? high : low);
    out.push_back(big ? low : high);
  }
  return out;
}

TEST(TxnScriptTest, IsTheSameWhateverTheEditorMadeOfIt) {
  const std::string script = kScript;
  const struct Case {
    const char* name;
    std::string text;
  } kCases[] = {
      {"as it is", script},
      {"byte-order mark", absl::StrCat("\xef\xbb\xbf", script)},
      {"UTF-16", absl::StrCat("\xff\xfe", Utf16(script, false))},
      {"UTF-16, high byte first", absl::StrCat("\xfe\xff", Utf16(script, true))},
      {"UTF-16 without a mark", Utf16(script, false)},
      {"UTF-16 without a mark, high byte first", Utf16(script, true)},
      {"lines of Windows", absl::StrReplaceAll(script, {{"\n", "\r\n"}})},
      {"UTF-16 with lines of Windows",
       absl::StrCat("\xff\xfe", Utf16(absl::StrReplaceAll(script, {{"\n", "\r\n"}}), false))},
      {"lines of old", absl::StrReplaceAll(script, {{"\n", "\r"}})},
      {"no empty line at the end", script.substr(0, script.size() - 1)},
      {"no line end at the end", script.substr(0, script.size() - 2)},
      {"blanks in empty lines", absl::StrReplaceAll(script, {{"\n\n", "\n \t\n"}})},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.name);
    ExpectScript(Read(c.text));
  }
}

TEST(TxnScriptTest, AnEmptyFirstPartIsFoundInUtf16Too) {
  for (const bool big : {false, true}) {
    const auto txn = Read(Utf16("\nput a 1\n", big));
    ASSERT_TRUE(txn.ok()) << txn.status();
    EXPECT_EQ(txn->compares().size(), 0u);
    EXPECT_EQ(txn->then_ops().size(), 1u);
  }
  EXPECT_THAT(Read(std::string("\xff\xfe\x00\xd8x\x00", 6)).status().message(), HasSubstr("not valid at byte 2"));
}

TEST(TxnScriptTest, WhatIsMissingAtTheEndIsEmptyUnlessSomebodyTypes) {
  const auto only_success = Read("\nput a 1");
  ASSERT_TRUE(only_success.ok()) << only_success.status();
  EXPECT_EQ(only_success->then_ops().size(), 1u);
  for (const char* nothing : {"", "\n", "\n\n"}) {
    EXPECT_TRUE(absl::IsOutOfRange(Read(nothing).status())) << "'" << nothing << "'";
  }
  EXPECT_TRUE(absl::IsOutOfRange(Read("\nput a 1\n", {.typed = true}).status()));
  EXPECT_TRUE(Read("\nput a 1\n\n\n", {.typed = true}).ok());
}

TEST(TxnScriptTest, ValuesArriveAsTyped) {
  // The expected values are those that etcdctl 3.4.23 stores, or 3.5 for single quotes.
  const struct Case {
    std::string typed;
    std::string stored;
  } kCases[] = {
      {R"(["x","y"])", R"(["x","y"])"},
      {R"({"a":1})", R"({"a":1})"},
      {"don't", "don't"},
      {R"(C:\dir)", R"(C:\dir)"},
      {R"(\"x\")", R"(\"x\")"},
      {"a\"", "a\""},
      {"$HOME", "$HOME"},
      {"#c", "#c"},
      {"`raw`", "`raw`"},
      {"++", "++"},
      {"[a,b]", "[a,b]"},
      {"%%", "%%"},
      {R"("")", ""},
      {"''", ""},
      {"'a b'", "a b"},
      {R"('say "hi"')", R"(say "hi")"},
      {R"("it's")", "it's"},
      {R"("a\"b\n\x41\u00fc")", "a\"b\nA\u00fc"},
      {"-- -v", "-v"},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.typed);
    const auto op = ParseOperation(absl::StrCat("put k ", c.typed));
    ASSERT_TRUE(op.ok()) << op.status();
    EXPECT_EQ(op->put()->value, c.stored);
  }
}

TEST(TxnScriptTest, AQuoteThatIsNotClosedAndAWordTooManyAreRefused) {
  for (const char* line : {"put k \"abc", "put k 'abc", "put k \"\\q\"", "put k \"x\",\"y\"", "put k a b", "put k"}) {
    const auto op = ParseOperation(line);
    EXPECT_TRUE(absl::IsInvalidArgument(op.status())) << line;
    EXPECT_THAT(op.status().message(), HasSubstr(absl::StrCat("invalid txn request: ", line)));
  }
}

TEST(TxnScriptTest, TheKeyOfAComparisonIsAllThatItsBracketsHold) {
  const auto compare = ParseCompare("value ( `a\"b` ) = \"c)\"");
  ASSERT_TRUE(compare.ok()) << compare.status();
  EXPECT_EQ(compare->key, "a\"b");
  EXPECT_EQ(compare->value, "c)");
  EXPECT_FALSE(ParseCompare("value(x\"a\") = \"c\"").ok());
  EXPECT_FALSE(ParseCompare("value(\"a\"x) = \"c\"").ok());
}

}  // namespace
}  // namespace keel::ctl
