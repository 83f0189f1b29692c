#include "document/schema.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "document/formats.h"

namespace keel::document {
namespace {

// The kinds of value that a keyword takes.
enum class Shape : uint8_t {
  kAnnotation,
  kAny,
  kArray,
  kBool,
  kBound,
  kCount,
  kDivisor,
  kItems,
  kNames,
  kNamesMap,
  kNumber,
  kReference,
  kSchema,
  kSchemaList,
  kSchemaMap,
  kSchemaOrNamesMap,
  kString,
  kTypes
};

struct Keyword {
  Shape shape;
  Draft since = Draft::k4;
};

const Keyword* FindKeyword(const std::string& name) {
  using enum Shape;
  static const std::map<std::string, Keyword> keywords = [] {
    std::map<std::string, Keyword> all;
    const auto add = [&](Keyword keyword, const char* names) {
      for (const absl::string_view each : absl::StrSplit(names, ' ')) all.emplace(each, keyword);
    };
    add({kAnnotation},
        "$schema $id id $comment $vocabulary title description default examples deprecated readOnly writeOnly");
    add({kAny}, "const");
    add({kArray}, "enum");
    add({kBool}, "uniqueItems $recursiveAnchor");
    add({kBound}, "exclusiveMinimum exclusiveMaximum");
    add({kCount}, "minLength maxLength minItems maxItems minProperties maxProperties");
    add({kCount, Draft::k2019}, "minContains maxContains");
    add({kDivisor}, "multipleOf");
    add({kItems}, "items");
    add({kNames}, "required");
    add({kNamesMap, Draft::k2019}, "dependentRequired");
    add({kNumber}, "minimum maximum");
    add({kReference}, "$ref");
    add({kReference, Draft::k2019}, "$recursiveRef");
    add({kReference, Draft::k2020}, "$dynamicRef");
    add({kSchema}, "not if then else contains additionalItems additionalProperties propertyNames");
    add({kSchema, Draft::k2019}, "unevaluatedItems unevaluatedProperties");
    add({kSchemaList}, "allOf anyOf oneOf");
    add({kSchemaList, Draft::k2020}, "prefixItems");
    add({kSchemaMap}, "properties patternProperties definitions $defs");
    add({kSchemaMap, Draft::k2019}, "dependentSchemas");
    add({kSchemaOrNamesMap}, "dependencies");
    add({kString}, "pattern format $anchor $dynamicAnchor");
    add({kTypes}, "type");
    return all;
  }();
  const auto found = keywords.find(name);
  return found == keywords.end() ? nullptr : &found->second;
}

bool IsSchema(const Json& value) { return value.is_object() || value.is_boolean(); }
bool IsNames(const Json& value) {
  return value.is_array() && std::all_of(value.begin(), value.end(), std::mem_fn(&Json::is_string));
}
bool IsTypeName(const Json& value) {
  const auto names = {"null", "boolean", "integer", "number", "string", "array", "object"};
  return std::ranges::any_of(names, [&](const char* name) { return value == name; });
}

// Returns null if `value` has `shape`. Otherwise describes the expected shape, for an error message.
const char* MissingShape(Shape shape, const Json& value, Draft draft) {
  const auto all = [&](auto holds) { return std::all_of(value.begin(), value.end(), holds); };
  const auto need = [](bool holds, const char* what) { return holds ? nullptr : what; };
  const long double number = value.is_number() ? NumberOf(value) : -1;
  switch (shape) {
    case Shape::kAnnotation:
    case Shape::kAny:
      return nullptr;
    case Shape::kArray:
      return need(value.is_array(), "a list");
    case Shape::kBool:
      return need(value.is_boolean(), "true or false");
    case Shape::kBound:
      return MissingShape(draft == Draft::k4 ? Shape::kBool : Shape::kNumber, value, draft);
    case Shape::kCount:
      return need(number >= 0 && number == std::floor(number), "a whole number from 0 up");
    case Shape::kDivisor:
      return need(number > 0 && std::isfinite(number), "a number above 0");
    case Shape::kItems:
      if (draft == Draft::k2020) return need(IsSchema(value), "one schema (a list belongs in \"prefixItems\")");
      return need(IsSchema(value) || (value.is_array() && all(IsSchema)), "a schema or a list of schemas");
    case Shape::kNames:
      return need(IsNames(value), "a list of names");
    case Shape::kNamesMap:
      return need(value.is_object() && all(IsNames), "an object of lists of names");
    case Shape::kNumber:
      return need(value.is_number(), "a number");
    case Shape::kSchema:
      return need(IsSchema(value), "a schema");
    case Shape::kSchemaList:
      return need(value.is_array() && all(IsSchema), "a list of schemas");
    case Shape::kSchemaMap:
      return need(value.is_object() && all(IsSchema), "an object of schemas");
    case Shape::kSchemaOrNamesMap:
      return need(value.is_object() && all([](const Json& each) { return IsSchema(each) || IsNames(each); }),
                  "an object of schemas or lists of names");
    case Shape::kReference:
    case Shape::kString:
      return need(value.is_string(), "a string");
    case Shape::kTypes:
      return need(IsTypeName(value) || (value.is_array() && all(IsTypeName)),
                  R"(one or more of "null", "boolean", "integer", "number", "string", "array" and "object")");
  }
  return nullptr;
}

std::string StringAt(const Json& object, const char* key) {
  return object.contains(key) && object[key].is_string() ? object[key].get<std::string>() : "";
}

absl::StatusOr<Draft> DraftOf(const Json& json, Draft inherited) {
  const std::string uri = StringAt(json, "$schema");
  if (uri.empty()) return inherited;
  const std::pair<const char*, Draft> drafts[] = {
      {"schema", inherited},    {"draft-04/", Draft::k4},         {"draft-06/", Draft::k6},
      {"draft-07/", Draft::k7}, {"draft/2019-09/", Draft::k2019}, {"draft/2020-12/", Draft::k2020}};
  for (const auto& [path, draft] : drafts) {
    if (absl::StrContains(uri, absl::StrCat("json-schema.org/", path))) return draft;
  }
  return absl::InvalidArgumentError(absl::StrCat("the meta-schema ", Excerpt(uri),
                                                 " is not fetched; set \"$schema\" to a draft from 4 to 2020-12, such "
                                                 "as http://json-schema.org/draft-07/schema#"));
}

// Resolves `reference` as RFC 3986 does. Returns the URI without its fragment, and the decoded fragment.
std::pair<std::string, std::string> ResolveUri(const std::string& base, const std::string& reference) {
  auto [path, fragment] = std::pair<std::string, std::string>(absl::StrSplit(reference, absl::MaxSplits('#', 1)));
  for (size_t at = 0; (at = fragment.find('%', at)) != std::string::npos; ++at) {
    uint32_t byte = 0;
    if (absl::SimpleHexAtoi(fragment.substr(at + 1, 2), &byte)) fragment.replace(at, 3, 1, static_cast<char>(byte));
  }
  if (path.empty()) return {base, fragment};
  if (path.find(':') < path.find('/')) return {path, fragment};
  size_t start = base.find(':') + 1;
  if (path.starts_with("//")) return {base.substr(0, start) + path, fragment};
  if (base.compare(start, 2, "//") == 0) start = std::min(base.find('/', start + 2), base.size());
  const std::filesystem::path merged = "/" / std::filesystem::path(base.substr(start)).parent_path() / path;
  return {base.substr(0, start) + merged.lexically_normal().string(), fragment};
}

const Json* FollowPointer(const Json* json, const std::string& pointer) {
  for (const absl::string_view token : absl::StrSplit(absl::string_view(pointer).substr(1), '/')) {
    const std::string key = absl::StrReplaceAll(token, {{"~1", "/"}, {"~0", "~"}});
    if (size_t index = 0; json->is_array() && absl::SimpleAtoi(key, &index) && index < json->size()) {
      json = &(*json)[index];
    } else if (json->contains(key)) {
      json = &(*json)[key];
    } else {
      return nullptr;
    }
  }
  return json;
}

class SchemaCompiler {
 public:
  // Compiles the schema. Returns kUnimplemented if a keyword belongs to a later draft.
  absl::StatusOr<Schema> Compile(const Json& json, Draft assumed) {
    if (!IsSchema(json)) return absl::InvalidArgumentError("a schema must be an object, true or false");
    schema_.root = std::make_unique<const Json>(json);
    SchemaResource& file = schema_.resources["keel:/schema"];
    file.uri = "keel:/schema";
    file.root = schema_.root.get();
    KEEL_ASSIGN_OR_RETURN(file.draft, DraftOf(json, assumed));
    KEEL_RETURN_IF_ERROR(Add(*schema_.root, &file));
    for (; !unresolved_.empty(); unresolved_.pop_front()) {
      KEEL_RETURN_IF_ERROR(Resolve(unresolved_.front().first, unresolved_.front().second));
    }
    return std::move(schema_);
  }

