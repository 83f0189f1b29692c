#pragma once

// Checks the syntax of the formats that have no schema. Each function returns kInvalidArgument with a line number for a
// malformed text, and kUnimplemented if it cannot judge the text.

#include <string>

#include "absl/status/status.h"

namespace keel::document {

absl::Status CheckToml(const std::string& text);
// It reads no external entity.
absl::Status CheckXml(const std::string& text);
// Refuses what java.util.Properties refuses.
absl::Status CheckProperties(const std::string& text);
// Refuses a text of any format that has the marker lines of an unresolved merge.
absl::Status CheckNoMergeConflict(const std::string& text);

}  // namespace keel::document
