#pragma once

// Parses JSON that others have written. Copying and printing a value recurse, and it takes many times the memory of its
// text, so the text is measured first.

#include <nlohmann/json.hpp>
#include <string_view>

namespace keel {

struct JsonLimits {
  int depth = 0;
  int values = 0;
};

inline bool IsWithinJsonLimits(std::string_view text, JsonLimits limits) {
  int depth = 0;
  int values = 0;
  bool is_quoted = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\\') ++i;
    if (c == '"') is_quoted = !is_quoted;
    if (is_quoted) continue;
    depth += (c == '[' || c == '{') - (c == ']' || c == '}');
    values += c == ',' || c == '[' || c == '{';
    if (depth > limits.depth || values > limits.values) return false;
  }
  return true;
}

// Parses a stored value, which any client may have written. Returns null unless it is an object within the limits.
inline nlohmann::json ParseJsonRecord(std::string_view stored) {
  if (!IsWithinJsonLimits(stored, {.depth = 64, .values = 20000})) return nullptr;
  nlohmann::json record = nlohmann::json::parse(stored, nullptr, /*allow_exceptions=*/false);
  if (!record.is_object()) return nullptr;
  return record;
}

}  // namespace keel
