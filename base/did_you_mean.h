#pragma once

// Suggests corrections for a mistyped word. The CLI11 flag parser has no such feature.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace keel {

// Returns the edit distance of two words. An extra, a missing or a wrong letter counts as one error, and so do two
// swapped letters.
size_t TypingErrors(std::string_view one, std::string_view other);

// Returns the words of `known` that are closest to `word`, allowing one typing error in three letters.
std::vector<std::string> NearestWords(std::string_view word, const std::vector<std::string>& known);

// Returns ` (did you mean "put" or "get"?)` with at most five words, or an empty string if there is no word.
std::string DidYouMean(std::vector<std::string> words);

}  // namespace keel
