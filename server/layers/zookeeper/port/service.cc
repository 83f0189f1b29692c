#include "server/layers/zookeeper/port/service.h"

#include "base/log.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/port/conversation.h"
#include "server/store/broken_key.h"
#include "server/store/undone.h"

namespace keel::server::zookeeper {
namespace {

constexpr int kStepsPerTurn = 1024;
constexpr absl::Duration kTimePerTurn = absl::Milliseconds(5);

}  // namespace

void Service::Latency::Add(absl::Duration took) {
  const int64_t millis = absl::ToInt64Milliseconds(took);
  min_millis = ++count == 1 ? millis : std::min(min_millis, millis);
  max_millis = std::max(max_millis, millis);
  total += took;
}

Service::Service(Options options, Host host, Store* store)
    : options_(std::move(options)),
      host_(std::move(host)),
      store_(*store),
      memory_("ZooKeeper memory", static_cast<int64_t>(options_.memory_bytes_max / kMemoryUnitBytes)) {}

Service::~Service() = default;

std::shared_ptr<Conversation> Service::Accept(Peer peer, std::function<void()> on_change) {
  const uint64_t number = ++last_number_;
  ++counts_.connections;
  return conversations_[number] = std::make_shared<Conversation>(this, number, std::move(peer), std::move(on_change));
}

void Service::Tick() {
  const absl::Time now = store_.clock().Now();
  for (auto next = conversations_.begin(); next != conversations_.end();) std::shared_ptr(next++->second)->Tick(now);
  // Those that have waited longest get the rate's next tokens.
  for (const auto& [since, number] : std::exchange(throttled_, {})) {
    const std::shared_ptr<Conversation> conversation = Find(number);
    if (conversation == nullptr) continue;
    conversation->RetryThrottled();
    if (queued_.insert(number).second) queue_.push_back(number);
    RequestTurn();
  }
  counts_.watches = watches_.size();
}

void Service::AbortAll() {
  while (!conversations_.empty()) std::shared_ptr(conversations_.begin()->second)->Abort();
  feed_.Close();
}

void Service::Wake(uint64_t number) {
  awake_.insert(number);
  RequestTurn();
}

void Service::RequestTurn() {
  if (!is_turn_requested_.exchange(true)) host_.post([this] { Turn(); });
}

void Service::Turn() {
  is_turn_requested_ = false;
  if (conversations_.empty()) {
    awake_.clear();
    return feed_.Close();
  }
  const auto next = feed_.Next({.port_user = &options_.user}, [this](const News& news) { Deliver(news); });
  if (!next.ok()) {
    NoteRefusal("all", next.status());
    return AbortAll();
  }
  const std::optional<TreeView>& tree = *next;
  if (!tree.has_value()) return;
  for (const uint64_t number : std::exchange(awake_, {})) {
    const std::shared_ptr<Conversation> conversation = Find(number);
    if (conversation == nullptr) continue;
    if (!conversation->HasRequests()) {
      conversation->Advance(*tree);
    } else if (queued_.insert(number).second) {
      queue_.push_back(number);
    }
  }
  ServeQueue(*tree);
}

void Service::ServeQueue(const TreeView& tree) {
  const absl::Time end = store_.clock().Now() + kTimePerTurn;
  for (int steps = 0; !queue_.empty(); queue_.pop_front()) {
    if (steps >= kStepsPerTurn || store_.clock().Now() >= end) return RequestTurn();
    queued_.erase(queue_.front());
    if (const std::shared_ptr<Conversation> conversation = Find(queue_.front())) steps += conversation->Advance(tree);
  }
}

void Service::Deliver(const News& news) {
  for (const Event& event : news.events) {
    const auto acl = static_cast<size_t>(event.acl);
    if (watches_.size() == 0 || acl >= news.acls.size()) break;
    for (const uint64_t number : watches_.Fire(event.type, event.path)) {
      awake_.insert(number);
      Find(number)->OnEvent(event, news.acls[acl]);
    }
  }
  for (auto each = sessions_.lower_bound({news.session, 0}); each != sessions_.end() && each->first == news.session;
       ++each) {
    awake_.insert(each->second);
    Find(each->second)->OnSessionChanged();
  }
}

std::shared_ptr<Conversation> Service::Find(uint64_t number) const {
  const auto found = conversations_.find(number);
  return found == conversations_.end() ? nullptr : found->second;
}

bool Service::HasRolledBackSession(const TreeView& tree) {
  const int64_t rollback = UndoneAt(store_, 0);
  if (rollback == settled_rollback_) return false;
  Overlay keys(tree.keys.get());
  bool is_left = false;
  const absl::Status read = tree.keys->ForEach(
      kSessionPrefix, PrefixEnd(kSessionPrefix), [&](std::string_view key, const storage::KeyFacts& facts) {
        is_left = facts.mod.revision.value() <= rollback && EndIfExpired(keys, std::string(key), rollback).has_value();
        return !is_left;
      });
  if (is_left || !read.ok() || !keys.status().ok()) return true;
  settled_rollback_ = rollback;
  return false;
}

bool Service::KeepsReusableNode(const TreeView& tree, int64_t session) const {
  Overlay keys(tree.keys.get());
  const int64_t lease = keys.Get(LeaseKey(session)).value_or(Overlay::Stored()).lease;
  const std::optional<int64_t> broken = FindBrokenKey(store_, lease);
  if (!broken.has_value()) return false;
  int nodes = 0;
  bool is_reusable = false;
  keys.ForEach(EphemeralPrefix(session), [&](std::string_view path) {
    const int64_t created = keys.Get(NodeKey(path)).value_or(Overlay::Stored()).create;
    is_reusable = ++nodes > 1 || created != *broken || !HasSequence(path);
    return !is_reusable;
  });
  return is_reusable || !keys.status().ok();
}

void Service::NoteRefusal(const std::string& client, const absl::Status& why) {
  ++counts_.refused;
  const absl::Time now = store_.clock().Now();
  if (now < next_warning_) return;
  next_warning_ = now + absl::Seconds(1);
  std::string reason(why.message());
  if (absl::IsPermissionDenied(why) || why == errors::kUserNameEmpty()) {
    reason = "authentication is on, and --zookeeper-user='" + options_.user +
             "' names no user with a right to the prefix " + kTreePrefix;
  }
  KEEL_LOG_WARN("refused a ZooKeeper client", {{"client", client}, {"reason", reason}});
}

}  // namespace keel::server::zookeeper
