#pragma once

#include <functional>
#include <string>
#include "server/frontend/rest/json_fields.h"

namespace keel::server::consul {

using Filter = std::function<bool(const rest::Json& entry)>;

// Compiles an expression of Consul's filter language. An empty one passes every entry. `sample` is an entry that shows
// the valid selectors and their types: each list has one element, and each map has the one key "*".
absl::StatusOr<Filter> CompileFilter(const std::string& expression, const rest::Json& sample);

}  // namespace keel::server::consul
