#pragma once

// Reads the members of a stored JSON object, where any of them may be missing or have another type.

#include <string>

#include "base/bounded_json.h"

namespace keel::records {

inline const nlohmann::json& MemberOf(const nlohmann::json& object, const char* name) {
  static const nlohmann::json& null = *new nlohmann::json();
  const auto member = object.find(name);
  return member == object.end() ? null : *member;
}

inline std::string TextOf(const nlohmann::json& object, const char* name) {
  const nlohmann::json& member = MemberOf(object, name);
  return member.is_string() ? member.get<std::string>() : "";
}

inline double NumberOf(const nlohmann::json& object, const char* name) {
  const nlohmann::json& member = MemberOf(object, name);
  return member.is_number() ? member.get<double>() : 0;
}

// Replaces bytes that are not UTF-8.
inline std::string DumpRecord(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace keel::records
