#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "keel/range_pager.h"

namespace keel::ctl {

// Walks over pairs in key order, and holds one page of them in memory.
class PairCursor {
 public:
  // Returns the next page, or an empty one at the end.
  using Pages = std::function<absl::StatusOr<std::vector<KeyValue>>()>;

  explicit PairCursor(Pages pages) : pages_(std::move(pages)) {}
  // Reads a range from a cluster.
  PairCursor(Client& client, const std::string& key, const RangeOptions& options)
      : pages_([pager = std::make_shared<RangePager>(client, key, options)]() -> Pages::result_type {
          if (!pager->Next()) KEEL_RETURN_IF_ERROR(pager->status());
          return std::move(pager->page());
        }) {}

  // Returns the current pair, or null at the end. The pair is valid until Advance().
  absl::StatusOr<const KeyValue*> Peek() {
    if (next_ == page_.size() && !has_ended_) {
      KEEL_ASSIGN_OR_RETURN(page_, pages_());
      next_ = 0;
      has_ended_ = page_.empty();
    }
    return has_ended_ ? nullptr : &page_[next_];
  }
  void Advance() { ++next_; }

 private:
  Pages pages_;
  std::vector<KeyValue> page_;
  size_t next_ = 0;
  bool has_ended_ = false;
};

// Calls visit(key, left pair, right pair) for each key of either cursor, in order. A missing pair is null.
template <typename Visit>
absl::Status JoinByKey(PairCursor& left, PairCursor& right, Visit visit) {
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const KeyValue* const a, left.Peek());
    KEEL_ASSIGN_OR_RETURN(const KeyValue* const b, right.Peek());
    if (a == nullptr && b == nullptr) return absl::OkStatus();
    const int order = a == nullptr ? 1 : b == nullptr ? -1 : a->key.compare(b->key);
    KEEL_RETURN_IF_ERROR(visit(order <= 0 ? a->key : b->key, order <= 0 ? a : nullptr, order >= 0 ? b : nullptr));
    if (order <= 0) left.Advance();
    if (order >= 0) right.Advance();
  }
}

}  // namespace keel::ctl
