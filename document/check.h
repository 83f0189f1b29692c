#pragma once

// Checks the syntax of a configuration file, and its contents against a JSON Schema.

#include <set>
#include <string>

#include "absl/status/status.h"

namespace keel::document {

struct NamedText {
  std::string name;  // The file's name. Its ending says whether the text is YAML or JSON.
  std::string text;
};

// Returns true if the name ends with .json, .yaml or .yml, ignoring case.
bool IsDocumentName(const std::string& name);

// Checks that `file` is well-formed and, unless `schema` is null, that each of its documents is valid. kInvalidArgument
// names the file, the place and the rule, with one finding on each line. `unchecked` gets a sentence for each part of
// the schema that has no effect.
absl::Status CheckDocument(const NamedText& file, const NamedText* schema, std::set<std::string>* unchecked);

}  // namespace keel::document
