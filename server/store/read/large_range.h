#pragma once

// The reply to a Range that is larger than --max-reply-bytes. The range is read twice at one revision, in slices: first
// to learn the length of the message, which gRPC sends ahead of it, then part by part as the client takes the parts.
// Like RangeStream it holds no view between slices, so a compaction past its revision ends the call.

#include "proto/etcdserver_kv.pb.h"
#include "server/store/read/wire_reply.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Whether `request` can be answered so: it is in key order, and the transport sends a message in parts.
bool MaySendInParts(const Caller& caller, const etcdserverpb::RangeRequest& request);

// Makes `reply` a header and a tail. The call has passed its read gate; `parts` outlives the tail. Errors are those of
// Range; kResourceExhausted if the message would exceed 2 GiB, which no protocol buffer may.
void ReadLargeRange(const StoreParts* parts, const Caller& caller, const etcdserverpb::RangeRequest& request,
                    WireReply* reply, Done done);

}  // namespace keel::server
