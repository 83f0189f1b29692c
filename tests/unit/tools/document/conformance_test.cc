// Runs the public test suites of YAML and JSON Schema. docs/config-releases.md states the results.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "document/validator.h"
#include "document/yaml.h"
#include "tests/support/paths.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/child_process.h"

namespace keel::document {
namespace {

class ConformanceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* const name : {"yaml.tar.zst", "json-schema.tar.zst"}) {
      const std::string archive = SourcePath("../shared/conformance/") + name;
      if (!std::filesystem::exists(archive)) GTEST_SKIP() << "the test data " << archive << " is absent";
      ASSERT_EQ(tools::RunCommand({.argv = {"tar", "-xf", archive, "-C", dir_.path()}}).value().exit_code, 0);
    }
  }

  // Returns the contents of a folder's files, keyed by file name without the extension.
  std::map<std::string, std::string> Files(const std::string& folder) const {
    std::map<std::string, std::string> files;
    for (const auto& entry : std::filesystem::directory_iterator(dir_ / folder)) {
      if (entry.is_regular_file()) std::getline(std::ifstream(entry.path()), files[entry.path().stem()], '\0');
    }
    return files;
  }

  struct Tally {
    int right = 0;
    int refused = 0;                   // The cases whose schema has an external $ref, which is not fetched.
    int unchecked = 0;                 // An invalid value passed, and the schema was reported as partly unchecked.
    std::map<std::string, int> wrong;  // The number of wrong results in each file.
  };

  Tally RunSchemaSuite(const std::string& folder) const {
    Tally tally;
    for (const auto& [name, text] : Files("tests/" + folder)) {
      for (const Json& group : Json::parse(text)) {
        const absl::StatusOr<Schema> schema = CompileSchema(group["schema"]);
        if (!schema.ok()) {
          EXPECT_THAT(schema.status().ToString(), ::testing::HasSubstr("is not fetched")) << group["description"];
          tally.refused += static_cast<int>(group["tests"].size());
          continue;
        }
        for (const Json& test : group["tests"]) {
          const bool is_valid = Validate(*schema, test["data"]).value().empty();
          if (test["valid"] == is_valid) {
            ++tally.right;
          } else if (is_valid && !schema->unchecked.empty()) {
            ++tally.unchecked;
          } else {
            ++tally.wrong[name];
            std::cout << "differs: " << name << ": " << test["description"] << "\n";
          }
        }
      }
    }
    std::cout << folder << ": " << tally.right << " right, " << tally.refused << " refused, " << tally.unchecked
              << " unchecked\n";
    return tally;
  }

  TempDir dir_;
};

// Replaces the visible marks that the YAML suite uses for white space by the real characters.
std::string WithoutMarks(const std::string& text) {
  return absl::StrReplaceAll(
      text, {{"␣", " "}, {"—", ""}, {"»", "\t"}, {"←", "\r"}, {"⇔", "\xef\xbb\xbf"}, {"↵", ""}, {"∎\n", ""}});
}

bool PassesYamlCase(const Json& test) {
  const std::string input = WithoutMarks(test["yaml"]);
  if (std::string warning; test.contains("fail")) return !ParseYaml(input, &warning).ok() || !warning.empty();
  if (!test.contains("json") || test["json"].is_null()) return ParseYaml(input).ok();
  std::vector<Json> expected;
  for (std::istringstream stream(WithoutMarks(test["json"])); !(stream >> std::ws).eof();)
    stream >> expected.emplace_back();
  const absl::StatusOr<std::vector<Json>> read = ReadYaml(input);
  return read.ok() && *read == expected;
}

TEST_F(ConformanceTest, Yaml) {
  int cases = 0;
  std::set<std::string> wrong;
  for (const auto& [name, text] : Files("src")) {
    const Json tests = ReadYaml(text).value().front();
    if (tests[0].contains("skip")) continue;  // The suite has withdrawn the file.
    for (size_t i = 0; i < tests.size(); ++i, ++cases) {
      if (PassesYamlCase(tests[i])) continue;
      wrong.insert(absl::StrCat(name, "/", i));
      std::cout << "differs: " << name << "/" << i << (tests[i].contains("fail") ? " is malformed: " : ": ")
                << tests[i]["yaml"] << "\n";
    }
  }
  EXPECT_EQ(cases, 402);
  // Keel accepts these three invalid documents on purpose. Their only fault is too little indentation inside brackets.
  EXPECT_THAT(wrong, ::testing::ElementsAre("9C9N/0", "VJP3/0", "Y79Y/3"));
}

TEST_F(ConformanceTest, RequiredCasesOfJsonSchema) {
  for (const auto& [folder, right] : {std::pair("draft7", 900), std::pair("draft2020-12", 1246)}) {
    const Tally tally = RunSchemaSuite(folder);
    EXPECT_EQ(tally.right, right);
    EXPECT_EQ(tally.unchecked, 0);
    EXPECT_THAT(tally.wrong, ::testing::IsEmpty());
  }
}

TEST_F(ConformanceTest, OptionalCasesOfJsonSchema) {
  EXPECT_THAT(RunSchemaSuite("draft7/optional").wrong, ::testing::IsEmpty());
  EXPECT_THAT(RunSchemaSuite("draft2020-12/optional").wrong, ::testing::IsEmpty());
  // These cases fail because Keel decodes neither the Punycode in a host name nor the IPv6 address in a URI.
  EXPECT_THAT(RunSchemaSuite("draft7/optional/format").wrong,
              ::testing::ElementsAre(::testing::Pair("hostname", 23), ::testing::Pair("uri", 1)));
}

}  // namespace
}  // namespace keel::document
