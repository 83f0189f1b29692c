#pragma once

// Reads the parts of an etcd database one by one. Damage is reported as kDataLoss, with its offset. The definitions are
// in etcd_snapshot.cc.

#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "proto/auth.pb.h"
#include "storage/import/bbolt_image.h"
#include "storage/state/record.h"

namespace keel::storage {

struct EtcdAccounts {
  std::vector<authpb::User> users;
  std::vector<authpb::Role> roles;
  bool enabled = false;
  uint64_t revision = 1;
};
absl::StatusOr<EtcdAccounts> ReadEtcdAccounts(const BboltImage& image);

// Returns the revision to which the history is compacted or is about to be, or -1.
absl::StatusOr<Revision> ReadEtcdCompactRevision(const BboltImage& image);

// Visits the history in order, until the visitor returns an error. A deletion has only its key and mod revision.
using EtcdChangeVisitor = absl::FunctionRef<absl::Status(ChangeId, const KeyValueFields&)>;
absl::Status ForEachEtcdChange(const BboltImage& image, EtcdChangeVisitor visit);

}  // namespace keel::storage
