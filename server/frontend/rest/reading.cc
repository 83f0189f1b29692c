#include "server/frontend/rest/reading.h"

namespace keel::server::rest {

namespace {

constexpr absl::Duration kWalkTimeMax = absl::Seconds(5);

}  // namespace

absl::Status Reading::status() const {
  if (!is_late_) return keys_.status();
  return absl::ResourceExhaustedError("the list takes more than " + absl::FormatDuration(kWalkTimeMax) +
                                      " to make; ask for less, or use a simpler filter");
}

void Reading::ForEachKey(const std::string& prefix, absl::FunctionRef<void(const std::string&)> visit) {
  keys_.ForEach(prefix, [&](std::string_view rest) {
    visit(prefix + std::string(rest));
    is_late_ = store_.clock().Now() - began_ > kWalkTimeMax;
    return !is_cut_ && !is_late_;
  });
}

Needs NeedsToList(const std::vector<std::string>& prefixes) {
  Needs needs{.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead, .is_checked_later = true};
  for (const std::string& prefix : prefixes) needs.Add(NeedsOfPrefix(Access::kRead, prefix));
  return needs;
}

}  // namespace keel::server::rest
