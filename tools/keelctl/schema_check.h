#pragma once

// Syntax and JSON Schema checks of configuration files.

#include <string>

#include "absl/status/status.h"

namespace keel::ctl {

struct NamedText {
  std::string name;  // Of the file; for messages.
  std::string text;
};

enum class DocumentSyntax { kJson, kYaml };

// Checks that `document` is well-formed and, unless `schema` is null, that it is valid against that JSON Schema (draft
// 7, or 4 if the schema says so). References to other documents are refused, not fetched. kInvalidArgument names the
// file, the place and the rule, one finding a line. Forks, so the process should have no other threads yet.
absl::Status CheckDocument(const NamedText& document, DocumentSyntax syntax, const NamedText* schema);

}  // namespace keel::ctl
