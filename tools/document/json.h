#pragma once

// Reads JSON and YAML texts as JSON values.

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::document {

using Json = nlohmann::json;

// Both functions refuse duplicate keys and deep nesting with kInvalidArgument.
absl::StatusOr<Json> ReadJson(const std::string& text);
// Returns one value for each document. Scalars get the types of YAML 1.2's core schema.
absl::StatusOr<std::vector<Json>> ReadYaml(const std::string& text);

// Returns a number's value. The type holds every 64-bit integer and every double exactly.
long double NumberOf(const Json& number);
// Divides the numbers as the decimals that they were written as, so that 19.99 is a multiple of 0.01.
// REQUIRES: `divisor` is positive and finite.
bool IsMultiple(const Json& number, const Json& divisor);
// Returns a text that is the same for two values exactly if JSON Schema calls them equal, as it does 1 and 1.0.
std::string CanonicalText(const Json& value);
// Returns the value for a message, shortened if it is long.
std::string Excerpt(const Json& value);

}  // namespace keel::document
