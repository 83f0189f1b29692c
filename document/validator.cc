#include "document/validator.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "document/dialects.h"
#include "document/formats.h"

namespace keel::document {
namespace {

constexpr size_t kFindingsMax = 20;
constexpr size_t kEvaluationDepthMax = 1200;

// The state that all evaluations of one validation share.
struct Validation {
  // Returns false once the validation has failed or its time is up.
  bool MayContinue() {
    if (failure.ok() && Clock::Real().Now() - began > time_max) {
      failure = absl::InvalidArgumentError(
          absl::StrCat("the check takes longer than ", absl::FormatDuration(time_max), "; simplify the schema"));
    }
    return failure.ok();
  }

  const Schema& schema;
  absl::Duration time_max;
  absl::Time began;
  bool resolves_placeholders;
  std::vector<const SchemaResource*> dynamic_scope = {};  // The resource of each evaluation in progress.
  absl::Status failure = absl::OkStatus();
};

struct Verdict {
  bool is_valid() const { return findings.empty(); }

  std::vector<std::string> findings;  // The violations, with paths relative to the value.
  std::set<const Json*> evaluated;    // The items or properties that some keyword has evaluated.
};

Verdict Evaluate(Validation* validation, const Json& schema, const Json& value);

// Applies the keywords of one subschema to one value.
class Evaluation {
 public:
  Evaluation(Validation* validation, const Subschema& rules, const Json& value)
      : validation_(*validation), rules_(rules), value_(value) {}

  Verdict Run() {
    for (const Subschema::Reference& reference : rules_.references) Adopt(Try(TargetOf(reference)));
    CheckTypeAndValue();
    CheckCombinations();
    if (value_.is_number()) CheckNumber();
    if (value_.is_string()) CheckString();
    if (value_.is_array()) CheckArray();
    if (value_.is_object()) CheckObject();
    if (value_.is_structured()) CheckUnevaluated();
    return std::move(verdict_);
  }

 private:
  void Report(std::string finding) {
    if (verdict_.findings.size() < kFindingsMax) verdict_.findings.push_back(std::move(finding));
  }
  void Fail(const std::string& problem) { Report(": " + problem); }
  void FailValue(const char* relation, const Json& rule) {
    const std::string subject = value_.is_structured() ? absl::StrCat("the ", value_.type_name()) : Excerpt(value_);
    Fail(absl::StrCat(subject, " ", relation, " ", Excerpt(rule)));
  }

  Verdict Try(const Json& schema) { return Evaluate(&validation_, schema, value_); }

  void Adopt(Verdict verdict) {
    for (std::string& finding : verdict.findings) Report(std::move(finding));
    verdict_.evaluated.merge(verdict.evaluated);
  }

  Verdict JudgeChild(const Json& schema, const Json& child) {
    Verdict literal = Evaluate(&validation_, schema, child);
    if (literal.is_valid() || !validation_.resolves_placeholders || schema == false) return literal;
    const std::optional<std::vector<Json>> readings = ReadingsOfPlaceholder(child);
    if (!readings.has_value()) return literal;
    const auto is_valid = [&](const Json& reading) { return Evaluate(&validation_, schema, reading).is_valid(); };
    if (readings->empty() || std::ranges::any_of(*readings, is_valid)) return {};
    return Evaluate(&validation_, schema, readings->front());
  }

  void CheckChild(const Json& schema, const std::string& key, const Json& child) {
    for (const std::string& finding : JudgeChild(schema, child).findings) Report(absl::StrCat("[", key, "]", finding));
    verdict_.evaluated.insert(&child);
  }

  // Returns the keyword's list or object. An absent keyword has no elements.
  const Json& Elements(const char* keyword) const {
    static const Json none;
    const Json* const value = rules_.Find(keyword);
    return value == nullptr ? none : *value;
  }

  bool Search(const std::string& pattern, const std::string& text) {
    if (!validation_.MayContinue()) return false;
    const absl::StatusOr<bool> found = validation_.schema.patterns.at(pattern).Search(text);
    validation_.failure.Update(found.status());
    return found.value_or(false);
  }

  const Json& TargetOf(const Subschema::Reference& reference) const {
    if (!reference.is_dynamic) return *reference.target;
    for (const SchemaResource* const resource : validation_.dynamic_scope) {
      const auto found = resource->dynamic_anchors.find(reference.anchor);
      if (found != resource->dynamic_anchors.end()) return *found->second;
    }
    return *reference.target;
  }

  bool HasType(const Json& type) const {
    if (type != "integer") return type == value_.type_name();
    if (!value_.is_number_float() || rules_.resource->draft == Draft::k4) return value_.is_number_integer();
    return std::fmod(value_.get<double>(), 1) == 0;
  }

