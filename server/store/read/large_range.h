#pragma once

// Serves a Range whose reply exceeds --max-reply-bytes. The range is read twice at one revision, in slices: first to
// compute gRPC's length prefix, then to send the data at the client's pace. No read view is held between slices, so a
// compaction past that revision fails the call.

#include "proto/etcdserver_kv.pb.h"
#include "server/store/read/wire_reply.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Whether the reply can be sent in parts, which needs key order and a transport that supports it.
bool MaySendInParts(const Caller& caller, const etcdserverpb::RangeRequest& request);

// Fills `reply` with the response header and a tail that reads the keys on demand. The caller must already have waited
// for any read index, and `parts` must outlive the tail. Fails like Range, or with kResourceExhausted above protobuf's
// limit of 2 GiB.
void ReadLargeRange(const StoreParts* parts, const Caller& caller, const etcdserverpb::RangeRequest& request,
                    WireReply* reply, Done done);

}  // namespace keel::server
