#pragma once

// A JSON Schema whose keywords are well-formed and whose references are resolved. validator.h applies it.

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "document/json.h"
#include "document/pattern.h"

namespace keel::document {

enum class Draft : uint8_t { k4, k6, k7, k2019, k2020 };

// The root of a schema, or a subschema with an "$id". Anchors and pointers are relative to it.
struct SchemaResource {
  std::string uri;
  Draft draft = Draft::k7;
  const Json* root = nullptr;
  std::map<std::string, const Json*> anchors;
  std::map<std::string, const Json*> dynamic_anchors;  // "$recursiveAnchor" is stored under the empty name.
};

struct Subschema {
  struct Reference {
    const Json* target = nullptr;
    // If true, the reference resolves to `anchor` in the outermost resource of the dynamic scope that defines it.
    bool is_dynamic = false;
    std::string anchor;
  };

  // Returns the keyword's value, or null if the keyword is absent or has no effect.
  const Json* Find(const std::string& keyword) const {
    const auto found = keywords.find(keyword);
    return found == keywords.end() ? nullptr : found->second;
  }

  const SchemaResource* resource = nullptr;
  std::map<std::string, const Json*> keywords;
  std::vector<Reference> references;
};

// A compiled schema. All its raw pointers point into `root` or `resources`.
struct Schema {
  std::unique_ptr<const Json> root;
  std::map<std::string, SchemaResource> resources;
  std::map<const Json*, Subschema> subschemas;
  std::map<std::string, Pattern> patterns;
  // Warnings about parts of the schema that look like rules but have no effect.
  std::set<std::string> unchecked;
};

// Compiles `json`. Without "$schema" it assumes draft 7, or 2020-12 if there are newer keywords. Returns
// kInvalidArgument for a malformed keyword, an unknown draft, or a reference to another document (never fetched).
absl::StatusOr<Schema> CompileSchema(const Json& json);

}  // namespace keel::document