  void CheckTypeAndValue() {
    // "type" is a list or a single name. The JSON library iterates over a single name like a list of one.
    const Json* const types = rules_.Find("type");
    if (types != nullptr &&
        std::none_of(types->begin(), types->end(), [this](const Json& type) { return HasType(type); })) {
      FailValue("is not of the type", *types);
    }
    const Json* const constant = rules_.Find("const");
    const Json* const choices = rules_.Find("enum");
    if (constant == nullptr && choices == nullptr) return;
    const auto is_equal = [text = CanonicalText(value_)](const Json& other) { return CanonicalText(other) == text; };
    if (constant != nullptr && !is_equal(*constant)) FailValue("is not", *constant);
    if (choices != nullptr && std::none_of(choices->begin(), choices->end(), is_equal))
      FailValue("is not one of", *choices);
  }

  void CheckCombinations() {
    for (const Json& each : Elements("allOf")) Adopt(Try(each));
    CheckAlternatives("anyOf");
    if (const int matches = CheckAlternatives("oneOf"); matches > 1) {
      Fail(absl::StrCat(matches, " alternatives of \"oneOf\" match, and only one may"));
    }
    const Json* const forbidden = rules_.Find("not");
    if (forbidden != nullptr && Try(*forbidden).is_valid()) FailValue("must not match", *forbidden);
    if (const Json* const condition = rules_.Find("if")) {
      Verdict verdict = Try(*condition);
      if (const Json* const branch = rules_.Find(verdict.is_valid() ? "then" : "else")) Adopt(Try(*branch));
      if (verdict.is_valid()) Adopt(std::move(verdict));
    }
  }

  // Requires one of the alternatives to match, and returns how many do.
  int CheckAlternatives(const char* keyword) {
    int matches = 0;
    Verdict reasons;
    for (const Json& each : Elements(keyword)) {
      Verdict verdict = Try(each);
      if (verdict.is_valid()) {
        ++matches;
        Adopt(std::move(verdict));
      } else {
        reasons.findings.push_back(verdict.findings.front());
      }
    }
    if (matches > 0 || rules_.Find(keyword) == nullptr) return matches;
    Fail(absl::StrCat("no alternative of \"", keyword, "\" matches"));
    Adopt(std::move(reasons));
    return 0;
  }

  // `sign` is 1 for the lower bound and -1 for the upper one. Not-a-number is outside every bound.
  void CheckBound(const Json* inclusive, const Json* exclusive, int sign) {
    if (exclusive != nullptr && exclusive->is_boolean()) {  // In draft 4, a boolean makes the bound exclusive.
      exclusive = exclusive->get<bool>() ? std::exchange(inclusive, nullptr) : nullptr;
    }
    const long double number = sign * NumberOf(value_);
    if (inclusive != nullptr && !(number >= sign * NumberOf(*inclusive)))
      FailValue(sign > 0 ? "must be at least" : "must be at most", *inclusive);
    if (exclusive != nullptr && !(number > sign * NumberOf(*exclusive)))
      FailValue(sign > 0 ? "must be above" : "must be below", *exclusive);
  }

  void CheckNumber() {
    CheckBound(rules_.Find("minimum"), rules_.Find("exclusiveMinimum"), 1);
    CheckBound(rules_.Find("maximum"), rules_.Find("exclusiveMaximum"), -1);
    const Json* const divisor = rules_.Find("multipleOf");
    if (divisor != nullptr && !IsMultiple(value_, *divisor)) FailValue("is not a multiple of", *divisor);
  }

  // Applies the keywords "min" + `suffix` and "max" + `suffix`.
  void CheckCount(const std::string& suffix, const char* what, size_t count) {
    const Json* const least = rules_.Find("min" + suffix);
    const Json* const most = rules_.Find("max" + suffix);
    if (least != nullptr && count < NumberOf(*least))
      Fail(absl::StrCat("the number of ", what, " is ", count, ", and must be at least ", Excerpt(*least)));
    if (most != nullptr && count > NumberOf(*most))
      Fail(absl::StrCat("the number of ", what, " is ", count, ", and must be at most ", Excerpt(*most)));
  }

  void CheckString() {
    const auto& text = value_.get_ref<const std::string&>();
    CheckCount("Length", "characters",
               static_cast<size_t>(std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; })));
    const Json* const pattern = rules_.Find("pattern");
    if (pattern != nullptr && !Search(*pattern, text)) FailValue("does not match the pattern", *pattern);
    const Json* const format = rules_.Find("format");
    if (format != nullptr && !FindFormat(*format)(text)) FailValue("is not of the format", *format);
  }

