#pragma once

#include <istream>
#include <sstream>
#include <string>

#include "absl/status/statusor.h"

namespace keel::ctl {

// Reads lines from a terminal or file as UTF-8. It drops a byte-order mark and converts UTF-16. Lines end in LF or CR
// LF, or in CR if the text has no LF. It reads ahead only for UTF-16, so it works on a terminal. Owned by one thread.
class TypedLines {
 public:
  explicit TypedLines(std::istream& in) : in_(&in) {}
  TypedLines(const TypedLines&) = delete;
  TypedLines& operator=(const TypedLines&) = delete;

  // Reads the next line without its terminator. Returns false at EOF, and kInvalidArgument if the text is invalid in
  // its detected encoding.
  absl::StatusOr<bool> Next(std::string* line);

 private:
  // Detects the encoding from the first `line`, and converts the whole input if it is not UTF-8.
  absl::Status Decode(std::string* line);

  std::istream* in_;
  std::istringstream converted_;
  bool has_begun_ = false;
  bool has_lf_ = false;
};

}  // namespace keel::ctl
