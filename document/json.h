#pragma once

// Reads JSON and YAML texts as JSON values.

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::document {

using Json = nlohmann::json;

// ReadJson() and ReadYaml() return kInvalidArgument for duplicate keys and for nesting that is too deep.
absl::StatusOr<Json> ReadJson(const std::string& text);
// Returns one value for each document. Scalars get the types of YAML 1.2's core schema.
absl::StatusOr<std::vector<Json>> ReadYaml(const std::string& text, std::string* warning = nullptr);
// Returns the value that the text would have as an unquoted scalar.
Json PlainScalar(const std::string& text);

// Returns a number's value. The type holds every 64-bit integer and every double exactly.
long double NumberOf(const Json& number);
// Returns whether `number` is a multiple of `divisor`. It uses decimal arithmetic, so 19.99 is a multiple of 0.01.
// REQUIRES: `divisor` is positive and finite.
bool IsMultiple(const Json& number, const Json& divisor);
// Returns a canonical form. Two values have the same one exactly if JSON Schema treats them as equal, like 1 and 1.0.
std::string CanonicalText(const Json& value);
// Formats the value for an error message, shortened if it is long.
std::string Excerpt(const Json& value);

}  // namespace keel::document
