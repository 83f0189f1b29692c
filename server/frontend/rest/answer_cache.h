#pragma once

#include <memory>
#include <string>
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "server/transport/net/http_message.h"

namespace keel::server::rest {

// Keeps the latest answer to each list query, because many clients ask the same one after every change. Thread-safe.
class AnswerCache {
 public:
  struct Entry {
    int64_t index = 0;                             // The last change of the query's keys.
    int64_t checked_at = 0;                        // The store's revision at which `index` was found.
    std::shared_ptr<const HttpResponse> response;  // Null if nobody has needed the answer at `index`.
  };

  // Returns an empty entry for an unknown query.
  Entry Find(const std::string& query) {
    absl::MutexLock lock(&mu_);
    const auto found = entries_.find(query);
    return found == entries_.end() ? Entry() : found->second;
  }

  void Put(const std::string& query, Entry entry) {
    if (BytesOf(query, entry) > kBytesMax) entry.response = nullptr;
    absl::MutexLock lock(&mu_);
    if (const auto old = entries_.extract(query)) bytes_ -= BytesOf(query, old.mapped());
    if (bytes_ + BytesOf(query, entry) > kBytesMax) {
      entries_.clear();
      bytes_ = 0;
    }
    bytes_ += BytesOf(query, entry);
    entries_.emplace(query, std::move(entry));
  }

 private:
  static constexpr size_t kBytesMax = 32u << 20;
  static constexpr size_t kEntryOverheadBytes = 512;

  static size_t BytesOf(const std::string& query, const Entry& entry) {
    return kEntryOverheadBytes + query.size() + (entry.response == nullptr ? 0 : entry.response->body.capacity());
  }

  absl::Mutex mu_;
  absl::flat_hash_map<std::string, Entry> entries_ ABSL_GUARDED_BY(mu_);
  size_t bytes_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace keel::server::rest