  void CheckArray() {
    CheckCount("Items", "items", value_.size());
    const bool is_old_tuple = Elements("items").is_array();
    const Json& leading = Elements(is_old_tuple ? "items" : "prefixItems");
    const Json* const rest = rules_.Find(is_old_tuple ? "additionalItems" : "items");
    const bool must_differ = Elements("uniqueItems") == true;
    std::set<std::string> seen;
    for (size_t i = 0; i < value_.size(); ++i) {
      if (const Json* const schema = i < leading.size() ? &leading[i] : rest)
        CheckChild(*schema, absl::StrCat(i), value_[i]);
      if (must_differ && !seen.insert(CanonicalText(value_[i])).second)
        Fail(absl::StrCat("the item ", Excerpt(value_[i]), " appears twice"));
    }
    if (const Json* const wanted = rules_.Find("contains")) CheckContains(*wanted);
  }

  void CheckContains(const Json& wanted) {
    size_t matches = 0;
    for (const Json& item : value_) {
      if (!Evaluate(&validation_, wanted, item).is_valid()) continue;
      ++matches;
      if (rules_.resource->draft == Draft::k2020) verdict_.evaluated.insert(&item);
    }
    if (matches == 0 && rules_.Find("minContains") == nullptr) FailValue("has no item that matches", wanted);
    CheckCount("Contains", "items that match \"contains\"", matches);
  }

  void CheckObject() {
    CheckCount("Properties", "properties", value_.size());
    CheckPresent(Elements("required"));
    for (const char* const keyword : {"dependencies", "dependentRequired", "dependentSchemas"}) {
      for (const auto& [name, needs] : Elements(keyword).items()) {
        if (value_.contains(name)) needs.is_array() ? CheckPresent(needs) : Adopt(Try(needs));
      }
    }
    for (const auto& [name, child] : value_.items()) CheckProperty(name, child);
  }

  void CheckPresent(const Json& names) {
    for (const Json& each : names) {
      const auto& name = each.get_ref<const std::string&>();
      if (!value_.contains(name)) Fail(absl::StrCat("the required property '", name, "' is missing"));
    }
  }

  void CheckProperty(const std::string& name, const Json& child) {
    if (!validation_.failure.ok()) return;
    if (const Json* const names = rules_.Find("propertyNames")) {
      for (const std::string& finding : Evaluate(&validation_, *names, Json(name)).findings) {
        Report(absl::StrCat("[", name, "]: the name is invalid", finding));
      }
    }
    bool is_declared = Elements("properties").contains(name);
    if (is_declared) CheckChild(Elements("properties")[name], name, child);
    for (const auto& [pattern, schema] : Elements("patternProperties").items()) {
      if (!Search(pattern, name)) continue;
      is_declared = true;
      CheckChild(schema, name, child);
    }
    const Json* const additional = rules_.Find("additionalProperties");
    if (!is_declared && additional != nullptr) CheckChild(*additional, name, child);
  }

  void CheckUnevaluated() {
    const Json* const schema = rules_.Find(value_.is_array() ? "unevaluatedItems" : "unevaluatedProperties");
    if (schema == nullptr) return;
    for (const auto& child : value_.items()) {
      if (!verdict_.evaluated.contains(&child.value())) CheckChild(*schema, child.key(), child.value());
    }
  }

  Validation& validation_;
  const Subschema& rules_;
  const Json& value_;
  Verdict verdict_;
};

Verdict Evaluate(Validation* validation, const Json& schema, const Json& value) {
  if (validation->dynamic_scope.size() >= kEvaluationDepthMax) {
    validation->failure.Update(
        absl::InvalidArgumentError("a \"$ref\" leads back to itself, or the references nest too deeply"));
  }
  Verdict verdict;
  if (schema == false) verdict.findings.emplace_back(": the schema allows no value here");
  if (!validation->MayContinue() || schema.is_boolean()) return verdict;
  const Subschema& rules = validation->schema.subschemas.at(&schema);
  validation->dynamic_scope.push_back(rules.resource);
  verdict = Evaluation(validation, rules, value).Run();
  validation->dynamic_scope.pop_back();
  return verdict;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> Validate(const Schema& schema, const Json& value, absl::Duration time_max,
                                                  absl::Time began, bool resolves_placeholders) {
  Validation validation{
      .schema = schema, .time_max = time_max, .began = began, .resolves_placeholders = resolves_placeholders};
  std::vector<std::string> findings = Evaluate(&validation, *schema.root, value).findings;
  if (!validation.failure.ok()) return validation.failure;
  for (std::string& finding : findings) finding.insert(0, "<root>");
  return findings;
}

}  // namespace keel::document
