#include "server/store/undone.h"

#include "server/cluster/joining/layout.h"

namespace keel::server {

int64_t UndoneAt(const Store& store, uint64_t known) {
  const joining::Rollback rollback = LayoutOf(**store.Read(Caller::Internal(), {})).rollback();
  const auto revision = static_cast<uint64_t>(rollback.revision());
  // If the revisions were kept, a lost one looks like a future one. It counts as lost while locks wait.
  return known < revision || (known > revision && rollback.grace_millis() > 0) ? rollback.revision() : 0;
}

bool IsInLockGrace(const Store& store) {
  return LayoutOf(**store.Read(Caller::Internal(), {})).rollback().grace_millis() > 0;
}

}  // namespace keel::server
