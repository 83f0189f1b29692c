#include "server/layers/zookeeper/port/tree_feed.h"

#include "base/status_macros.h"
#include "raft/mutant.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/model/tree.h"

namespace keel::server::zookeeper {

absl::StatusOr<std::optional<TreeView>> TreeFeed::Next(const Caller& reader,
                                                       absl::FunctionRef<void(const News&)> deliver) {
  if (next_view_ == nullptr) next_view_ = std::make_shared<CheckedView>(store_.Look(kTreePrefix));
  // The rights are checked after the view is taken, so they are at least as new.
  KEEL_RETURN_IF_ERROR(store_.Authorize(reader, NeedsOfTree(Access::kRead)));
  KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> head, next_view_->Find(kHeadKey));
  const int64_t shown = head.has_value() ? head->mod.revision.value() : 0;
  if (watch_ == nullptr) {
    KEEL_RETURN_IF_ERROR(Open());
    delivered_revision_ = shown;
  }
  KEEL_RETURN_IF_ERROR(Poll());
  while (delivered_revision_ < shown && !heads_.empty()) {
    News news;
    JuteReader in(heads_.front().value());
    if (!in.Read(head_) || head_.closed_by != 0) return absl::AbortedError("the tree is being replaced");
    // Clients learn of the changes when they reconnect and restore their watches.
    if (!in.Read(news)) return absl::AbortedError("one write has caused too many bytes of notifications");
    deliver(news);
    delivered_revision_ = heads_.front().mod_revision();
    heads_.pop_front();
    KEEL_RETURN_IF_ERROR(Poll());
  }
  if (delivered_revision_ < shown) {
    if (!KEEL_MUTANT(kReplyBeforeEvents)) return std::nullopt;
    KEEL_RETURN_IF_ERROR(LoadHead());
  }
  if (!heads_.empty()) {
    if (heads_.front().mod_revision() <= next_view_->revision().value()) return absl::AbortedError("the tree is gone");
    ready_();
  }
  if (delivered_revision_ > shown) return absl::AbortedError("the tree is gone");
  return TreeView{std::exchange(next_view_, nullptr), head_.zxid};
}

absl::Status TreeFeed::Open() {
  watch_ = store_.OpenWatch(Caller::Internal(), {.ready = ready_});
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(kHeadKey);
  request.mutable_create_request()->set_start_revision(next_view_->revision().value() + 1);
  store_.Execute(Caller::Internal(), request, watch_.get(), [](const absl::Status&) {});
  return LoadHead();
}

absl::Status TreeFeed::LoadHead() {
  Overlay keys(next_view_.get());
  head_ = Load<Head>(keys, kHeadKey).value_or(Head());
  return keys.status();
}

// Takes one response at a time, so that a backlog stays in the watch hub, which bounds it.
absl::Status TreeFeed::Poll() {
  for (etcdserverpb::WatchResponse response; heads_.empty() && watch_->Next(&response); response.Clear()) {
    if (response.canceled()) return absl::AbortedError("this member has missed changes of the tree");
    for (mvccpb::Event& event : *response.mutable_events()) heads_.push_back(std::move(*event.mutable_kv()));
  }
  return absl::OkStatus();
}

void TreeFeed::Close() {
  watch_ = nullptr;
  next_view_ = nullptr;
  heads_.clear();
}

}  // namespace keel::server::zookeeper
