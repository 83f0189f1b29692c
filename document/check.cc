#include "document/check.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "document/validator.h"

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

absl::Status Blame(const std::string& subject, const absl::Status& status) {
  return absl::InvalidArgumentError(absl::StrCat(subject, ": ", status.message()));
}

}  // namespace

bool IsDocumentName(const std::string& name) { return IsYamlName(name) || absl::EndsWithIgnoreCase(name, ".json"); }

absl::Status CheckDocument(const NamedText& file, const NamedText* schema, std::set<std::string>* unchecked) {
  const absl::StatusOr<std::vector<Json>> documents = ReadDocuments(file);
  if (!documents.ok()) return Blame(file.name, documents.status());
  if (schema == nullptr) return absl::OkStatus();
  const absl::StatusOr<Schema> compiled = ReadSchema(*schema);
  if (!compiled.ok()) return Blame(schema->name, compiled.status());
  for (const std::string& sentence : compiled->unchecked) unchecked->insert(absl::StrCat(schema->name, ": ", sentence));
  for (size_t i = 0; i < documents->size(); ++i) {
    const absl::StatusOr<std::vector<std::string>> findings = Validate(*compiled, (*documents)[i]);
    if (!findings.ok())
      return Blame(absl::StrCat(file.name, " could not be checked against ", schema->name), findings.status());
    if (findings->empty()) continue;
    return absl::InvalidArgumentError(absl::StrCat(file.name, " does not match ", schema->name,
                                                   documents->size() > 1 ? absl::StrCat(" in document ", i + 1) : "",
                                                   ":\n  ", absl::StrJoin(*findings, "\n  ")));
  }
  return absl::OkStatus();
}

}  // namespace keel::document
