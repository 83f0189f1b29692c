#include "server/frontend/console/key_finder.h"

#include "absl/strings/ascii.h"
#include "base/status_macros.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

// Searches many strings for one text, ignoring the case of ASCII letters.
class TextMatcher {
 public:
  explicit TextMatcher(std::string_view text) : text_(absl::AsciiStrToLower(ToAbsl(text))) {}

  bool IsIn(std::string_view bytes) {
    lowered_.assign(bytes);
    absl::AsciiStrToLower(&lowered_);
    return lowered_.find(text_) != std::string::npos;
  }

 private:
  const std::string text_;
  std::string lowered_;
};

}  // namespace

absl::StatusOr<KeyMatches> SearchKeys(const storage::KeyspaceReader& keys, const KeySearch& search) {
  TextMatcher matcher(search.text);
  KeyMatches found;
  size_t bytes = 0;
  KEEL_RETURN_IF_ERROR(
      keys.ForEach(search.key, search.range_end, [&](std::string_view key, const storage::KeyFacts& facts) {
        if (found.examined >= search.keys_max || found.matches.size() >= search.matches_max ||
            bytes >= search.matches_bytes_max) {
          found.next = std::string(key);
          return false;
        }
        ++found.examined;
        if (key.size() >= search.skip && matcher.IsIn(key.substr(search.skip))) {
          found.matches.push_back({.key = std::string(key), .facts = facts});
          bytes += key.size();
        }
        return true;
      }));
  return found;
}

}  // namespace keel::server
