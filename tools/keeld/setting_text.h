#pragma once

// Parses the values of settings in the same way for flags, environment variables and files. It accepts the spellings of
// Go's flag package and of YAML 1.1.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::keeld {

// Removes surrounding white space, and the quotes that a shell would remove but `docker --env-file` keeps.
std::string_view Unwrap(std::string_view text);

// Splits a comma-separated list, applies Unwrap() to each item, and drops empty items.
std::vector<std::string> SplitList(std::string_view text);

// Parses true, yes, on, t, y, 1 and their opposites, ignoring case. Returns nullopt for other text.
std::optional<bool> ReadBool(std::string_view text);

// An integer written as 4294967296, 4_294_967_296, 0x100000000, 0o17, 017 (octal), 0b11 or 4.294967296e+09. Parsing
// returns kInvalidArgument for other text, and kOutOfRange beyond 64 bits.
struct WholeNumber {
  bool negative = false;
  uint64_t magnitude = 0;
};
absl::StatusOr<WholeNumber> ReadWholeNumber(std::string_view text);

// Parses Go's notation, such as 300ms, 1h30m, 1.5s or 20µs. Returns nullopt for other text and for infinity.
std::optional<absl::Duration> ReadDuration(std::string_view text);

// Converts a text file to UTF-8 with LF line endings. It drops a byte-order mark, converts UTF-16, and turns no-break
// spaces into spaces. Returns kInvalidArgument for invalid UTF-16.
absl::StatusOr<std::string> DecodeTextFile(std::string bytes);

}  // namespace keel::keeld
