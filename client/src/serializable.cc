#include "client/src/serializable.h"

#include <algorithm>

namespace keel::client {

bool IsSerializable(const etcdserverpb::RangeRequest& request) { return request.serializable(); }

bool IsSerializable(const etcdserverpb::TxnRequest& request) {
  const auto is_serializable = [](const etcdserverpb::RequestOp& op) {
    return op.has_request_txn() ? IsSerializable(op.request_txn()) : op.request_range().serializable();
  };
  return std::all_of(request.success().begin(), request.success().end(), is_serializable) &&
         std::all_of(request.failure().begin(), request.failure().end(), is_serializable);
}

void SetSerializable(bool serializable, etcdserverpb::RangeRequest* request) {
  request->set_serializable(serializable);
}

void SetSerializable(bool serializable, etcdserverpb::TxnRequest* request) {
  for (auto* ops : {request->mutable_success(), request->mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *ops) {
      if (op.has_request_range()) SetSerializable(serializable, op.mutable_request_range());
      if (op.has_request_txn()) SetSerializable(serializable, op.mutable_request_txn());
    }
  }
}

}  // namespace keel::client
