#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>
#include "storage/state/read_view.h"

namespace keel::server {

// The part of the keyspace that a layer may read: some prefixes, and what its caller has the right to. ForEach() leaves
// the other keys out, and every other read of them fails with errors::kPermissionDenied. Const methods are thread-safe.
class CheckedView final : public storage::KeyspaceReader {
 public:
  using Rights = std::function<bool(std::string_view key, std::string_view range_end)>;

  CheckedView(storage::ReadView view, const std::string& prefix);
  // `view` outlives this object.
  CheckedView(const storage::ReadView* view, const std::string& prefix, Rights rights);

  void Allow(const std::string& prefix);

  absl::StatusOr<storage::RangeTotals> ReadRange(const etcdserverpb::RangeRequest& request,
                                                 storage::RangeSink* sink) const override;
  absl::StatusOr<std::optional<storage::KeyFacts>> Find(std::string_view key) const override;
  absl::StatusOr<std::string> Value(std::string_view key) const override;
  absl::Status ForEach(
      std::string_view key, std::string_view range_end,
      const std::function<bool(std::string_view key, const storage::KeyFacts& facts)>& visit) const override;
  storage::Revision revision() const override { return view_->revision(); }
  // As in ReadView. It reveals no key.
  storage::Revision UnchangedSince(std::string_view key, std::string_view range_end) const {
    return view_->UnchangedSince(key, range_end);
  }

 private:
  bool Allows(std::string_view key, std::string_view range_end = {}) const;

  std::unique_ptr<const storage::ReadView> owned_;
  const storage::ReadView* view_;
  std::vector<std::string> prefixes_;
  Rights rights_;  // Null if there is no caller.
};

}  // namespace keel::server
