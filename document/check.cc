#include "document/check.h"

#include <charconv>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "document/dialects.h"
#include "document/syntax.h"
#include "document/validator.h"
#include "document/yaml.h"

namespace keel::document {
namespace {

bool IsYamlName(const std::string& name) {
  return absl::EndsWithIgnoreCase(name, ".yaml") || absl::EndsWithIgnoreCase(name, ".yml");
}

// Returns null for JSON, YAML and unknown formats.
auto SyntaxCheckOf(const std::string& name) -> absl::Status (*)(const std::string&) {
  if (absl::EndsWithIgnoreCase(name, ".toml")) return CheckToml;
  if (absl::EndsWithIgnoreCase(name, ".xml")) return CheckXml;
  return absl::EndsWithIgnoreCase(name, ".properties") ? CheckProperties : nullptr;
}

// A trailing comma is a slip, unless the name or a comment shows that the file's reader is lenient.
std::string AsStrictJson(const NamedText& file, std::string* warning) {
  const std::string name = absl::AsciiStrToLower(file.name.substr(file.name.rfind('/') + 1));
  const bool is_lenient = name.ends_with(".jsonc") || name.starts_with("appsettings") || name.starts_with("tsconfig");
  std::string text = WithoutJsonComments(file.text);
  if (!is_lenient && text == file.text) return text;
  if (!is_lenient && warning != nullptr) *warning = "it has comments, which only some JSON parsers accept";
  return WithoutTrailingCommas(std::move(text));
}

// Parses the file, and returns at least one document. That is null for a format without schemas.
absl::StatusOr<std::vector<Json>> ReadDocuments(const NamedText& file, std::string* warning = nullptr) {
  std::vector<Json> documents;
  if (const auto check = SyntaxCheckOf(file.name)) {
    KEEL_RETURN_IF_ERROR(check(file.text));
  } else if (IsYamlName(file.name)) {
    KEEL_ASSIGN_OR_RETURN(documents, ReadYaml(file.text, warning));
  } else {
    KEEL_ASSIGN_OR_RETURN(documents.emplace_back(), ReadJson(AsStrictJson(file, warning)));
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
  const absl::StatusOr<std::vector<YamlNode::Ptr>> roots =
      ParseYaml(IsYamlName(file.name) ? file.text : WithoutJsonComments(file.text));
  const YamlNode* const root = roots.ok() && document < roots->size() ? (*roots)[document].get() : nullptr;
  for (const std::string& violation : violations) {
    const absl::string_view path = absl::StripPrefix(violation, "<root>");
    findings->push_back({.line = root == nullptr ? 0 : LineOfPath(*root, path, root->line),
                         .message = std::string(absl::StripPrefix(path, ": "))});
  }
}

void Override(const Json& overlay, Json* base) {
  if (overlay.is_object() && base->is_object()) {
    for (const auto& item : overlay.items()) Override(item.value(), &(*base)[item.key()]);
  } else {
    *base = overlay;
  }
}

// Checks one file.
class FileCheck {
 public:
  FileCheck(const NamedText& file, std::set<std::string>* unchecked, const CheckOptions& options)
      : file_(file), unchecked_(*unchecked), options_(options) {}

  absl::Status Run(const NamedText* schema) {
    if (const absl::Status merged = CheckNoMergeConflict(file_.text); !merged.ok()) return BlameSyntax(merged);
    if (!HasKnownFormat(file_.name)) return LeaveUnchecked("its format is unknown");
    std::string warning;
    absl::StatusOr<std::vector<Json>> documents = ReadDocuments(file_, &warning);
    if (absl::IsUnimplemented(documents.status())) return LeaveUnchecked(documents.status().message());
    if (!documents.ok()) {
      const MaskedTemplate masked = MaskTemplate(file_.text);
      if (masked.text == file_.text) return BlameSyntax(documents.status());
      documents = ReadDocuments({file_.name, masked.text}, &warning);
      // Two conditions may each yield the same key.
      if (masked.has_directives && (documents.ok() || (IsYamlName(file_.name) && ParseYaml(masked.text).ok())))
        return LeaveUnchecked("it is a template, of which only the syntax around the tags was checked");
      if (!documents.ok()) return BlameSyntax(documents.status());
      Remark("it is a template, and valid only once its expressions are filled in");
    }
    if (!warning.empty() && options_.warnings != nullptr)
      options_.warnings->insert(absl::StrCat(file_.name, ": ", warning));
    return schema == nullptr ? absl::OkStatus() : CheckAgainst(*schema, *documents);
  }

 private:
  using Violations = absl::StatusOr<std::vector<std::string>>;

  absl::Status CheckAgainst(const NamedText& schema, const std::vector<Json>& documents) {
    const absl::StatusOr<Schema> compiled = ReadSchema(schema);
    if (!compiled.ok()) return Blame(schema.name, compiled.status());
    for (const std::string& sentence : compiled->unchecked)
      unchecked_.insert(absl::StrCat(schema.name, ": ", sentence));
    if (options_.validated != nullptr) ++*options_.validated;
    Json base = Json::object();  // Spring lays a profile over the documents that are always active.
    if (options_.base != nullptr) {
      for (Json& each : ReadDocuments(*options_.base).value_or(std::vector<Json>())) {
        if (each.is_object() && !TakeSpringActivation(&each)) Override(each, &base);
      }
    }
    for (size_t i = 0; i < documents.size(); ++i) {
      Json overlay = documents[i];
      const bool is_profile = TakeSpringActivation(&overlay);
      Violations violations = ViolationsOf(*compiled, documents[i]);
      if (violations.ok() && !violations->empty() && overlay.is_object() && (is_profile || options_.base != nullptr)) {
        Json merged = base;
        Override(overlay, &merged);
        violations = ViolationsOf(*compiled, merged);
      }
      if (!is_profile && overlay.is_object()) Override(overlay, &base);
      if (!violations.ok())
        return Blame(absl::StrCat(file_.name, " could not be checked against ", schema.name), violations.status());
      if (violations->empty()) continue;
      if (options_.findings != nullptr) Locate(file_, i, *violations, options_.findings);
      return absl::InvalidArgumentError(absl::StrCat(file_.name, " does not match ", schema.name,
                                                     documents.size() > 1 ? absl::StrCat(" in document ", i + 1) : "",
                                                     ":\n  ", absl::StrJoin(*violations, "\n  ")));
    }
    return absl::OkStatus();
  }

  Violations ViolationsOf(const Schema& schema, const Json& document) {
    Violations literal = Validate(schema, document, options_.time_max, began_);
    if (!literal.ok() || literal->empty()) return literal;
    Violations resolved = Validate(schema, document, options_.time_max, began_, /*resolves_placeholders=*/true);
    if (resolved.ok() && resolved->empty()) Remark("the values of its placeholders, apart from their defaults");
    return resolved;
  }

  void Remark(absl::string_view what) { unchecked_.insert(absl::StrCat(file_.name, ": ", what)); }
  absl::Status LeaveUnchecked(absl::string_view why) {
    Remark(why);
    return absl::OkStatus();
  }

  absl::Status BlameSyntax(const absl::Status& status) const {
    return Blame(file_.name, status, LineOfError(status.message()));
  }
  absl::Status Blame(const std::string& subject, const absl::Status& status, int line = 0) const {
    const std::string message = absl::StrCat(subject, ": ", status.message());
    const absl::string_view problem = absl::StripPrefix(status.message(), absl::StrCat("line ", line, ": "));
    if (options_.findings != nullptr) options_.findings->push_back({line, line == 0 ? message : std::string(problem)});
    return absl::InvalidArgumentError(message);
  }

  const NamedText& file_;
  std::set<std::string>& unchecked_;
  const CheckOptions& options_;
  const absl::Time began_ = Clock::Real().Now();
};

}  // namespace

bool IsDocumentName(const std::string& name) { return IsYamlName(name) || absl::EndsWithIgnoreCase(name, ".json"); }

bool HasKnownFormat(const std::string& name) {
  return IsDocumentName(name) || absl::EndsWithIgnoreCase(name, ".jsonc") || SyntaxCheckOf(name) != nullptr;
}

absl::Status CheckDocument(const NamedText& file, const NamedText* schema, std::set<std::string>* unchecked,
                           const CheckOptions& options) {
  return FileCheck(file, unchecked, options).Run(schema);
}

}  // namespace keel::document
