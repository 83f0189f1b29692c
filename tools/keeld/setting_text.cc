#include "tools/keeld/setting_text.h"

#include <algorithm>
#include <boost/locale/encoding_utf.hpp>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/duration.h"
#include "base/string_view.h"
#include "base/utf8.h"

namespace keel::keeld {
namespace {

absl::Status NotWhole() { return absl::InvalidArgumentError("parse error: not a whole number"); }

// Parses `text` as digits in `base`. REQUIRES: `text` is not empty.
absl::StatusOr<uint64_t> ReadDigits(std::string_view text, uint64_t base) {
  uint64_t value = 0;
  for (const char c : text) {
    const char digit = absl::ascii_tolower(static_cast<unsigned char>(c));
    const uint64_t worth = absl::ascii_isdigit(static_cast<unsigned char>(digit)) ? static_cast<uint64_t>(digit - '0')
                           : digit >= 'a' && digit <= 'f' ? static_cast<uint64_t>(digit - 'a') + 10
                                                          : base;
    if (worth >= base) return NotWhole();
    if (__builtin_mul_overflow(value, base, &value) || __builtin_add_overflow(value, worth, &value)) {
      return absl::OutOfRangeError("value out of range");
    }
  }
  return value;
}

// Reads a number with a point or an exponent, as YAML writers emit for large integers.
absl::StatusOr<uint64_t> ReadScientific(const std::string& text) {
  constexpr double kExactMax = 9007199254740992;  // Above 2^53 a double cannot hold every integer.
  double value = 0;
  const bool is_decimal = text.find_first_not_of("0123456789.eE+-") == std::string::npos;
  if (!is_decimal || !absl::SimpleAtod(text, &value) || value != std::floor(value)) return NotWhole();
  if (value > kExactMax) return absl::OutOfRangeError("value out of range for this notation; write all digits");
  return static_cast<uint64_t>(value);
}

}  // namespace

std::string_view Unwrap(std::string_view text) {
  text = ToStd(absl::StripAsciiWhitespace(ToAbsl(text)));
  for (const char quote : {'"', '\''}) {
    // Removes a pair of enclosing quotes, unless the same quote also appears between them.
    const bool is_quoted = text.size() >= 2 && text.front() == quote && text.find(quote, 1) == text.size() - 1;
    if (is_quoted) return text.substr(1, text.size() - 2);
  }
  return text;
}

std::vector<std::string> SplitList(std::string_view text) {
  std::vector<std::string> items;
  for (const absl::string_view part : absl::StrSplit(ToAbsl(text), ',')) {
    const std::string_view item = Unwrap(ToStd(part));
    if (!item.empty()) items.emplace_back(item);
  }
  return items;
}

std::optional<bool> ReadBool(std::string_view text) {
  const std::string word = absl::AsciiStrToLower(ToAbsl(Unwrap(text)));
  for (const char* yes : {"true", "t", "yes", "y", "on", "1"}) {
    if (word == yes) return true;
  }
  for (const char* no : {"false", "f", "no", "n", "off", "0"}) {
    if (word == no) return false;
  }
  return std::nullopt;
}

absl::StatusOr<WholeNumber> ReadWholeNumber(std::string_view text) {
  text = Unwrap(text);
  WholeNumber number;
  if (!text.empty() && (text[0] == '-' || text[0] == '+')) {
    number.negative = text[0] == '-';
    text.remove_prefix(1);
  }
  if (text.empty() || !absl::ascii_isdigit(static_cast<unsigned char>(text.front())) || text.back() == '_') {
    return NotWhole();
  }
  const std::string digits = absl::StrReplaceAll(ToAbsl(text), {{"_", ""}});
  const std::string prefix = absl::AsciiStrToLower(digits.substr(0, 2));
  absl::StatusOr<uint64_t> magnitude = NotWhole();
  if (digits.size() > 2 && prefix == "0x") {
    magnitude = ReadDigits(digits.substr(2), 16);
  } else if (digits.size() > 2 && prefix == "0o") {
    magnitude = ReadDigits(digits.substr(2), 8);
  } else if (digits.size() > 2 && prefix == "0b") {
    magnitude = ReadDigits(digits.substr(2), 2);
  } else if (digits.find_first_not_of("0123456789") != std::string::npos) {
    magnitude = ReadScientific(digits);
  } else {
    magnitude = ReadDigits(digits, digits[0] == '0' ? 8 : 10);
  }
  if (!magnitude.ok()) return magnitude.status();
  number.magnitude = *magnitude;
  return number;
}

std::optional<absl::Duration> ReadDuration(std::string_view text) { return DurationOfText(Unwrap(text)); }

absl::StatusOr<std::string> DecodeTextFile(std::string bytes) {
  const auto byte = [&bytes](size_t i) { return i < bytes.size() ? static_cast<unsigned char>(bytes[i]) : 0x100; };
  const bool is_little = (byte(0) == 0xff && byte(1) == 0xfe) || (byte(0) != 0 && byte(1) == 0);
  const bool is_big = (byte(0) == 0xfe && byte(1) == 0xff) || (byte(0) == 0 && byte(1) != 0 && byte(1) < 0x100);
  if (is_little || is_big) {
    std::u16string units;
    for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
      units += static_cast<char16_t>(is_little ? byte(i) | byte(i + 1) << 8 : byte(i) << 8 | byte(i + 1));
    }
    try {  // Boost throws on a broken surrogate pair.
      bytes = boost::locale::conv::utf_to_utf<char>(units, boost::locale::conv::stop);
    } catch (const boost::locale::conv::conversion_error&) {
      return absl::InvalidArgumentError("looks like UTF-16 but is damaged; save it as UTF-8");
    }
  }
  if (absl::StartsWith(bytes, "\xef\xbb\xbf")) bytes.erase(0, 3);
  bytes = absl::StrReplaceAll(bytes, {{"\r\n", "\n"}, {"\r", "\n"}, {"\u00a0", " "}});
  // Removes comments that are not UTF-8. They are harmless, but the YAML parser would refuse them.
  std::vector<std::string> lines = absl::StrSplit(bytes, '\n');
  for (std::string& line : lines) {
    if (!IsUtf8(line)) line = line.substr(0, line.starts_with('#') ? 0 : line.find(" #"));
  }
  return absl::StrJoin(lines, "\n");
}

}  // namespace keel::keeld
