#pragma once

// Reads YAML 1.2 into a tree, with aliases and merge keys resolved. libfyaml does the parsing. What it refuses
// goes to libyaml, which reads it as PyYAML, SnakeYAML and Go do.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::document {

inline constexpr int kNestingMax = 200;

struct YamlNode {
  enum class Kind : uint8_t { kScalar, kSequence, kMapping };
  using Ptr = std::shared_ptr<const YamlNode>;  // An alias shares the node of its anchor.

  bool is_scalar() const { return kind == Kind::kScalar; }
  bool is_null() const;

  Kind kind = Kind::kScalar;
  int line = 0;
  // A scalar's type, such as "str" or "int", as set by a standard tag or quotes. If empty, it is inferred from `text`.
  std::string type;
  std::string text;
  std::vector<Ptr> items;
  std::vector<std::pair<Ptr, Ptr>> entries;  // These are in the file's order, and a key may appear twice.
};

// Returns the documents of `text`. Returns kInvalidArgument with a line number if the text is malformed, is nested too
// deeply, or grows by more than 64 MiB when its aliases are expanded. `warning` gets a sentence if the text breaks
// the standard in a way that common parsers accept.
absl::StatusOr<std::vector<YamlNode::Ptr>> ParseYaml(std::string_view text, std::string* warning = nullptr);

// Returns kInvalidArgument with the message `problem`, prefixed by the line number.
absl::Status ErrorAtLine(int line, const std::string& problem);

}  // namespace keel::document