 private:
  absl::Status Add(const Json& json, SchemaResource* resource) {
    if (!json.is_object() || schema_.subschemas.contains(&json)) return absl::OkStatus();
    const bool is_only_reference = resource->draft <= Draft::k7 && json.contains("$ref");
    if (!is_only_reference || &json == schema_.root.get()) KEEL_RETURN_IF_ERROR(AddIdentifiers(json, &resource));
    schema_.subschemas[&json].resource = resource;
    for (const auto& [name, value] : json.items()) {
      const Keyword* const keyword = FindKeyword(name);
      if (keyword == nullptr) {
        if (!name.starts_with("x-"))
          schema_.unchecked.insert(absl::StrCat(Excerpt(name), " is not a keyword that Keel checks"));
      } else if (keyword->since > resource->draft) {
        return absl::UnimplementedError(absl::StrCat(Excerpt(name),
                                                     " is not supported by the declared draft; set \"$schema\" to "
                                                     "https://json-schema.org/draft/2020-12/schema"));
      } else if (keyword->shape == Shape::kAnnotation) {
        continue;
      } else if (is_only_reference && name != "$ref" && name != "definitions" && name != "$defs") {
        schema_.unchecked.insert(absl::StrCat(Excerpt(name), " has no effect beside \"$ref\" before draft 2019-09"));
      } else {
        KEEL_RETURN_IF_ERROR(AddKeyword(json, name, keyword->shape, resource));
      }
    }
    return absl::OkStatus();
  }

