#include "tools/keelctl/schema_check.h"

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include <yaml-cpp/yaml.h>

#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>
#include <set>
#include <stdexcept>
#include <valijson/adapters/nlohmann_json_adapter.hpp>
#include <valijson/schema.hpp>
#include <valijson/schema_parser.hpp>
#include <valijson/validator.hpp>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace keel::ctl {
namespace {

// The libraries report by exceptions, and so do the functions here; Findings() catches them all.
using Json = nlohmann::json;

constexpr int kNestingMax = 200;
constexpr int kYamlNodesMax = 2'000'000;  // With aliases expanded.
constexpr size_t kFindingsMax = 20;
constexpr unsigned kCheckSecondsMax = 20;

Json ParseJson(const std::string& text) {
  std::vector<std::set<std::string>> names;  // Of the open objects.
  return Json::parse(text, [&](int depth, Json::parse_event_t event, Json& parsed) {
    if (depth > kNestingMax) throw std::runtime_error(absl::StrCat("nested deeper than ", kNestingMax, " levels"));
    if (event == Json::parse_event_t::object_start) names.emplace_back();
    if (event == Json::parse_event_t::object_end) names.pop_back();
    if (event == Json::parse_event_t::key && !names.back().insert(parsed.get<std::string>()).second) {
      throw std::runtime_error(absl::StrCat("the key ", parsed.dump(), " appears twice in one object"));
    }
    return true;
  });
}

// By YAML 1.2's core schema; yaml-cpp leaves the types of scalars to its caller.
Json ScalarToJson(const YAML::Node& node) {
  const std::string& text = node.Scalar();
  if (node.Tag() == "!" || node.Tag() == "tag:yaml.org,2002:str") return text;
  if (text == "true" || text == "True" || text == "TRUE") return true;
  if (text == "false" || text == "False" || text == "FALSE") return false;
  if (text.size() > 2 && text[0] == '0' && (text[1] == 'x' || text[1] == 'o') && absl::ascii_isxdigit(text[2])) {
    char* end = nullptr;
    const uint64_t number = std::strtoull(text.c_str() + 2, &end, text[1] == 'x' ? 16 : 8);
    return *end == '\0' ? Json(number) : Json(text);
  }
  if (text.find_first_not_of("+-.0123456789eE") != std::string::npos) return text;
  if (int64_t integer = 0; absl::SimpleAtoi(text, &integer)) return integer;
  if (double real = 0; absl::SimpleAtod(text, &real)) return real;
  return text;
}

Json YamlToJson(const YAML::Node& node, int depth, int* nodes_left) {
  const auto refuse = [](const YAML::Node& at, const std::string& why) {
    return std::runtime_error(absl::StrCat("line ", at.Mark().line + 1, ": ", why));
  };
  if (depth > kNestingMax || --*nodes_left < 0) throw refuse(node, "too deep or too large with its aliases expanded");
  if (node.IsScalar()) return ScalarToJson(node);
  if (node.IsSequence()) {
    Json array = Json::array();
    for (const YAML::Node& item : node) array.push_back(YamlToJson(item, depth + 1, nodes_left));
    return array;
  }
  if (!node.IsMap()) return nullptr;
  Json object = Json::object();
  Json merged = Json::array();
  for (const auto& entry : node) {
    if (entry.first.IsMap() || entry.first.IsSequence()) throw refuse(entry.first, "a key must be a scalar");
    const std::string key = entry.first.IsNull() ? "null" : entry.first.Scalar();
    Json value = YamlToJson(entry.second, depth + 1, nodes_left);
    if (key == "<<" && entry.first.Tag() != "!") {
      if (!value.is_array()) value = Json::array({value});
      merged.insert(merged.end(), value.begin(), value.end());
    } else if (!object.emplace(key, std::move(value)).second) {
      throw refuse(entry.first, absl::StrCat("the key \"", key, "\" appears twice in one mapping"));
    }
  }
  for (const Json& defaults : merged) {
    if (!defaults.is_object()) throw refuse(node, "<< must merge a mapping");
    object.insert(defaults.begin(), defaults.end());  // Keeps the keys that exist.
  }
  return object;
}

std::vector<Json> ParseDocuments(const std::string& text, DocumentSyntax syntax) {
  std::vector<Json> documents;
  if (syntax == DocumentSyntax::kJson) {
    documents.push_back(ParseJson(text));
    return documents;
  }
  int nodes_left = kYamlNodesMax;
  for (const YAML::Node& node : YAML::LoadAll(text)) documents.push_back(YamlToJson(node, 0, &nodes_left));
  while (documents.size() > 1 && documents.back().is_null()) documents.pop_back();  // After a final "---".
  if (documents.empty()) documents.emplace_back();
  return documents;
}

// The validator would ignore the keywords of later drafts, and so accept what the schema's author meant to forbid.
void RefuseUnsupported(const Json& schema) {
  static const std::set<std::string> later = {"$dynamicRef",      "$recursiveRef",    "dependentRequired",
                                              "dependentSchemas", "maxContains",      "minContains",
                                              "prefixItems",      "unevaluatedItems", "unevaluatedProperties"};
  static const std::set<std::string> named = {"$defs", "definitions", "dependencies", "patternProperties",
                                              "properties"};
  static const std::set<std::string> data = {"const", "default", "enum", "examples"};
  if (!schema.is_structured()) return;
  for (const auto& [key, value] : schema.items()) {
    if (later.contains(key)) throw std::runtime_error(absl::StrCat("\"", key, "\" is not supported; use draft 7"));
    if (key == "$ref" && value.is_string() && !value.get<std::string>().starts_with("#")) {
      throw std::runtime_error(
          absl::StrCat("the reference ", value.dump(), " is not fetched; copy it into \"definitions\""));
    }
    if (named.contains(key)) {
      for (const Json& each : value) RefuseUnsupported(each);
    } else if (!data.contains(key)) {
      RefuseUnsupported(value);
    }
  }
}

void ParseSchema(const std::string& text, valijson::Schema* schema) {
  const Json json = ParseJson(text);
  RefuseUnsupported(json);
  const bool is_draft4 = json.contains("$schema") && json["$schema"].dump().find("draft-04") != std::string::npos;
  valijson::SchemaParser(is_draft4 ? valijson::SchemaParser::kDraft4 : valijson::SchemaParser::kDraft7)
      .populateSchema(valijson::adapters::NlohmannJsonAdapter(json), *schema);
}

// Empty: the document is valid.
std::string Findings(const NamedText& document, DocumentSyntax syntax, const NamedText* schema_file) {
  std::string blamed = document.name;
  try {
    const std::vector<Json> documents = ParseDocuments(document.text, syntax);
    if (schema_file == nullptr) return "";
    blamed = schema_file->name;
    valijson::Schema schema;
    ParseSchema(schema_file->text, &schema);
    std::vector<std::string> findings;
    for (const Json& json : documents) {
      valijson::ValidationResults results;
      if (valijson::Validator().validate(schema, valijson::adapters::NlohmannJsonAdapter(json), &results)) continue;
      if (findings.empty()) findings.push_back(absl::StrCat(document.name, " does not match ", schema_file->name, ":"));
      for (const valijson::ValidationResults::Error& error : results) {
        // Each level above a finding repeats it in these words.
        if (error.description.starts_with("Failed to validate against schema associated with")) continue;
        if (findings.size() > kFindingsMax) break;
        findings.push_back(absl::StrCat("  ", absl::StrJoin(error.context, ""), ": ", error.description));
      }
    }
    return absl::StrJoin(findings, "\n");
  } catch (const std::exception& error) {
    std::string what = error.what();
    if (what.starts_with("[json.exception")) what.erase(0, what.find(']') + 2);
    return absl::StrCat(blamed, ": ", what);
  }
}

}  // namespace

