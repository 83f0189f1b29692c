#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::server::rest {

using Json = nlohmann::json;

// Returns null for an empty body, and kInvalidArgument for one that is malformed or nested too deeply.
absl::StatusOr<Json> ParseJson(const std::string& body);
// Parses a duration such as "1m30s". It is finite and not negative.
std::optional<absl::Duration> ParseGoDuration(const std::string& text);

// Reads the fields of a JSON object, whatever the case of their names and with or without underscores. A missing field
// is empty or zero. So is one of a wrong type, which also sets `*error`. The JSON and the error outlive the reader.
class JsonFields {
 public:
  JsonFields(const Json& object, absl::Status* error);

  const Json& At(std::string_view name) const;
  // Returns false if the field is missing, null, false, or an empty string, list or object.
  bool Has(std::string_view name) const;
  std::string Text(std::string_view name, const std::string& otherwise = "") const;
  // These two also accept their value in a string.
  uint64_t Number(std::string_view name, uint64_t max = UINT64_MAX) const;
  bool Flag(std::string_view name) const;
  // Accepts a string or a number of nanoseconds.
  absl::Duration Duration(std::string_view name) const;
  std::vector<std::string> Texts(std::string_view name) const;
  std::map<std::string, std::string> TextMap(std::string_view name) const;
  JsonFields Object(std::string_view name) const;
  std::vector<JsonFields> Objects(std::string_view name) const;

  // Records that the field should be `expected`, unless there is an error already.
  void Refuse(std::string_view name, const std::string& expected) const;
  const Json& json() const { return *object_; }

 private:
  const Json& Typed(std::string_view name, Json::value_t type) const;

  const Json* object_;
  absl::Status* error_;
};

}  // namespace keel::server::rest
