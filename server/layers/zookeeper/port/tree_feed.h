#pragma once

#include <deque>
#include <functional>
#include <memory>
#include "absl/functional/function_ref.h"
#include "server/layers/zookeeper/model/records.h"
#include "server/store/store.h"

namespace keel::server::zookeeper {

// The tree at one revision.
struct TreeView {
  std::shared_ptr<const CheckedView> keys;
  int64_t zxid = 0;

  int64_t revision() const { return keys->revision().value(); }
};

// Hands out views of the tree, each after the news of exactly the commands that it shows. So a reply never overtakes a
// notification, and a new watch misses no change. Not thread-safe.
class TreeFeed {
 public:
  // `ready` is called on any thread when Next() should be called. It must only schedule that.
  TreeFeed(Store* store, std::function<void()> ready) : store_(*store), ready_(std::move(ready)) {}

  // Delivers news, and returns the view that they lead to, or nullopt if some are still on their way. After an error,
  // no connection may go on: news are lost, the tree is closed, or `reader` has no right to it.
  absl::StatusOr<std::optional<TreeView>> Next(const Caller& reader, absl::FunctionRef<void(const News&)> deliver);
  // Stops following the tree. Next() then begins at the current revision.
  void Close();

 private:
  absl::Status Open();
  absl::Status LoadHead();
  absl::Status Poll();

  Store& store_;
  const std::function<void()> ready_;
  std::unique_ptr<CheckedWatch> watch_;  // It watches the head key.
  std::deque<mvccpb::KeyValue> heads_;   // These are received, but not delivered.
  std::shared_ptr<const CheckedView> next_view_;
  int64_t delivered_revision_ = 0;
  Head head_;
};

}  // namespace keel::server::zookeeper
