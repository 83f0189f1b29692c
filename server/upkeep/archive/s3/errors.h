#pragma once

#include "absl/status/status.h"
#include "server/upkeep/archive/s3/http.h"

namespace keel::server::archive::s3 {

// Returns the error for a response of S3 or STS that is not the expected one. Pure.
//   kUnavailable         another attempt may succeed
//   kUnauthenticated     the credentials have expired
//   kPermissionDenied    the credentials are wrong or lack a right
//   kAborted             the object is in a cold storage class
//   kNotFound            the bucket exists, but the object does not
//   kOutOfRange          the object ends before the requested range
//   kFailedPrecondition  anything else, including a missing bucket, which must not pass for an empty archive
absl::Status ErrorIn(const Request& request, const Response& response);

}  // namespace keel::server::archive::s3
