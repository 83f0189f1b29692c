#include "tools/keeld/setting_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cctype>
#include <cstdio>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "tools/keeld/flags.h"

namespace keel::keeld {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(SettingTextTest, QuotesAroundTheWholeAreNoneOfTheValue) {
  EXPECT_EQ(Unwrap("  n1\r"), "n1");
  EXPECT_EQ(Unwrap("\"n1\" "), "n1");
  EXPECT_EQ(Unwrap("'n 1'"), "n 1");
  EXPECT_EQ(Unwrap("\"\""), "");
  EXPECT_EQ(Unwrap("\"a\",\"b\""), "\"a\",\"b\"");
  EXPECT_EQ(Unwrap("it's"), "it's");
  EXPECT_EQ(Unwrap("\""), "\"");
  EXPECT_THAT(SplitList("\"a\", 'b' ,,c"), ElementsAre("a", "b", "c"));
}

TEST(SettingTextTest, WholeNumbersInEveryNotation) {
  for (const char* text : {"10000", "10_000", "0x2710", "0X27_10", "1e4", "1.0e+04", "10000.0", "0o23420", "023420",
                           "0b10011100010000", "+10000", " \"10000\" "}) {
    const auto number = ReadWholeNumber(text);
    ASSERT_TRUE(number.ok()) << text;
    EXPECT_EQ(number->magnitude, 10000u) << text;
    EXPECT_FALSE(number->negative) << text;
  }
  EXPECT_EQ(ReadWholeNumber("4.294967296e+09")->magnitude, 4294967296u);
  EXPECT_EQ(ReadWholeNumber("18446744073709551615")->magnitude, 18446744073709551615u);
  EXPECT_TRUE(ReadWholeNumber("-1")->negative);
  for (const char* text :
       {"", "-", "_1", "1_", "0x", "0xg", "089", "1.5", "1e", "e4", "1,000", "1 000", "inf", "nan", "100ms", "--1"}) {
    EXPECT_EQ(ReadWholeNumber(text).status().code(), absl::StatusCode::kInvalidArgument) << text;
  }
  for (const char* text : {"18446744073709551616", "0x10000000000000000", "1e300", "1e999"}) {
    EXPECT_EQ(ReadWholeNumber(text).status().code(), absl::StatusCode::kOutOfRange) << text;
  }
}

TEST(SettingTextTest, DurationsAsGoWritesThem) {
  EXPECT_EQ(ReadDuration("1h30m"), absl::Minutes(90));
  EXPECT_EQ(ReadDuration("\"1.5s\""), absl::Milliseconds(1500));
  EXPECT_EQ(ReadDuration("20\u00b5s"), absl::Microseconds(20));
  EXPECT_EQ(ReadDuration("20\u03bcs"), absl::Microseconds(20));
  for (const char* text : {"20", "", "inf", "5 s"}) EXPECT_EQ(ReadDuration(text), std::nullopt) << text;
}

std::string Utf16(const std::string& ascii, bool little, bool mark) {
  std::string out;
  const auto add = [&](char high, char low) { out += little ? std::string{low, high} : std::string{high, low}; };
  if (mark) add('\xfe', '\xff');
  for (const char c : ascii) add('\0', c);
  return out;
}

TEST(SettingTextTest, TextFilesAsEditorsSaveThem) {
  const std::string text = "a: 1\nb: 2\n";
  for (const std::string& saved :
       {text, std::string("a: 1\r\nb: 2\r\n"), std::string("a: 1\rb: 2\r"), "\xef\xbb\xbf" + text,
        Utf16(text, true, true), Utf16(text, false, true), Utf16(text, true, false), Utf16(text, false, false)}) {
    EXPECT_EQ(DecodeTextFile(saved).value(), text);
  }
  EXPECT_EQ(DecodeTextFile("").value(), "");
  EXPECT_EQ(DecodeTextFile("x").value(), "x");
  EXPECT_THAT(std::string(DecodeTextFile(std::string("\xff\xfe\x00\xd8", 4)).status().message()), HasSubstr("UTF-8"));
}

// Flags, variables and files accept the same spellings.
TEST(SettingTextTest, FlagsEnvironmentAndFilesReadTheSame) {
  const std::vector<std::pair<std::string, std::string>> settings = {
      {"name", "\"n1\""},
      {"strict-reconfig-check", "no"},
      {"quota-backend-bytes", "4_294_967_296"},
      {"max-request-bytes", "0x2710"},
      {"max-concurrent-streams", "1e3"},
      {"listen-peer-urls", "HTTP://10.0.0.1:1, http://10.0.0.1:2"},
      {"initial-cluster", "n1=http://10.0.0.1:1, n1=http://10.0.0.1:2"}};
  std::vector<std::string> args;
  Environment environment;
  std::string file;
  for (const auto& [name, value] : settings) {
    args.push_back(absl::StrCat("--", name, "=", value));
    std::string variable = "ETCD_" + name;
    for (char& c : variable) c = c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    environment[variable] = value;
    absl::StrAppend(&file, name, ": ", value, "\n");
  }
  const std::string path = ::testing::TempDir() + "keel-same.yaml";
  std::ofstream(path) << file;
  for (const auto& line :
       {ParseCommandLine(args, {}), ParseCommandLine({}, environment), ParseCommandLine({"--config-file", path}, {})}) {
    ASSERT_TRUE(line.ok()) << line.status();
    const server::Config& config = line->config;
    EXPECT_EQ(config.name, "n1");
    EXPECT_FALSE(config.strict_reconfig_check);
    EXPECT_EQ(config.quota_backend_bytes, 4294967296);
    EXPECT_EQ(config.max_request_bytes, 10000u);
    EXPECT_EQ(config.max_concurrent_streams, 1000u);
    ASSERT_EQ(config.listen_peer_urls.size(), 2u);
    EXPECT_EQ(config.listen_peer_urls[0].ToString(), "http://10.0.0.1:1");
    ASSERT_EQ(config.initial_cluster.size(), 1u);
    EXPECT_EQ(config.initial_cluster[0].peer_urls, config.listen_peer_urls);
  }
  std::remove(path.c_str());
}

TEST(SettingTextTest, ADirectoryThatWasMadeWithQuotesIsFoundAgain) {
  const std::string dir = ::testing::TempDir() + "keel-quoted";
  const std::string quoted = "\"" + dir + "\"";
  EXPECT_EQ(ParseCommandLine({}, {{"ETCD_DATA_DIR", quoted}})->config.data_dir, dir);
  // If a data directory with the quotes in its name already exists, keeld uses it and warns.
  std::filesystem::create_directories(quoted);
  std::ofstream(quoted + "/MEMBER") << "x";
  const auto line = ParseCommandLine({}, {{"ETCD_DATA_DIR", quoted}});
  std::filesystem::remove_all("\"");
  ASSERT_TRUE(line.ok());
  EXPECT_EQ(line->config.data_dir, quoted);
  EXPECT_THAT(line->warnings, ElementsAre(HasSubstr("has quotes in its name")));
}

}  // namespace
}  // namespace keel::keeld
