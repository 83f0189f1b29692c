#include "document/check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace keel::document {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(SchemaCheckTest, JudgesDocumentsAndSchemas) {
  constexpr auto kJson = "doc.json";
  constexpr auto kYaml = "doc.yaml";
  const char* port =
      R"({"required":["port"],"properties":{"port":{"$ref":"#/$defs/port"}},"$defs":{"port":{"type":"integer","maximum":65535}}})";
  const struct {
    const char* name;
    const char* document;
    const char* schema;
    const char* finding;  // Null if the document is valid.
  } cases[] = {
      {kJson, "{\"port\": 80}\r\n", port, nullptr},
      {kJson, R"({"port": 70000})", port, "[port]"},
      {kJson, "{}", port, "'port'"},
      {kJson, "{\n\"port\": 80,}", port, "doc.json: parse error at line 2"},
      {kJson, R"({"port": 1, "port": 2})", port, "twice"},
      {kYaml, "# comment\r\nport: 0x50\r\n---\r\n", port, nullptr},
      {kYaml, "port: '80'", port, "[port]"},
      {kYaml, "port: 1.2.3", port, "[port]"},
      {kYaml, "base: &b {port: 80}\n<<: *b", port, nullptr},
      {kYaml, "port: 80\n---\nport: yes", port, "[port]"},
      {kYaml, "port: 1\nport: 2", port, "line 2"},
      {kYaml, "port: [", port, "doc.yaml: "},
      {kYaml, "&a [*a]", "{}", "too deep"},
      {kYaml, "", R"({"type":"object"})", "does not match"},
      {kJson, "{}", "{", "schema: parse error"},
      {kJson, "{}", R"({"type":"intger"})", "schema: "},
      {kJson, "{}", R"({"$ref":"other.json"})", "is not fetched"},
      {kJson, "{}", R"({"$schema":"http://json-schema.org/draft-07/schema#","unevaluatedProperties":false})",
       "not supported"},
      {kJson, "{}", R"({"properties":{"prefixItems":{}}})", nullptr},
      {kJson, "{}", R"({"allOf":[{"$ref":"#/definitions/a"}],"definitions":{"a":{"$ref":"#/definitions/a"}}})", "$ref"},
      {kJson, "1", R"({"$schema":"http://json-schema.org/draft-04/schema#","minimum":1,"exclusiveMinimum":true})",
       "does not match"},
  };
  for (const auto& c : cases) {
    SCOPED_TRACE(absl::StrCat(c.document, " against ", c.schema));
    std::set<std::string> unchecked;
    const NamedText schema{.name = "schema", .text = c.schema};
    const absl::Status status = CheckDocument({.name = c.name, .text = c.document}, &schema, &unchecked);
    EXPECT_EQ(status.ok(), c.finding == nullptr) << status;
    EXPECT_THAT(std::string(status.message()), HasSubstr(c.finding == nullptr ? "" : c.finding));
  }
}

// Returns the findings, which are empty for a valid text.
std::string FindingsOf(const std::string& yaml, const std::string& schema_text = "{}") {
  const NamedText schema{.name = "schema.yaml", .text = schema_text};
  std::set<std::string> unchecked;
  return std::string(CheckDocument({.name = "doc.yaml", .text = yaml}, &schema, &unchecked).message());
}

TEST(SchemaCheckTest, NamesTheLineOfMalformedYaml) {
  for (const char* text : {"a: \"x\nb: 4\n", "a: 'x\nb: 4\n", "a: x\nb:4\n", "a: x\nb:4", "a: x\nb 4\n",
                           "  a: x\nb: 4\n", "- x\nb: 4\n", "{\"a\": 4},\n", "a: *b\n", "a: !!int x\n",
                           "a: 1\n\xff\nb: 2", "a: \x01\n", "a:\n\tb: 1\n", "a: [1, 2\nb: 3\n"}) {
    EXPECT_THAT(FindingsOf(text), HasSubstr("doc.yaml: line ")) << text;
  }
  EXPECT_THAT(FindingsOf("a: 1\nb: 2\nc: [}\n"), HasSubstr("line 3"));
  EXPECT_EQ(FindingsOf("a: [\n  1,\n]\nb: {\n\t\"c\": 1\n}\n"), "");
}

TEST(SchemaCheckTest, TellsEverydayFilesFromBrokenOnes) {
  const struct {
    std::string name, good, broken;
  } cases[] = {
      {"a.yaml", "a:\n  b: \"one\n  two\"\nc: [cat, -]\nd: \"db\"# primary", "a: \"one\nb: \"two\"\n"},
      {"a.yaml", "a: !!bool yes\nb: !!int 1_000", "a: !!int 1.5"},
      {"a.yaml", "{{- if .A }}\na: {{ .A }}\n{{- else }}\na: 1\n{{- end }}", "a: \"{{ .A }}\"\n b: 1"},
      {"a.json", "{\"a\": \"//\", /* b */ \"c\": [1,], // d\n}", "{\"a\": 1} /* b"},
      {"a.json", R"({"a": {{ a }}, "b": ${B}})", R"({"a": {{"b": 1}}})"},
      {"a.toml", "[a]\n\"é\" = 'ü' # ß\n\"è\" = 1", "a = é"},
      {"a.toml", "a = {{ port }}", "[\n"},
      {"a.toml", absl::StrJoin(std::vector<std::string>(100000, "a"), ".") + " = 1", "a = 1\na = 2"},
      {"a.xml", "<?xml version='1.0' encoding='GBK'?><a/>", "<a>b & c</a>"},
      {"a.properties", "# C:\\users\na=C:\\\\users\\u00\\\n  e9", "a=C:\\users"},
      {"a.conf", "Heading\n=======\n", "<<<<<<< HEAD\r\na\r\n=======\r\nb\r\n>>>>>>> main\r\n"},
  };
  for (const auto& c : cases) {
    std::set<std::string> unchecked;
    EXPECT_EQ(CheckDocument({c.name, c.good}, nullptr, &unchecked), absl::OkStatus());
    EXPECT_THAT(CheckDocument({c.name, c.broken}, nullptr, &unchecked).ToString(), HasSubstr("line ")) << c.broken;
  }
}

