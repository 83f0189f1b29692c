#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
#include "storage/state/read_view.h"

namespace keel::server {

// The keyspace with one command's changes on top. Reads see earlier writes, and a key may change any number of times.
// Apply then stores the net effect in one revision. After a failed read the key looks absent, and status() has the
// error. Not thread-safe.
class Overlay {
 public:
  struct Stored {
    std::string value;
    int64_t create = 0;
    int64_t mod = 0;
    int64_t lease = 0;
    int64_t new_lease_seconds = 0;  // If not zero, apply grants a lease of this TTL for the key.
  };
  using Changes = std::map<std::string, std::optional<Stored>, std::less<>>;  // Nullopt deletes a key that exists.

  explicit Overlay(const storage::KeyspaceReader* base) : base_(*base) {}

  std::optional<Stored> Get(const std::string& key);
  bool Has(const std::string& key);
  // Returns nullopt if the key is absent or holds no such message.
  template <typename Message>
  std::optional<Message> Load(const std::string& key) {
    const std::optional<Stored> stored = Get(key);
    Message message;
    if (!stored.has_value() || !message.ParseFromString(stored->value)) return std::nullopt;
    return message;
  }
  // Visits the keys that begin with `prefix` in order, without the prefix, until `visit` returns false. It must not
  // write. The keys before `prefix` + `first` are left out.
  void ForEach(const std::string& prefix, absl::FunctionRef<bool(std::string_view)> visit,
               const std::string& first = "");
  std::vector<std::string> Below(const std::string& prefix);
  // Counts the keys that begin with `prefix`. It visits only those that this command has changed.
  int64_t Count(const std::string& prefix);

  // The key gets no lease, or a new one of its own.
  const Stored& Put(const std::string& key, std::string value, int64_t lease_seconds = 0);
  void Delete(const std::string& key);
  // Deletes the key and revokes its lease.
  void DeleteWithLease(const std::string& key);
  void DiscardChanges();
  // Says that the command has done only a part of its work, so that its proposer sends it again.
  void MarkUnfinished() { is_unfinished_ = true; }
  // Lets the limits of namespaces refuse the changes, even if the command passes a full store.
  void EnforceLimits() { enforces_limits_ = true; }

  int64_t revision() const { return base_.revision().value() + 1; }  // The revision that the changes will get.
  const absl::Status& status() const { return status_; }
  const Changes& changes() const { return changes_; }
  const std::set<storage::LeaseId>& revoked() const { return revoked_; }
  bool is_unfinished() const { return is_unfinished_; }
  bool enforces_limits() const { return enforces_limits_; }

 private:
  std::optional<storage::KeyFacts> FindInBase(const std::string& key);

  const storage::KeyspaceReader& base_;
  absl::Status status_;
  Changes changes_;
  std::set<storage::LeaseId> revoked_;
  bool is_unfinished_ = false;
  bool enforces_limits_ = false;
};

}  // namespace keel::server
