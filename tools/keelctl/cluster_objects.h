#pragma once

#include <utility>

#include "keel/client.h"
#include "server/member/object_model.h"

namespace keel::ctl {

namespace objects = server::objects;

// The keys and objects of a cluster, which may be etcd or an older Keel. Owned by one thread.
class ClusterObjects final : public objects::Keyspace {
 public:
  explicit ClusterObjects(Client& client, CallOptions call = {}) : client_(client), call_(std::move(call)) {}

  absl::StatusOr<Page> Read(const objects::Span& span, int64_t revision, int64_t limit) override;
  // The transaction is repeated if its answer is lost.
  absl::StatusOr<records::TxnResult> Commit(const records::Txn& txn) override;
  absl::StatusOr<bool> HasLease(int64_t id) override;

  // These ask a member, and give kUnimplemented if no endpoint knows objects.
  objects::Lister lister();
  objects::Writer writer();

 private:
  Client& client_;
  const CallOptions call_;
};

}  // namespace keel::ctl
