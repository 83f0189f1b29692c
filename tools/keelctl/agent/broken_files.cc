#include "tools/keelctl/agent/broken_files.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace keel::ctl::agent {
namespace {

bool HasQuoted(const std::string& text, const std::string& id) {
  return !id.empty() && absl::StrContains(text, "\"" + id + "\"");
}

// Returns the words and braces outside comment lines, in lower case. A quoted string is one word.
std::vector<std::string> WordsAndBraces(const std::string& text) {
  std::vector<std::string> words(1);
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    line = absl::StripLeadingAsciiWhitespace(line);
    if (absl::StartsWith(line, "#") || absl::StartsWith(line, "//")) continue;
    bool is_quoted = false;
    for (const char c : line) {
      if (c == '"') is_quoted = !is_quoted;
      if (c != '"' && (is_quoted || absl::ascii_isalnum(c) || c == '_')) {
        words.back() += absl::ascii_tolower(c);
        continue;
      }
      if (c == '{' || c == '}') words.emplace_back(1, c);
      if (!words.back().empty()) words.emplace_back();
    }
    words.emplace_back();
  }
  std::erase(words, "");
  return words;
}

}  // namespace

bool HasDefinitions(const std::string& text) {
  const std::vector<std::string> words = WordsAndBraces(text);
  return std::ranges::adjacent_find(words, [](const std::string& key, const std::string& next) {
           return next == "{" && (key == "service" || key == "services" || key == "check" || key == "checks");
         }) != words.end();
}

void BrokenFiles::Add(std::string text) {
  const std::vector<std::string> words = WordsAndBraces(text);
  int depth = !words.empty() && words.front() == "{" ? -1 : 0;  // JSON has braces around the settings.
  bool is_in_checks = false;
  int checks = 0;
  int service_ids = 0;
  for (const std::string& word : words) {
    if (word == "service_id" || word == "serviceid") ++service_ids;
    if (word == "{") {
      if (depth++ == 0 && is_in_checks) ++checks;
    } else if (word == "}") {
      --depth;
    } else if (depth == 0) {
      is_in_checks = word == "check" || word == "checks";
    }
  }
  files_.push_back({std::move(text), service_ids > 0, checks > service_ids});
}

bool BrokenFiles::Names(const std::string& id) const {
  return std::ranges::any_of(files_, [&id](const File& file) { return HasQuoted(file.text, id); });
}

bool BrokenFiles::MayCheck(const std::string& instance) const {
  return std::ranges::any_of(files_, [&instance](const File& file) {
    return file.has_node_check || (file.has_service_check && HasQuoted(file.text, instance));
  });
}

}  // namespace keel::ctl::agent
