#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace keel::document {

// A regular expression of ECMA-262, which is the dialect of JSON Schema. It matches characters, not bytes.
class Pattern {
 public:
  static absl::StatusOr<Pattern> Compile(const std::string& source);

  // Returns true if any part of `text` matches. An error means that the search took too many steps to have a result.
  absl::StatusOr<bool> Search(const std::string& text) const;

 private:
  std::string source_;
  std::shared_ptr<void> code_;
};

}  // namespace keel::document