// A schema that refers to itself, or a pattern on a long string, overflows the validator's stack or runs for ever. A
// child process turns both into a message.
absl::Status CheckDocument(const NamedText& document, DocumentSyntax syntax, const NamedText* schema) {
  int ends[2];
  if (pipe(ends) != 0) return absl::ResourceExhaustedError(absl::StrCat("pipe: ", strerror(errno)));
  const pid_t pid = fork();
  if (pid == 0) {
    const rlimit no_core = {.rlim_cur = 0, .rlim_max = 0};
    setrlimit(RLIMIT_CORE, &no_core);
    alarm(kCheckSecondsMax);
    const std::string findings = Findings(document, syntax, schema);
    _exit(write(ends[1], findings.data(), findings.size()) == static_cast<ssize_t>(findings.size()) ? 0 : 1);
  }
  const int fork_error = errno;
  close(ends[1]);
  std::string findings;
  char buffer[4096];
  for (ssize_t size = 0; (size = read(ends[0], buffer, sizeof buffer)) > 0;)
    findings.append(buffer, static_cast<size_t>(size));
  close(ends[0]);
  if (pid < 0) return absl::ResourceExhaustedError(absl::StrCat("fork: ", strerror(fork_error)));
  int status = 0;
  if (waitpid(pid, &status, 0) != pid || status != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat(document.name,
                     " could not be checked within the limits of stack and time; look for a \"$ref\" that leads back "
                     "to itself, or a \"pattern\" that is applied to a very long string"));
  }
  return findings.empty() ? absl::OkStatus() : absl::InvalidArgumentError(findings);
}

}  // namespace keel::ctl
