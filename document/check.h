#pragma once

// Checks the syntax of a configuration file, and its contents against a JSON Schema.

#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace keel::document {

struct NamedText {
  std::string name;  // The file's name. Its ending says whether the text is YAML or JSON.
  std::string text;
};

struct Finding {
  int line = 0;  // It counts from 1, and is 0 if the place is unknown.
  std::string message;
};

struct CheckOptions {
  absl::Duration time_max = absl::Seconds(20);  // The limit applies to all documents of the file together.
  std::vector<Finding>* findings = nullptr;     // If the check fails, it adds at least one finding here.
};

// Returns true if the name ends with .json, .yaml or .yml, ignoring case.
bool IsDocumentName(const std::string& name);

// Checks that `file` is well-formed and, unless `schema` is null, that each of its documents is valid. kInvalidArgument
// names the file, the place and the rule, with one finding on each line. `unchecked` gets a sentence for each part of
// the schema that has no effect.
absl::Status CheckDocument(const NamedText& file, const NamedText* schema, std::set<std::string>* unchecked,
                           const CheckOptions& options = {});

}  // namespace keel::document
