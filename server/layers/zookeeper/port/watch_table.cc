#include "server/layers/zookeeper/port/watch_table.h"

namespace keel::server::zookeeper {
namespace {

constexpr size_t kWatchOverheadBytes = 200;

}  // namespace

void WatchTable::Add(uint64_t connection, const std::string& path, WatchKinds kinds) {
  auto& [stored_path, watchers] = *by_path_.try_emplace(path).first;
  watchers[connection] |= kinds;
  Watched& watched = by_connection_[connection];
  if (!watched.paths.insert(&stored_path).second) return;
  watched.bytes += path.size() + kWatchOverheadBytes;
  ++size_;
}

bool WatchTable::Has(uint64_t connection, const std::string& path, WatchKinds kinds) const {
  const auto found = by_path_.find(path);
  return found != by_path_.end() && found->second.contains(connection) && (found->second.at(connection) & kinds) != 0;
}

void WatchTable::Remove(uint64_t connection, const std::string& path, WatchKinds kinds) {
  if (!Has(connection, path, kinds)) return;
  const auto found = by_path_.find(path);
  WatchKinds& left = found->second[connection];
  left &= ~kinds;
  if (left != 0) return;
  --size_;
  Watched& watched = by_connection_[connection];
  watched.bytes -= path.size() + kWatchOverheadBytes;
  watched.paths.erase(&found->first);
  if (watched.paths.empty()) by_connection_.erase(connection);
  found->second.erase(connection);
  if (found->second.empty()) by_path_.erase(found);
}

void WatchTable::RemoveAll(uint64_t connection) {
  while (by_connection_.contains(connection)) Remove(connection, **by_connection_[connection].paths.begin(), kAnyWatch);
}

std::set<uint64_t> WatchTable::Fire(EventType type, const std::string& path) {
  std::set<uint64_t> fired;
  const auto collect = [&](absl::string_view at, WatchKinds wanted) {
    const auto found = by_path_.find(at);
    if (found == by_path_.end()) return;
    for (const auto& [connection, kinds] : found->second) {
      if ((kinds & wanted) != 0) fired.insert(connection);
    }
  };
  WatchKinds once = type == EventType::kChildrenChanged ? kChildWatch : kDataWatch;
  if (type == EventType::kDeleted) once |= kChildWatch;
  collect(path, once | kPersistentWatch);
  for (const uint64_t connection : fired) Remove(connection, path, once);
  if (type == EventType::kChildrenChanged) return fired;
  for (size_t end = path.size(); end != 0 && end != std::string::npos; end = path.rfind('/', end - 1))
    collect({path.data(), end}, kRecursiveWatch);
  collect("/", kRecursiveWatch);
  return fired;
}

size_t WatchTable::BytesOf(uint64_t connection) const {
  const auto found = by_connection_.find(connection);
  return found == by_connection_.end() ? 0 : found->second.bytes;
}

}  // namespace keel::server::zookeeper
