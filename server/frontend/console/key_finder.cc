#include "server/frontend/console/key_finder.h"

#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/recipes/locks.h"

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

std::optional<std::string_view> LockNameOf(std::string_view key, int64_t lease) {
  const size_t slash = key.rfind('/');
  if (slash == std::string_view::npos || lease == 0) return std::nullopt;
  const std::string_view folder = key.substr(0, slash);
  const std::string_view last = key.substr(slash + 1);
  // Accepts the lease id, alone or with a suffix such as "-2". A session that queues more than once adds the suffix.
  const std::string own = OwnershipKey("", lease);
  // A semaphore's waiter has the time in nanoseconds as its suffix.
  if (folder.ends_with("/queue") && last.starts_with(own + "-") && last.size() > own.size() + 16) {
    return folder.substr(0, folder.rfind('/'));
  }
  if (last == own || last.starts_with(own + "-")) return folder;
  if (last.empty() || last.find_first_not_of("0123456789") != std::string_view::npos) return std::nullopt;
  for (const std::string_view part : {"/read", "/write", "/places", "/queue"}) {
    if (folder.ends_with(part)) return folder.substr(0, folder.size() - part.size());
  }
  return std::nullopt;
}

LockLeases FindLockLeases(const storage::StateStore& store, std::string_view text, size_t names_max) {
  TextMatcher matcher(text);
  std::map<std::string, int64_t> lease_by_name;
  for (const storage::LeaseRecord& lease : store.Leases()) {
    for (const std::string& key : store.LeaseKeys(lease.id)) {
      const std::optional<std::string_view> name = LockNameOf(key, lease.id.value());
      if (name.has_value() && matcher.IsIn(*name)) lease_by_name.emplace(*name, lease.id.value());
    }
  }
  std::set<int64_t> leases;
  size_t taken = 0;
  for (const auto& [name, lease] : lease_by_name) {
    if (taken++ == names_max) break;
    leases.insert(lease);
  }
  return {.leases = {leases.begin(), leases.end()}, .names = lease_by_name.size()};
}

}  // namespace keel::server
