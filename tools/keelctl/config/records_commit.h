#pragma once

// Connects the rules of the module records to the client library.

#include <vector>

#include "keel/kv.h"
#include "records/kv.h"

namespace keel::ctl {

std::vector<records::Pair> ToPairs(const std::vector<KeyValue>& kvs);
absl::StatusOr<records::TxnResult> CommitRecords(Kv& kv, const records::Txn& txn, const CallOptions& call = {});

}  // namespace keel::ctl
