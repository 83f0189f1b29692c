#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"

namespace keel::ctl {

// Parses the NAME=VALUE arguments of a repeated `flag`, such as --tag. kInvalidArgument names a malformed argument.
inline absl::StatusOr<std::map<std::string, std::string>> ParseLabels(const char* flag,
                                                                      const std::vector<std::string>& words) {
  std::map<std::string, std::string> labels;
  for (const std::string& word : words) {
    const size_t equals = word.find('=');
    if (equals == 0 || equals == std::string::npos || !IsUtf8(word)) {
      return absl::InvalidArgumentError(absl::StrCat(flag, ": '", word, "' is not NAME=VALUE, such as zone=a"));
    }
    if (!labels.emplace(word.substr(0, equals), word.substr(equals + 1)).second) {
      return absl::InvalidArgumentError(absl::StrCat(flag, ": '", word.substr(0, equals), "' is given twice"));
    }
  }
  return labels;
}

}  // namespace keel::ctl
