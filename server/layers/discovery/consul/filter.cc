#include "server/layers/discovery/consul/filter.h"

#include <re2/re2.h>
#include <algorithm>
#include <span>
#include <vector>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"

namespace keel::server::consul {
namespace {

using rest::Json;

// These limits bound the time that a filter takes for each entry.
constexpr size_t kFilterBytesMax = 4096;
constexpr int kFilterDepthMax = 32;
constexpr int kFilterPatternsMax = 8;
constexpr int kPatternInstructionsMax = 1000;
constexpr int64_t kPatternMemoryBytes = 1 << 20;

template <typename... Parts>
absl::Status FilterError(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat("Failed to create boolean expression evaluator: ", parts...));
}

// One comparison. A selector that passes a list holds if it holds for any element, also with a negated operator.
struct Match {
  enum class Operator { kEquals, kIsEmpty, kContains, kMatches };

  bool operator()(const Json& entry) const { return HoldsAt(entry, selector); }

  bool HoldsAt(const Json& node, std::span<const std::string> path) const {
    if (path.empty()) return Holds(node) != is_negated;
    if (node.is_array())
      return std::any_of(node.begin(), node.end(), [&](const Json& each) { return HoldsAt(each, path); });
    if (!node.contains(path.front())) return (op == Operator::kIsEmpty) != is_negated;
    return HoldsAt(node[path.front()], path.subspan(1));
  }

  bool Holds(const Json& field) const {
    const auto* const text = field.get_ptr<const std::string*>();
    if (op == Operator::kEquals) return field == value;
    if (op == Operator::kIsEmpty) return text != nullptr ? text->empty() : field.empty();
    if (op == Operator::kMatches) return text != nullptr && RE2::PartialMatch(*text, *pattern);
    if (field.is_array()) return std::find(field.begin(), field.end(), value) != field.end();
    const auto& part = value.get_ref<const std::string&>();
    return text != nullptr ? text->find(part) != std::string::npos : field.contains(part);
  }

  std::vector<std::string> selector;
  Operator op = Operator::kEquals;
  bool is_negated = false;
  Json value = "";
  std::shared_ptr<const RE2> pattern;
};

class FilterParser {
 public:
  FilterParser(const std::string& text, const Json& sample) : rest_(text), sample_(sample) {}

  absl::StatusOr<Filter> Parse() {
    KEEL_ASSIGN_OR_RETURN(Filter filter, ParseJoined("or", 0));
    if (!absl::StripAsciiWhitespace(rest_).empty()) return Expected("and, or, or the end");
    return filter;
  }

 private:
  static bool IsWordCharacter(char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '-' || c == '.' || c == '/';
  }

  absl::Status Expected(const char* what) const {
    return FilterError("expected ", what, " before \"", rest_.substr(0, 20), "\"");
  }

  bool Take(absl::string_view token) {
    rest_ = absl::StripLeadingAsciiWhitespace(rest_);
    const bool goes_on =
        IsWordCharacter(token.back()) && rest_.size() > token.size() && IsWordCharacter(rest_[token.size()]);
    return !goes_on && absl::ConsumePrefix(&rest_, token);
  }

  // Parses terms that are joined by "or", or by "and", which binds more tightly.
  absl::StatusOr<Filter> ParseJoined(absl::string_view joint, int depth) {
    const bool is_or = joint == "or";
    std::vector<Filter> terms;
    do {
      KEEL_ASSIGN_OR_RETURN(terms.emplace_back(), is_or ? ParseJoined("and", depth) : ParseTerm(depth));
    } while (Take(joint));
    return Filter([is_or, terms = std::move(terms)](const Json& entry) {
      const auto holds = [&entry](const Filter& term) { return term(entry); };
      return is_or ? std::ranges::any_of(terms, holds) : std::ranges::all_of(terms, holds);
    });
  }

  absl::StatusOr<Filter> ParseTerm(int depth) {
    if (depth > kFilterDepthMax) return FilterError("the expression has more than ", kFilterDepthMax, " levels");
    if (Take("not")) {
      KEEL_ASSIGN_OR_RETURN(Filter term, ParseTerm(depth + 1));
      return Filter(std::not_fn(std::move(term)));
    }
    if (!Take("(")) return ParseMatch();
    KEEL_ASSIGN_OR_RETURN(Filter inner, ParseJoined("or", depth + 1));
    if (!Take(")")) return Expected("a closing bracket");
    return inner;
  }

