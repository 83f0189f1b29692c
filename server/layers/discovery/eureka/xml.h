#pragma once

#include <string>
#include "server/frontend/rest/json_fields.h"

namespace keel::server::eureka {

// Writes `value` as Eureka's XML: a field "@x" is an attribute, "$" is the text, and a list repeats its element. A
// field whose name cannot be an element's is left out.
std::string ToXml(const std::string& name, const rest::Json& value);

// Reads such XML as an object whose one field is the root. Texts are strings, and an empty element is left out.
absl::StatusOr<rest::Json> ParseXml(const std::string& text);

}  // namespace keel::server::eureka
