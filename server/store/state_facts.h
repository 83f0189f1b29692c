#pragma once

#include "storage/state/auth_book.h"
#include "storage/state/namespace_book.h"
#include "storage/state/state_store.h"

namespace keel::server {

// What a layer may know of this member's state besides its keys. The methods are those of StateStore. Thread-safe.
class StateFacts {
 public:
  explicit StateFacts(const storage::StateStore* state) : state_(*state) {}

  storage::Revision current_revision() const { return state_.current_revision(); }
  storage::AppliedPosition applied() const { return state_.applied(); }
  std::vector<storage::MemberRecord> members() const { return state_.members(); }
  storage::StoredMembership membership() const { return state_.membership(); }
  std::optional<storage::LeaseRecord> Lease(storage::LeaseId id) const { return state_.Lease(id); }
  std::vector<std::string> LeaseKeys(storage::LeaseId id) const { return state_.LeaseKeys(id); }
  std::shared_ptr<const storage::NamespaceBook> namespaces() const { return state_.namespaces(); }
  std::optional<storage::NamespaceUse> UseOf(const std::string& prefix) const { return state_.UseOf(prefix); }

  // Returns a number that changes with every user and role, or nullopt while authentication is off.
  std::optional<uint64_t> rights_revision() const {
    const std::shared_ptr<const storage::AuthBook> book = state_.auth();
    return book->enabled() ? std::optional(book->revision()) : std::nullopt;
  }

 private:
  const storage::StateStore& state_;
};

}  // namespace keel::server