  absl::StatusOr<Filter> ParseMatch() {
    Match match;
    KEEL_ASSIGN_OR_RETURN(match.selector, ParseOperand());
    bool is_reversed = false;
    if (Take("is")) {
      match.op = Match::Operator::kIsEmpty;
      match.is_negated = Take("not");
      if (!Take("empty")) return Expected("empty");
      return Bind(std::move(match), "");
    }
    match.is_negated = Take("!=");
    if (!match.is_negated && !Take("==")) {
      match.is_negated = Take("not");
      is_reversed = Take("in");
      match.op = is_reversed || Take("contains") ? Match::Operator::kContains : Match::Operator::kMatches;
      if (match.op == Match::Operator::kMatches && !Take("matches")) return Expected("an operator");
    }
    KEEL_ASSIGN_OR_RETURN(std::vector<std::string> value, ParseOperand());
    if (is_reversed) std::swap(match.selector, value);
    return Bind(std::move(match), absl::StrJoin(value, "."));
  }

  // Returns the parts of a selector such as A.B["c"]. A value has the same form, or is quoted.
  absl::StatusOr<std::vector<std::string>> ParseOperand() {
    rest_ = absl::StripLeadingAsciiWhitespace(rest_);
    std::vector<std::string> parts;
    while (!rest_.empty() && IsWordCharacter(rest_.front())) {
      const size_t size =
          static_cast<size_t>(std::find_if_not(rest_.begin(), rest_.end(), IsWordCharacter) - rest_.begin());
      for (const absl::string_view part : absl::StrSplit(rest_.substr(0, size), '.')) parts.emplace_back(part);
      rest_.remove_prefix(size);
      while (absl::ConsumePrefix(&rest_, "[")) {
        KEEL_ASSIGN_OR_RETURN(parts.emplace_back(), ParseQuoted());
        if (!Take("]")) return Expected("]");
      }
      if (!absl::ConsumePrefix(&rest_, ".")) break;
    }
    if (parts.empty()) {
      KEEL_ASSIGN_OR_RETURN(parts.emplace_back(), ParseQuoted());
    }
    return parts;
  }

  absl::StatusOr<std::string> ParseQuoted() {
    const bool is_raw = Take("`");
    if (!is_raw && !Take("\"")) return Expected("a selector or a value");
    size_t end = 0;
    while (end < rest_.size() && rest_[end] != (is_raw ? '`' : '"')) end += !is_raw && rest_[end] == '\\' ? 2u : 1u;
    std::string text(rest_.substr(0, end));
    if (end >= rest_.size() || (!is_raw && !absl::CUnescape(rest_.substr(0, end), &text)))
      return Expected("a well-formed string");
    rest_.remove_prefix(end + 1);
    return text;
  }

  // Checks the comparison against the sample, and converts its value to the field's type.
  absl::StatusOr<Filter> Bind(Match match, const std::string& value) {
    const std::string name = "\"" + absl::StrJoin(match.selector, ".") + "\"";
    const Json* field = &sample_;
    for (const std::string& part : match.selector) {
      if (field->is_array() && !field->empty()) field = &field->front();
      if (!field->contains(part) && !field->contains("*")) return FilterError("Selector ", name, " is not valid");
      field = &(*field)[field->contains(part) ? part : "*"];
    }
    const bool fits = match.op == Match::Operator::kEquals
                          ? field->is_primitive()
                          : match.op != Match::Operator::kMatches && field->is_structured();
    if (!fits && !field->is_string()) return FilterError("Invalid match operator for selector ", name);
    int64_t number = 0;
    bool flag = false;
    if ((field->is_number() && !absl::SimpleAtoi(value, &number)) ||
        (field->is_boolean() && !absl::SimpleAtob(value, &flag))) {
      return FilterError("Failed to coerce value \"", value, "\" for selector ", name);
    }
    match.value = field->is_number() ? Json(number) : field->is_boolean() ? Json(flag) : Json(value);
    if (match.op == Match::Operator::kMatches) {
      RE2::Options options(RE2::Quiet);
      options.set_max_mem(kPatternMemoryBytes);
      match.pattern = std::make_shared<RE2>(value, options);
      if (!match.pattern->ok()) return FilterError("Failed to compile regular expression: ", match.pattern->error());
      if (++patterns_ > kFilterPatternsMax || match.pattern->ProgramSize() > kPatternInstructionsMax) {
        return FilterError("use at most ", kFilterPatternsMax, " regular expressions of ", kPatternInstructionsMax,
                           " steps each");
      }
    }
    return Filter(std::move(match));
  }

  absl::string_view rest_;
  const Json& sample_;
  int patterns_ = 0;
};

}  // namespace

absl::StatusOr<Filter> CompileFilter(const std::string& expression, const Json& sample) {
  if (expression.empty()) return Filter([](const Json&) { return true; });
  if (expression.size() > kFilterBytesMax)
    return FilterError("the expression has more than ", kFilterBytesMax, " bytes");
  return FilterParser(expression, sample).Parse();
}

}  // namespace keel::server::consul