TEST(SchemaCheckTest, JudgesPlaceholdersByTheirDefaultsAndProfilesWithTheirBase) {
  const std::string schema =
      "{required: [port], additionalProperties: false, properties: {port: {type: integer, minimum: 1}, name: true}}";
  const std::string profile = "port: 1\n---\nspring:\n  config.activate: {on-profile: prod}\n";
  for (const std::string& text : std::vector<std::string>{"port: ${PORT:8080}", "port: ${A:${B:-80}}", "port: ${PORT}",
                                                          "port: {{ port }}", profile + "name: a"})
    EXPECT_EQ(FindingsOf(text, schema), "") << text;
  for (const std::string& text :
       std::vector<std::string>{"port: ${PORT:0}", "port: ${PORT:http}", "port: ${PORT", "port: 1\nprot: ${A}",
                                "port: 0\nname: {{ a }}", profile + "port: 0", "port: 1\n---\nname: a"})
    EXPECT_THAT(FindingsOf(text, schema), HasSubstr("does not match")) << text;
}

TEST(SchemaCheckTest, BoundsItsWork) {
  std::string text = "a0: &a0 " + std::string(10000, 'x') + "\n";
  for (int i = 1; i < 9; ++i) {
    absl::StrAppend(&text, "a", i, ": &a", i, " [", absl::StrJoin(std::vector(10, absl::StrCat("*a", i - 1)), ","),
                    "]\n");
  }
  EXPECT_THAT(FindingsOf(text), HasSubstr("aliases expand"));
  EXPECT_THAT(FindingsOf(std::string(5000, '[') + std::string(5000, ']')), HasSubstr("nested deeper"));
  EXPECT_THAT(FindingsOf(std::string(60, 'a') + "b", "not: {pattern: '^(a|aa)+$'}"), HasSubstr("could not be checked"));
  EXPECT_EQ(FindingsOf(std::string(1000000, 'A'), "pattern: '^[A-Z]+$'"), "");
}

TEST(SchemaCheckTest, GivesTheVerdictsOfTheStandard) {
  const std::string draft2019 = "$schema: https://json-schema.org/draft/2019-09/schema\n";
  const struct {
    std::string schema, valid, invalid;
  } cases[] = {
      {"multipleOf: 5", "1e3", "10.5"},
      {"multipleOf: 0.01", "19.99", "19.995"},
      {"type: integer", "4.0", ".inf"},
      {"type: number", "-.inf", "inf"},
      {"minimum: 0", "18446744073709551615", ".nan"},
      {"maximum: 9007199254740992", "9007199254740992", "9007199254740993"},
      {"{type: [string, 'null'], format: date}", "null", "2023-02-29"},
      {"pattern: '^.{1,4}$'", "Köln", "\"Bonn\\n\""},
      {R"(pattern: '^[\u4e00-\u9fa5]+$')", "北京", "Bonn"},
      {R"(pattern: '^[\w-.]+(?<!-)$')", "a-b.c", "a-"},
      {R"(pattern: '^[[:alpha:].]+\ud83d\udc32$')", "a.🐲", "a1🐲"},
      {"{prefixItems: [{const: 1}], items: false}", "[1.0]", "[1, 2]"},
      {draft2019 + "$ref: '#/$defs/a'\nmaximum: 16\n$defs: {a: {type: integer}}", "16", "500"},
      {draft2019 + "items: [true]\ncontains: true\nunevaluatedItems: false", "[1]", "[1, 2]"},
      {draft2019 + "$recursiveAnchor: true\n$ref: tree\nmaxItems: 1\n"
                   "$defs: {a: {$id: tree, $recursiveAnchor: true, items: {$recursiveRef: '#'}}}",
       "[[1]]", "[[1, 2]]"},
  };
  for (const auto& c : cases) {
    EXPECT_EQ(FindingsOf(c.valid, c.schema), "") << c.schema;
    EXPECT_THAT(FindingsOf(c.invalid, c.schema), HasSubstr("does not match schema.yaml")) << c.schema;
  }
}

TEST(SchemaCheckTest, SaysWhatItDidNotCheck) {
  const NamedText schema{.name = "s.yml",
                         .text = "{requird: [a], format: iri, x-note: 1, items: {$ref: '#', maximum: 1}}"};
  std::set<std::string> unchecked;
  EXPECT_EQ(CheckDocument({.name = "a.json", .text = "[2]"}, &schema, &unchecked), absl::OkStatus());
  EXPECT_THAT(unchecked, ElementsAre(HasSubstr("maximum"), HasSubstr("requird"), HasSubstr("iri")));
}

}  // namespace
}  // namespace keel::document
