#pragma once

#include <string>

#include "absl/status/statusor.h"

namespace keel::server::archive::s3 {

// An object, or a prefix of objects.
struct Address {
  std::string bucket;
  std::string key;  // It has no slash at either end, and is empty for the whole bucket.

  Address Child(const std::string& name) const { return {bucket, key.empty() ? name : key + "/" + name}; }
  std::string ToString() const { return "s3://" + bucket + "/" + key; }
};

// Returns true if `name` begins with any URL scheme, and so must not be taken for a path.
bool IsUrl(const std::string& name);
// Parses s3://BUCKET[/PREFIX]. Other schemes are kInvalidArgument.
absl::StatusOr<Address> ParsePrefix(const std::string& url);
// Parses s3://BUCKET/KEY.
absl::StatusOr<Address> ParseObject(const std::string& url);

}  // namespace keel::server::archive::s3
