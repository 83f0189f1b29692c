#include "base/did_you_mean.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace keel {
namespace {

// At most this many words are suggested.
constexpr size_t kSuggestionsMax = 5;

}  // namespace

size_t TypingErrors(std::string_view one, std::string_view other) {
  // errors[i][j] is the edit distance between the first i letters of `one` and the first j letters of `other`.
  std::vector<std::vector<size_t>> errors(one.size() + 1, std::vector<size_t>(other.size() + 1));
  for (size_t i = 0; i <= one.size(); ++i) {
    for (size_t j = 0; j <= other.size(); ++j) {
      if (i == 0 || j == 0) {
        errors[i][j] = i + j;
        continue;
      }
      const size_t wrong = one[i - 1] == other[j - 1] ? 0 : 1;
      errors[i][j] = std::min({errors[i - 1][j] + 1, errors[i][j - 1] + 1, errors[i - 1][j - 1] + wrong});
      if (i > 1 && j > 1 && one[i - 1] == other[j - 2] && one[i - 2] == other[j - 1]) {
        errors[i][j] = std::min(errors[i][j], errors[i - 2][j - 2] + 1);
      }
    }
  }
  return errors[one.size()][other.size()];
}

std::vector<std::string> NearestWords(std::string_view word, const std::vector<std::string>& known) {
  std::vector<std::string> nearest;
  size_t fewest = word.size();
  for (const std::string& each : known) {
    const auto [shorter, longer] = std::minmax({word.size(), each.size()});
    if ((longer - shorter) * 3 > longer) continue;  // Skips words of very different length, such as huge input.
    const size_t errors = TypingErrors(word, each);
    if (errors * 3 > longer || errors > fewest) continue;
    if (errors < fewest) nearest.clear();
    fewest = errors;
    nearest.push_back(each);
  }
  return nearest;
}

std::string DidYouMean(std::vector<std::string> words) {
  if (words.empty()) return "";
  if (words.size() > kSuggestionsMax) words.resize(kSuggestionsMax);
  for (std::string& word : words) word = absl::StrCat("\"", word, "\"");
  const std::string last = std::move(words.back());
  words.pop_back();
  return absl::StrCat(" (did you mean ", absl::StrJoin(words, ", "), words.empty() ? "" : " or ", last, "?)");
}

}  // namespace keel
