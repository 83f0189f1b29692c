#include "document/check.h"

#include <charconv>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "document/validator.h"
#include "document/yaml.h"

namespace keel::document {
namespace {

bool IsYamlName(const std::string& name) {
  return absl::EndsWithIgnoreCase(name, ".yaml") || absl::EndsWithIgnoreCase(name, ".yml");
}

// Parses the file as YAML or JSON, and returns at least one document.
absl::StatusOr<std::vector<Json>> ReadDocuments(const NamedText& file) {
  std::vector<Json> documents;
  if (IsYamlName(file.name)) {
    KEEL_ASSIGN_OR_RETURN(documents, ReadYaml(file.text));
  } else {
    KEEL_ASSIGN_OR_RETURN(documents.emplace_back(), ReadJson(file.text));
  }
  while (documents.size() > 1 && documents.back().is_null()) documents.pop_back();  // Ignores a trailing "---".
  if (documents.empty()) documents.emplace_back();
  return documents;
}

absl::StatusOr<Schema> ReadSchema(const NamedText& file) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<Json> documents, ReadDocuments(file));
  if (documents.size() > 1) return absl::InvalidArgumentError("a schema must be a single document");
  return CompileSchema(documents.front());
}

// Returns the line that a parser's error names, or 0.
int LineOfError(absl::string_view error) {
  absl::ConsumePrefix(&error, "parse error at ");
  int line = 0;
  if (absl::ConsumePrefix(&error, "line ")) std::from_chars(error.data(), error.data() + error.size(), line);
  return line;
}

// Follows a path such as "[key][0]: problem" as far as it exists, and returns the line at which it ends.
int LineOfPath(const YamlNode& node, absl::string_view path, int line) {
  for (const auto& [key, value] : node.entries) {
    if (absl::ConsumePrefix(&path, absl::StrCat("[", key->text, "]"))) return LineOfPath(*value, path, key->line);
  }
  size_t index = 0;
  const size_t end = path.find(']');
  if (!absl::StartsWith(path, "[") || !absl::SimpleAtoi(path.substr(1, end - 1), &index) || index >= node.items.size())
    return line;
  return LineOfPath(*node.items[index], path.substr(end + 1), node.items[index]->line);
}

// Finds the lines of a document's violations. JSON is read as YAML here, because only that parser keeps lines.
void Locate(const NamedText& file, size_t document, const std::vector<std::string>& violations,
            std::vector<Finding>* findings) {
  const absl::StatusOr<std::vector<YamlNode::Ptr>> roots = ParseYaml(file.text);
  const YamlNode* const root = roots.ok() && document < roots->size() ? (*roots)[document].get() : nullptr;
  for (const std::string& violation : violations) {
    const absl::string_view path = absl::StripPrefix(violation, "<root>");
    findings->push_back({.line = root == nullptr ? 0 : LineOfPath(*root, path, root->line),
                         .message = std::string(absl::StripPrefix(path, ": "))});
  }
}

}  // namespace

bool IsDocumentName(const std::string& name) { return IsYamlName(name) || absl::EndsWithIgnoreCase(name, ".json"); }

absl::Status CheckDocument(const NamedText& file, const NamedText* schema, std::set<std::string>* unchecked,
                           const CheckOptions& options) {
  const absl::Time began = Clock::Real().Now();
  const auto blame = [&](const std::string& subject, const absl::Status& status, int line = 0) {
    const std::string message = absl::StrCat(subject, ": ", status.message());
    const absl::string_view problem = absl::StripPrefix(status.message(), absl::StrCat("line ", line, ": "));
    if (options.findings != nullptr) options.findings->push_back({line, line == 0 ? message : std::string(problem)});
    return absl::InvalidArgumentError(message);
  };
  const absl::StatusOr<std::vector<Json>> documents = ReadDocuments(file);
  if (!documents.ok()) return blame(file.name, documents.status(), LineOfError(documents.status().message()));
  if (schema == nullptr) return absl::OkStatus();
  const absl::StatusOr<Schema> compiled = ReadSchema(*schema);
  if (!compiled.ok()) return blame(schema->name, compiled.status());
  for (const std::string& sentence : compiled->unchecked) unchecked->insert(absl::StrCat(schema->name, ": ", sentence));
  for (size_t i = 0; i < documents->size(); ++i) {
    const absl::StatusOr<std::vector<std::string>> findings =
        Validate(*compiled, (*documents)[i], options.time_max, began);
    if (!findings.ok())
      return blame(absl::StrCat(file.name, " could not be checked against ", schema->name), findings.status());
    if (findings->empty()) continue;
    if (options.findings != nullptr) Locate(file, i, *findings, options.findings);
    return absl::InvalidArgumentError(absl::StrCat(file.name, " does not match ", schema->name,
                                                   documents->size() > 1 ? absl::StrCat(" in document ", i + 1) : "",
                                                   ":\n  ", absl::StrJoin(*findings, "\n  ")));
  }
  return absl::OkStatus();
}

}  // namespace keel::document
