#pragma once

// A JSON Schema whose keywords are well-formed and whose references are resolved. validator.h applies it.

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "tools/document/json.h"
#include "tools/document/pattern.h"

namespace keel::document {

enum class Draft : uint8_t { k4, k6, k7, k2019, k2020 };

// The root of a schema, or a subschema with an "$id". Anchors and pointers are relative to it.
struct SchemaResource {
  std::string uri;
  Draft draft = Draft::k7;
  const Json* root = nullptr;
  std::map<std::string, const Json*> anchors;
  std::map<std::string, const Json*> dynamic_anchors;  // "$recursiveAnchor" has the empty name.
};

struct Subschema {
  struct Reference {
    const Json* target = nullptr;
    // A dynamic reference leads to the outermost resource in the evaluation that has this dynamic anchor.
    bool is_dynamic = false;
    std::string anchor;
  };

  // Returns the value of a keyword that is in force, or null.
  const Json* Find(const std::string& keyword) const {
    const auto found = keywords.find(keyword);
    return found == keywords.end() ? nullptr : found->second;
  }

  const SchemaResource* resource = nullptr;
  std::map<std::string, const Json*> keywords;
  std::vector<Reference> references;
};

// All pointers lead into `root` or `resources`.
struct Schema {
  std::unique_ptr<const Json> root;
  std::map<std::string, SchemaResource> resources;
  std::map<const Json*, Subschema> subschemas;
  std::map<std::string, Pattern> patterns;
  // Each sentence names something that looks like a rule but has no effect.
  std::set<std::string> unchecked;
};

// A schema without "$schema" is of draft 7, or of 2020-12 if it has keywords that draft 7 lacks. kInvalidArgument names
// a malformed keyword, an unknown draft, or a reference to another document, which is never fetched.
absl::StatusOr<Schema> CompileSchema(const Json& json);

}  // namespace keel::document
