#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "document/schema.h"

namespace keel::document {

// Returns up to 20 ways in which `value` breaks the schema, each as "<root>[key][0]: problem", or none if it is valid.
// An error means that there is no verdict, because references form a cycle or the work exceeds a limit.
// `time_max` counts from `began`. With `resolves_placeholders`, a scalar such as "${PORT:8080}" is also valid if its
// default is, or if it has none.
absl::StatusOr<std::vector<std::string>> Validate(const Schema& schema, const Json& value,
                                                  absl::Duration time_max = absl::Seconds(20),
                                                  absl::Time began = Clock::Real().Now(),
                                                  bool resolves_placeholders = false);

}  // namespace keel::document
