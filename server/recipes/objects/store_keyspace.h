#pragma once

#include "server/recipes/blocking_store.h"
#include "server/recipes/objects/deletion_finder.h"
#include "server/recipes/objects/keyspace.h"

namespace keel::server::objects {

// The member's keys, as one caller may use them. Owned by a thread that may wait for the store.
class StoreKeyspace final : public MemberKeyspace {
 public:
  StoreKeyspace(Store* store, const Caller& caller) : store_(*store), caller_(caller) {}

  absl::StatusOr<Page> Read(const Span& span, int64_t revision, int64_t limit) override;
  absl::StatusOr<std::string> ReadPart(const std::string& key, int64_t revision) override;
  absl::StatusOr<records::TxnResult> Commit(const records::Txn& txn) override;
  absl::StatusOr<bool> HasLease(int64_t id) override;
  absl::StatusOr<std::string> Execute(FamilyRequest request) override;

  // Searches the history up to `last`, a revision that Read() has returned.
  absl::StatusOr<Deletions> FindDeletions(const Selection& selection, int64_t last);
  // Returns the revision of the last step, which the member has applied.
  int64_t reached() const { return reached_; }

 private:
  // A step returns its reply memory before the next one waits for some.
  BlockingStore Step() const { return {&store_, caller_}; }

  Store& store_;
  const Caller& caller_;
  int64_t reached_ = 0;
};

}  // namespace keel::server::objects
