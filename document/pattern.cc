#include "document/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace keel::document {
namespace {

// These are the contents of character classes for ECMA-262's \s and \S.
constexpr char kSpaces[] = R"(\t-\r \xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000\ufeff)";
constexpr char kNonSpaces[] = R"(\x00-\x08\x0e-\x1f!-\x9f\xa1-\u167f\u1681-\u1fff\u200b-\u2027\u202a-\u202e)"
                              R"(\u2030-\u205e\u2060-\u2fff\u3001-\ufefe\uff00-\u{10ffff})";

// Returns the short name of a Unicode general category, because PCRE2 does not know the long names.
std::string ShortProperty(absl::string_view name) {
  constexpr char kCategories[] =
      "Letter=L Cased_Letter=L& Uppercase_Letter=Lu Lowercase_Letter=Ll Titlecase_Letter=Lt Modifier_Letter=Lm "
      "Other_Letter=Lo Mark=M Combining_Mark=M Nonspacing_Mark=Mn Spacing_Mark=Mc Enclosing_Mark=Me Number=N "
      "Decimal_Number=Nd digit=Nd Letter_Number=Nl Other_Number=No Punctuation=P punct=P Connector_Punctuation=Pc "
      "Dash_Punctuation=Pd Open_Punctuation=Ps Close_Punctuation=Pe Initial_Punctuation=Pi Final_Punctuation=Pf "
      "Other_Punctuation=Po Symbol=S Math_Symbol=Sm Currency_Symbol=Sc Modifier_Symbol=Sk Other_Symbol=So Separator=Z "
      "Space_Separator=Zs Line_Separator=Zl Paragraph_Separator=Zp Other=C Control=Cc cntrl=Cc Format=Cf Surrogate=Cs "
      "Private_Use=Co Unassigned=Cn";
  name = absl::StripPrefix(absl::StripPrefix(name, "General_Category="), "gc=");
  for (absl::string_view pair : absl::StrSplit(kCategories, ' ')) {
    if (absl::ConsumePrefix(&pair, absl::StrCat(name, "="))) return std::string(pair);
  }
  return std::string(name);
}

// Returns the value of the \uXXXX escape at the start of `text`, or zero if there is none.
uint32_t CodeUnit(absl::string_view text) {
  uint32_t unit = 0;
  return text.size() >= 6 && absl::StartsWith(text, "\\u") && absl::SimpleHexAtoi(text.substr(2, 4), &unit) ? unit : 0;
}

bool BeginsWithClassEscape(absl::string_view text) {
  return text.size() >= 2 && text[0] == '\\' && absl::StrContains("dDwWsSpP", text[1]);
}

// Removes one escape sequence from `rest`, and returns its PCRE2 form.
std::string TakeEscape(absl::string_view* rest, bool is_in_class) {
  if (const uint32_t high = CodeUnit(*rest); high >> 10 == 0x36 && CodeUnit(rest->substr(6)) >> 10 == 0x37) {
    const uint32_t low = CodeUnit(rest->substr(6));
    rest->remove_prefix(12);
    return absl::StrCat("\\u{", absl::Hex(0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff)), "}");
  }
  std::string escape(rest->substr(0, 2));
  rest->remove_prefix(escape.size());
  if (escape == "\\v") return "\\x0b";
  if (escape == "\\s" || escape == "\\S") {
    const char* const members = escape == "\\s" ? kSpaces : kNonSpaces;
    return is_in_class ? members : absl::StrCat("[", members, "]");
  }
  if ((escape == "\\p" || escape == "\\P") && absl::StartsWith(*rest, "{") && absl::StrContains(*rest, '}')) {
    const size_t end = rest->find('}');
    absl::StrAppend(&escape, "{", ShortProperty(rest->substr(1, end - 1)), "}");
    rest->remove_prefix(end + 1);
  }
  return escape;
}

// Translates an ECMA-262 pattern to PCRE2. It rewrites only the differences that no PCRE2 option covers.
std::string ToPcre(absl::string_view rest) {
  std::string pcre;
  bool is_in_class = false;
  bool follows_class_escape = false;
  while (!rest.empty()) {
    const char c = rest[0];
    if (c == '\\') {
      follows_class_escape = BeginsWithClassEscape(rest);
      pcre += TakeEscape(&rest, is_in_class);
      continue;
    }
    rest.remove_prefix(1);
    if (is_in_class && c == '-' && (follows_class_escape || BeginsWithClassEscape(rest))) {
      pcre += "\\-";  // Escapes a hyphen that is literal, as in [\w-.].
    } else if (!is_in_class && c == '.') {
      pcre += R"([^\n\r\u2028\u2029])";
    } else {
      pcre += c;
    }
    // Copies a POSIX class such as [:alpha:] whole, so that its "]" does not close the outer class. ECMA-262 has no
    // such classes, but Keel 0.2 accepts them.
    if (is_in_class && c == '[' && absl::StartsWith(rest, ":")) {
      const size_t end = rest.find_first_not_of("abcdefghijklmnopqrstuvwxyz", 1);
      if (end != absl::string_view::npos && absl::StartsWith(rest.substr(end), ":]")) {
        absl::StrAppend(&pcre, rest.substr(0, end + 2));
        rest.remove_prefix(end + 2);
      }
    }
    is_in_class = is_in_class ? c != ']' : c == '[';
    follows_class_escape = false;
  }
  return pcre;
}

absl::Status PatternError(const std::string& source, const char* what, int code) {
  PCRE2_UCHAR reason[200] = {};
  pcre2_get_error_message(code, reason, sizeof reason);
  return absl::InvalidArgumentError(
      absl::StrCat("the pattern '", source, "' ", what, ": ", reinterpret_cast<const char*>(reason)));
}

}  // namespace

absl::StatusOr<Pattern> Pattern::Compile(const std::string& source) {
  constexpr uint32_t kOptions = PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_DOLLAR_ENDONLY | PCRE2_ALLOW_EMPTY_CLASS |
                                PCRE2_MATCH_UNSET_BACKREF | PCRE2_NEVER_BACKSLASH_C;
  const std::string pcre = "(*LIMIT_HEAP=262144)" + ToPcre(source);  // The unit is KiB.
  pcre2_compile_context* const context = pcre2_compile_context_create(nullptr);
  pcre2_set_compile_extra_options(context, PCRE2_EXTRA_ALT_BSUX | PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
  int error = 0;
  PCRE2_SIZE offset = 0;
  pcre2_code* const code =
      pcre2_compile(reinterpret_cast<PCRE2_SPTR>(pcre.data()), pcre.size(), kOptions, &error, &offset, context);
  pcre2_compile_context_free(context);
  if (code == nullptr) return PatternError(source, "cannot be used", error);
  Pattern pattern;
  pattern.source_ = source;
  pattern.code_.reset(code, pcre2_code_free);
  return pattern;
}

absl::StatusOr<bool> Pattern::Search(const std::string& text) const {
  pcre2_match_data* const match = pcre2_match_data_create(1, nullptr);
  const int result = pcre2_match(static_cast<const pcre2_code*>(code_.get()), reinterpret_cast<PCRE2_SPTR>(text.data()),
                                 text.size(), 0, 0, match, nullptr);
  pcre2_match_data_free(match);
  if (result < PCRE2_ERROR_NOMATCH) return PatternError(source_, "needs too much backtracking", result);
  return result >= 0;
}

}  // namespace keel::document
