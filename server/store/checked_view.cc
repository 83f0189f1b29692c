#include "server/store/checked_view.h"

#include <algorithm>
#include "base/errors.h"
#include "server/store/rights/needs.h"

namespace keel::server {

CheckedView::CheckedView(storage::ReadView view, const std::string& prefix)
    : owned_(std::make_unique<storage::ReadView>(std::move(view))), view_(owned_.get()), prefixes_{prefix} {}

CheckedView::CheckedView(const storage::ReadView* view, const std::string& prefix, Rights rights)
    : view_(view), prefixes_{prefix}, rights_(std::move(rights)) {}

void CheckedView::Allow(const std::string& prefix) { prefixes_.push_back(prefix); }

bool CheckedView::Allows(std::string_view key, std::string_view range_end) const {
  const auto covers = [&](const std::string& prefix) {
    return key.starts_with(prefix) &&
           (range_end.empty() || range_end.starts_with(prefix) || range_end == PrefixEnd(prefix));
  };
  return std::ranges::any_of(prefixes_, covers) || (rights_ != nullptr && rights_(key, range_end));
}

absl::StatusOr<storage::RangeTotals> CheckedView::ReadRange(const etcdserverpb::RangeRequest& request,
                                                            storage::RangeSink* sink) const {
  if (!Allows(request.key(), request.range_end())) return errors::kPermissionDenied();
  return view_->ReadRange(request, sink);
}

absl::StatusOr<std::optional<storage::KeyFacts>> CheckedView::Find(std::string_view key) const {
  if (!Allows(key)) return errors::kPermissionDenied();
  return view_->Find(key);
}

absl::StatusOr<std::string> CheckedView::Value(std::string_view key) const {
  if (!Allows(key)) return errors::kPermissionDenied();
  return view_->Value(key);
}

absl::Status CheckedView::ForEach(
    std::string_view key, std::string_view range_end,
    const std::function<bool(std::string_view key, const storage::KeyFacts& facts)>& visit) const {
  if (Allows(key, range_end)) return view_->ForEach(key, range_end, visit);
  return view_->ForEach(key, range_end, [&](std::string_view each, const storage::KeyFacts& facts) {
    return !Allows(each) || visit(each, facts);
  });
}

}  // namespace keel::server
