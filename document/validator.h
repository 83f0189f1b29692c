#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "document/schema.h"

namespace keel::document {

// Returns up to 20 ways in which `value` breaks the schema, each as "<root>[key][0]: problem", or none if it is valid.
// An error means that there is no verdict, because references form a cycle or the work exceeds a limit.
absl::StatusOr<std::vector<std::string>> Validate(const Schema& schema, const Json& value);

}  // namespace keel::document