  // Registers the id and anchors of `json`. If its id starts a new resource, points `*resource` to that resource.
  absl::Status AddIdentifiers(const Json& json, SchemaResource** resource) {
    const auto [uri, fragment] =
        ResolveUri((*resource)->uri, StringAt(json, (*resource)->draft == Draft::k4 ? "id" : "$id"));
    if (uri != (*resource)->uri) {
      KEEL_ASSIGN_OR_RETURN(const Draft draft, DraftOf(json, (*resource)->draft));
      SchemaResource& added = schema_.resources[uri];
      if (added.root != nullptr && *added.root != json) {
        return absl::InvalidArgumentError(absl::StrCat("two subschemas have the \"$id\" ", Excerpt(uri)));
      }
      added.uri = uri;
      added.draft = draft;
      added.root = &json;
      *resource = &added;
    }
    const std::string dynamic = StringAt(json, "$dynamicAnchor");
    for (const std::string& anchor : {fragment, StringAt(json, "$anchor"), dynamic}) {
      if (!anchor.empty()) (*resource)->anchors[anchor] = &json;
    }
    const bool is_recursive =
        &json == (*resource)->root && json.contains("$recursiveAnchor") && json["$recursiveAnchor"] == true;
    if (!dynamic.empty() || is_recursive) (*resource)->dynamic_anchors[dynamic] = &json;
    return absl::OkStatus();
  }

  absl::Status AddKeyword(const Json& json, const std::string& name, Shape shape, SchemaResource* resource) {
    const Json& value = json[name];
    if (const char* const wanted = MissingShape(shape, value, resource->draft)) {
      return absl::InvalidArgumentError(absl::StrCat(Excerpt(name), " must be ", wanted, ", not ", Excerpt(value)));
    }
    if (name == "format" && (resource->draft > Draft::k7 || FindFormat(value) == nullptr)) {
      schema_.unchecked.insert(absl::StrCat("the format ", Excerpt(value),
                                            resource->draft > Draft::k7 ? " is only an annotation from draft 2019-09 on"
                                                                        : " is not one that Keel checks"));
      return absl::OkStatus();
    }
    if (name == "additionalItems" && !(json.contains("items") && json["items"].is_array())) {
      schema_.unchecked.insert(R"("additionalItems" has no effect unless "items" is a list)");
    }
    Subschema& subschema = schema_.subschemas[&json];
    subschema.keywords[name] = &value;
    if (name == "pattern") return AddPattern(value);
    if (shape == Shape::kReference) unresolved_.emplace_back(&subschema, name);
    if (shape == Shape::kSchema || (shape == Shape::kItems && !value.is_array())) return Add(value, resource);
    if (shape == Shape::kItems || shape == Shape::kSchemaList || shape == Shape::kSchemaMap ||
        shape == Shape::kSchemaOrNamesMap) {
      for (const auto& each : value.items()) {
        if (name == "patternProperties") KEEL_RETURN_IF_ERROR(AddPattern(each.key()));
        KEEL_RETURN_IF_ERROR(Add(each.value(), resource));
      }
    }
    return absl::OkStatus();
  }

  absl::Status AddPattern(const std::string& source) {
    KEEL_ASSIGN_OR_RETURN(schema_.patterns[source], Pattern::Compile(source));
    return absl::OkStatus();
  }

  absl::Status Resolve(Subschema* subschema, const std::string& keyword) {
    const Json& written = *subschema->keywords.at(keyword);
    const auto [uri, fragment] = ResolveUri(subschema->resource->uri, written);
    const auto found = schema_.resources.find(uri);
    if (found == schema_.resources.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat("the reference ", Excerpt(written), " is not fetched; copy it into \"definitions\""));
    }
    SchemaResource& resource = found->second;
    const Json* target = resource.root;
    if (!fragment.empty()) target = fragment[0] == '/' ? FollowPointer(target, fragment) : resource.anchors[fragment];
    if (target == nullptr || !IsSchema(*target)) {
      return absl::InvalidArgumentError(absl::StrCat("the reference ", Excerpt(written), " leads to no schema"));
    }
    subschema->references.push_back({.target = target,
                                     .is_dynamic = keyword != "$ref" && resource.dynamic_anchors.contains(fragment),
                                     .anchor = fragment});
    // Compile the target, because a JSON pointer may name a value that has not been visited as a subschema.
    return Add(*target, &resource);
  }

  Schema schema_;
  std::deque<std::pair<Subschema*, std::string>> unresolved_;
};

}  // namespace

absl::StatusOr<Schema> CompileSchema(const Json& json) {
  absl::StatusOr<Schema> schema = SchemaCompiler().Compile(json, Draft::k7);
  if (absl::IsUnimplemented(schema.status())) schema = SchemaCompiler().Compile(json, Draft::k2020);
  if (!schema.ok()) return absl::InvalidArgumentError(schema.status().message());
  return schema;
}

}  // namespace keel::document
