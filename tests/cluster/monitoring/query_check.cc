#include "tests/cluster/monitoring/query_check.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace keel::test {
namespace {

bool IsNameCharacter(char c) { return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_'; }

// Removes the leading name or number from `text` and returns it. Skips the white space after it.
std::string TakeWord(absl::string_view* text) {
  const auto size = static_cast<size_t>(std::find_if_not(text->begin(), text->end(), IsNameCharacter) - text->begin());
  std::string word(text->substr(0, size));
  *text = absl::StripLeadingAsciiWhitespace(text->substr(size));
  return word;
}

// Removes everything from the opening bracket up to `close` from `text`, and returns the part between the two.
absl::string_view TakeEnclosed(absl::string_view* text, char close) {
  const size_t end = std::min(text->find(close, 1), text->size() - 1);
  const absl::string_view inside = text->substr(1, end - 1);
  text->remove_prefix(end + 1);
  return inside;
}

// Parses text such as `a="b", c=~"d"` into pairs of label and value.
std::vector<std::pair<std::string, std::string>> LabelPairs(absl::string_view text) {
  std::vector<std::pair<std::string, std::string>> pairs;
  while (!text.empty()) {
    if (!IsNameCharacter(text[0])) {
      text.remove_prefix(1);
      continue;
    }
    std::string label = TakeWord(&text);
    text.remove_prefix(text.find('"'));
    pairs.emplace_back(std::move(label), TakeEnclosed(&text, '"'));
  }
  return pairs;
}

class QueryNames {
 public:
  explicit QueryNames(const ExportedSeries& exported) : exported_(exported) {}

  void ReadQuery(absl::string_view query) {
    const std::set<std::string> kGroupings = {"by", "without", "on", "ignoring", "group_left", "group_right"};
    const std::set<std::string> kOperators = {"and", "or", "unless", "offset", "bool"};
    while (!query.empty()) {
      if (query[0] == '[') {
        TakeEnclosed(&query, ']');
      } else if (!IsNameCharacter(query[0])) {
        query.remove_prefix(1);
      } else if (const std::string word = TakeWord(&query); kGroupings.contains(word)) {
        for (const auto label : absl::StrSplit(TakeEnclosed(&query, ')'), absl::ByAnyChar(", "), absl::SkipEmpty())) {
          used_labels_.emplace(label);
        }
      } else if (!absl::ascii_isdigit(static_cast<unsigned char>(word[0])) && !kOperators.contains(word) &&
                 !absl::StartsWith(query, "(") && !absl::StartsWith(query, "by ")) {
        ReadSelector(word, absl::StartsWith(query, "{") ? TakeEnclosed(&query, '}') : "");
      }
    }
  }

  void ReadTemplate(absl::string_view text) {
    for (const absl::string_view prefix : {"{{", "$labels."}) {
      for (size_t at = text.find(prefix); at != absl::string_view::npos; at = text.find(prefix, at + 1)) {
        absl::string_view rest = text.substr(at + prefix.size());
        if (const std::string label = TakeWord(&rest); !label.empty()) used_labels_.insert(label);
      }
    }
  }

  std::vector<std::string> Unknown() && {
    for (const std::string& label : used_labels_) {
      if (!available_labels_.contains(label)) unknown_.push_back("label " + label);
    }
    return std::move(unknown_);
  }

 private:
  void ReadSelector(const std::string& name, absl::string_view matchers) {
    const auto series = exported_.find(name);
    if (series == exported_.end()) return unknown_.push_back("series " + name);
    for (const auto& [label, values] : series->second) available_labels_.insert(label);
    for (const auto& [label, pattern] : LabelPairs(matchers)) {
      if (label == "job" || label == "instance") continue;
      const auto values = series->second.find(label);
      for (const absl::string_view value : absl::StrSplit(pattern, '|')) {
        if (values == series->second.end() || !values->second.contains(std::string(value))) {
          unknown_.push_back(absl::StrCat(name, "{", label, "=", value, "}"));
        }
      }
    }
  }

  const ExportedSeries& exported_;
  std::set<std::string> available_labels_;  // The labels of the series in the query.
  std::set<std::string> used_labels_;
  std::vector<std::string> unknown_;
};

}  // namespace

void AddScrape(const std::string& page, ExportedSeries* exported) {
  for (absl::string_view line : absl::StrSplit(page, '\n', absl::SkipEmpty())) {
    if (line[0] == '#') continue;
    auto& labels = (*exported)[TakeWord(&line)];
    labels.try_emplace("job");
    labels.try_emplace("instance");
    if (!absl::StartsWith(line, "{")) continue;
    for (const auto& [label, value] : LabelPairs(TakeEnclosed(&line, '}'))) labels[label].insert(value);
  }
}

std::vector<std::string> UnknownNames(const std::string& query, const std::string& text,
                                      const ExportedSeries& exported) {
  QueryNames names(exported);
  names.ReadQuery(query);
  names.ReadTemplate(text);
  return std::move(names).Unknown();
}

}  // namespace keel::test
