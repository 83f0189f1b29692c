#pragma once

// Reduces what people add to a format, such as comments, templates and placeholders, to what its parser and a schema
// can judge. Lines keep their numbers.

#include <optional>
#include <string>
#include <vector>

#include "document/json.h"

namespace keel::document {

std::string WithoutJsonComments(std::string text);
// REQUIRES: the text has no comments.
std::string WithoutTrailingCommas(std::string text);

struct MaskedTemplate {
  std::string text;
  bool has_directives = false;  // Conditions, loops or inclusions decide which lines the result has.
};
// Removes the directives of Go, Jinja and ERB templates, and replaces their expressions and each ${NAME} by a number.
// The result keeps only the first branch of each conditional directive.
MaskedTemplate MaskTemplate(const std::string& text);

// Returns the values that a scalar such as "${PORT:8080}" may have by its default. The list is empty if there is no
// default, or if the scalar comes from a masked expression. Returns nullopt for any other value.
std::optional<std::vector<Json>> ReadingsOfPlaceholder(const Json& value);

// Returns whether Spring activates the document only for some profiles or platforms, and removes the keys that say so.
bool TakeSpringActivation(Json* document);

}  // namespace keel::document
