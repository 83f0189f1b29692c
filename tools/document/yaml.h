#pragma once

// Reads YAML 1.2 into a tree, with aliases and merge keys resolved. libfyaml does the parsing.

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
  // A scalar's type, such as "str" or "int", if a standard tag or quotes fix it. Otherwise the text decides.
  std::string type;
  std::string text;
  std::vector<Ptr> items;
  std::vector<std::pair<Ptr, Ptr>> entries;  // These are in the file's order, and a key may appear twice.
};

// Returns the documents of `text`. kInvalidArgument names the line at which the text is malformed, is nested too
// deeply, or grows by more than 64 MiB through its aliases.
absl::StatusOr<std::vector<YamlNode::Ptr>> ParseYaml(std::string_view text);

// Returns kInvalidArgument with the line in front of `problem`.
absl::Status ErrorAtLine(int line, const std::string& problem);

}  // namespace keel::document
