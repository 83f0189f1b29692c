#include "server/layers/zookeeper/sasl/jaas.h"

#include <optional>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::server::zookeeper {
namespace {

// The file is a list of `SECTION { MODULE FLAG NAME=VALUE ...; ... };`, with Java's comments.
class JaasParser {
 public:
  explicit JaasParser(std::string_view text) : rest_(text) {
    if (rest_.starts_with("\xef\xbb\xbf")) rest_.remove_prefix(3);
  }

  absl::StatusOr<JaasSection> Find(const std::string& wanted) {
    std::optional<JaasSection> found;
    for (SkipBlanks(); !rest_.empty(); SkipBlanks()) {
      KEEL_ASSIGN_OR_RETURN(const std::string name, Word("the name of a section"));
      if (name == wanted && found.has_value()) return Mistake("the section " + wanted + " comes twice");
      KEEL_RETURN_IF_ERROR(Expect('{'));
      JaasSection* const section = name == wanted ? &found.emplace() : nullptr;
      while (!Take('}')) KEEL_RETURN_IF_ERROR(ReadModule(section));
      KEEL_RETURN_IF_ERROR(Expect(';'));
    }
    if (!found.has_value())
      return absl::InvalidArgumentError("it has no section " + wanted + "; --zookeeper-jaas-section names another");
    return *std::move(found);
  }

 private:
  // Only checks the form if `section` is null.
  absl::Status ReadModule(JaasSection* section) {
    KEEL_RETURN_IF_ERROR(Word("the class of a login module, or '}'").status());
    const std::string flag = absl::AsciiStrToLower(Word("").value_or(""));
    if (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional")
      return Mistake("expected a flag such as 'required' after the class of a login module");
    while (!Take(';')) {
      KEEL_ASSIGN_OR_RETURN(const std::string name, Word("an option, or ';'"));
      KEEL_RETURN_IF_ERROR(Expect('='));
      KEEL_ASSIGN_OR_RETURN(std::string value, Word("a value in quotes"));
      if (section == nullptr || (name != "keyTab" && !name.starts_with("user_"))) continue;
      if (value.find('}', value.find("${")) != std::string::npos)
        return Mistake("Keel has no Java properties to put in place of ${...}; write the value itself");
      (name == "keyTab" ? section->keytab : section->passwords[name.substr(name.find('_') + 1)]) = std::move(value);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> Word(const char* what) {
    for (const char quote : {'"', '\''}) {
      if (Take(quote)) return RestOfQuoted(quote);
    }
    const auto is_letter = [](unsigned char c) {
      return absl::ascii_isalnum(c) || c >= 0x80 ||
             std::string_view("$_-*.").find(static_cast<char>(c)) != std::string_view::npos;
    };
    std::string word;
    while (!rest_.empty() && is_letter(static_cast<unsigned char>(rest_[0]))) word += Next();
    if (word.empty()) return Mistake(absl::StrCat("expected ", what));
    return word;
  }

  absl::StatusOr<std::string> RestOfQuoted(char quote) {
    for (std::string word; !rest_.empty() && rest_[0] != '\n';) {
      const char next = Next();
      if (next == quote) return word;
      word += next == '\\' && !rest_.empty() ? Escaped() : next;
    }
    return Mistake("a quote is not closed");
  }

  char Escaped() {
    int digits = 0;
    int code = 0;
    for (; digits < 3 && code < 32 && !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '7'; ++digits)
      code = code * 8 + (Next() - '0');
    if (digits > 0) return static_cast<char>(code);
    const char letter = Next();
    const size_t known = std::string_view("abfnrtv").find(letter);
    return known == std::string_view::npos ? letter : "\a\b\f\n\r\t\v"[known];
  }

  void SkipBlanks() {
    while (!rest_.empty()) {
      size_t size = 1;
      if (rest_.starts_with("//")) {
        size = rest_.find_first_of("\r\n");
      } else if (rest_.starts_with("/*")) {
        size = std::min(rest_.find("*/", 2), rest_.size()) + 2;
      } else if (!absl::ascii_isspace(static_cast<unsigned char>(rest_[0]))) {
        return;
      }
      for (; size > 0 && !rest_.empty(); --size) Next();
    }
  }

  char Next() {
    const char next = rest_[0];
    rest_.remove_prefix(1);
    if (next == '\n') ++line_;
    return next;
  }

  bool Take(char sign) {
    SkipBlanks();
    return rest_.starts_with(sign) && Next() == sign;
  }

  absl::Status Expect(char sign) {
    return Take(sign) ? absl::OkStatus() : Mistake(std::string("expected '") + sign + "'");
  }
  absl::Status Mistake(const std::string& text) const {
    return absl::InvalidArgumentError(absl::StrCat("line ", line_, ": ", text));
  }

  std::string_view rest_;
  int line_ = 1;
};

}  // namespace

absl::StatusOr<JaasSection> ParseJaas(std::string_view text, const std::string& section) {
  return JaasParser(text).Find(section);
}

}  // namespace keel::server::zookeeper
