#pragma once

// The values of JSON Schema's "format" that Keel can check.

#include <string>

namespace keel::document {

using FormatCheck = bool (*)(const std::string& text);

// Returns null for a format that Keel cannot check.
FormatCheck FindFormat(const std::string& name);

}  // namespace keel::document
