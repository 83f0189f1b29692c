#pragma once

// Checks the syntax of a configuration file, and its contents against a JSON Schema.

#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace keel::document {

struct NamedText {
  std::string name;  // The file's name. Its ending gives the format.
  std::string text;
};

struct Finding {
  int line = 0;  // It counts from 1, and is 0 if the place is unknown.
  std::string message;
};

struct CheckOptions {
  absl::Duration time_max = absl::Seconds(20);  // The limit applies to all documents of the file together.
  std::vector<Finding>* findings = nullptr;     // If the check fails, it adds at least one finding here.
  std::set<std::string>* warnings = nullptr;    // It gets a sentence for each form that only some parsers accept.
  int* validated = nullptr;                     // It is incremented if the schema is applied.
  const NamedText* base = nullptr;  // The file of which this one overrides a part, as a profile of Spring does.
};

// Returns true if the name ends with .json, .yaml or .yml, ignoring case. A schema can apply to such a file.
bool IsDocumentName(const std::string& name);
// Returns true for those names, and for the other formats whose syntax is checked.
bool HasKnownFormat(const std::string& name);

// Checks that `file` is well-formed and, unless `schema` is null, that each of its documents is valid. kInvalidArgument
// names the file, the place and the rule, with one finding on each line. `unchecked` gets a sentence for each part of
// the schema that has no effect, and for a file or value that it cannot judge.
absl::Status CheckDocument(const NamedText& file, const NamedText* schema, std::set<std::string>* unchecked,
                           const CheckOptions& options = {});

}  // namespace keel::document
