#include "document/json.h"

#include <charconv>
#include <cmath>
#include <limits>
#include <optional>
#include <set>

#include "absl/numeric/int128.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "document/yaml.h"

namespace keel::document {
namespace {

std::optional<Json> CoreNumber(const std::string& text) {
  if (text == ".nan" || text == ".NaN" || text == ".NAN") return Json(std::numeric_limits<double>::quiet_NaN());
  const std::string magnitude = text.substr(text.starts_with('-') || text.starts_with('+') ? 1 : 0);
  if (magnitude == ".inf" || magnitude == ".Inf" || magnitude == ".INF") {
    return Json(std::numeric_limits<double>::infinity() * (text[0] == '-' ? -1 : 1));
  }
  if (text.starts_with("0x") || text.starts_with("0o")) {
    uint64_t number = 0;
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data() + 2, end, number, text[1] == 'x' ? 16 : 8);
    if (parsed.ec == std::errc() && parsed.ptr == end) return Json(number);
  }
  if (text.find_first_not_of("+-.0123456789eE") != std::string::npos) return std::nullopt;
  if (int64_t integer = 0; absl::SimpleAtoi(text, &integer)) return Json(integer);
  if (uint64_t large = 0; absl::SimpleAtoi(text, &large)) return Json(large);
  if (double real = 0; absl::SimpleAtod(text, &real)) return Json(real);
  return std::nullopt;
}

// Reads the spellings that YAML 1.1 allows after a tag, as in "!!bool yes", "!!int 1_000" and "!!int 1:30".
std::optional<Json> OlderSpelling(const YamlNode& node) {
  const std::string text = absl::StrReplaceAll(absl::AsciiStrToLower(node.text), {{"_", ""}});
  if (node.type == "null") return Json();
  if (node.type == "bool") {
    if (text == "yes" || text == "on" || text == "true") return Json(true);
    if (text == "no" || text == "off" || text == "false") return Json(false);
    return std::nullopt;
  }
  if (node.type != "int" && node.type != "float") return std::nullopt;
  const std::string magnitude = text.substr(text.starts_with('-') || text.starts_with('+') ? 1 : 0);
  double sum = 0;
  if (magnitude.starts_with("0b") && magnitude.find_first_not_of("01", 2) == std::string::npos) {
    for (const char digit : magnitude.substr(2)) sum = sum * 2 + (digit - '0');
  } else {
    for (const absl::string_view part : absl::StrSplit(magnitude, ':')) {
      const std::optional<Json> number = CoreNumber(std::string(part));
      if (!number.has_value() || (node.type == "int" && part.find('.') != absl::string_view::npos)) return std::nullopt;
      sum = sum * 60 + number->get<double>();
    }
  }
  if (text.starts_with('-')) sum = -sum;
  return node.type == "int" && std::fabs(sum) < 0x1p53 ? Json(static_cast<int64_t>(sum)) : Json(sum);
}

absl::Status ConvertScalar(const YamlNode& node, Json* json) {
  const std::string& text = node.text;
  const bool is_untyped = node.type.empty();
  const bool is_true = text == "true" || text == "True" || text == "TRUE";
  const bool is_false = text == "false" || text == "False" || text == "FALSE";
  const bool wants_number = node.type == "int" || node.type == "float";
  const std::optional<Json> number = is_untyped || wants_number ? CoreNumber(text) : std::nullopt;
  if (node.is_null()) {
    *json = nullptr;
  } else if ((is_untyped || node.type == "bool") && (is_true || is_false)) {
    *json = is_true;
  } else if (number.has_value() && (node.type != "int" || number->is_number_integer())) {
    *json = *number;
  } else if (const std::optional<Json> older = OlderSpelling(node); older.has_value()) {
    *json = *older;
  } else if (wants_number || node.type == "bool") {
    return ErrorAtLine(node.line, absl::StrCat(Excerpt(text), " is not of the type !!", node.type));
  } else {
    *json = text;
  }
  return absl::OkStatus();
}

absl::Status Convert(const YamlNode& node, Json* json) {
  if (node.is_scalar()) return ConvertScalar(node, json);
  *json = node.kind == YamlNode::Kind::kSequence ? Json::array() : Json::object();
  for (const YamlNode::Ptr& item : node.items) KEEL_RETURN_IF_ERROR(Convert(*item, &json->emplace_back()));
  for (const auto& [key, value] : node.entries) {
    if (!key->is_scalar()) return ErrorAtLine(key->line, "a key must be a scalar");
    const std::string name = key->is_null() && key->type.empty() ? "null" : key->text;
    if (json->contains(name)) {
      return ErrorAtLine(key->line, absl::StrCat("the key ", Excerpt(name), " appears twice in one mapping"));
    }
    KEEL_RETURN_IF_ERROR(Convert(*value, &(*json)[name]));
  }
  return absl::OkStatus();
}

// Represents the absolute value `digits` * 10^`exponent`. `digits` has no trailing zeros.
struct Decimal {
  uint64_t digits = 0;
  int exponent = 0;
};

Decimal DecimalOf(const Json& number) {
  Decimal decimal;
  if (number.is_number_float()) {
    char text[32] = {};  // Holds the shortest form that reads back as the same double, such as 1.999e+01.
    std::to_chars(text, text + sizeof text - 1, std::fabs(number.get<double>()), std::chars_format::scientific);
    const char* c = text;
    for (; *c != 'e'; ++c) {
      if (*c == '.') continue;
      decimal.digits = decimal.digits * 10 + static_cast<uint64_t>(*c - '0');
      --decimal.exponent;
    }
    // NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the standard library has printed the digits.
    decimal.exponent += 1 + std::atoi(c + 1);
  } else {
    decimal.digits = static_cast<uint64_t>(std::fabs(NumberOf(number)));
  }
  for (; decimal.digits != 0 && decimal.digits % 10 == 0; decimal.digits /= 10) ++decimal.exponent;
  return decimal;
}

// Finds syntax errors, duplicate keys and deep nesting. A callback of Json::parse() could do the same, but takes
// quadratic time for a long list of objects.
class JsonScreen final : public Json::json_sax_t {
 public:
  bool null() override { return IsShallow(); }
  bool boolean(bool) override { return IsShallow(); }
  bool number_integer(number_integer_t) override { return IsShallow(); }
  bool number_unsigned(number_unsigned_t) override { return IsShallow(); }
  bool number_float(number_float_t, const string_t&) override { return IsShallow(); }
  bool string(string_t&) override { return IsShallow(); }
  bool binary(binary_t&) override { return IsShallow(); }
  bool start_object(size_t size) override { return start_array(size); }
  bool end_object() override { return end_array(); }
  bool start_array(size_t) override {
    if (!IsShallow()) return false;
    keys_.emplace_back();
    return true;
  }
  bool end_array() override {
    keys_.pop_back();
    return true;
  }
  bool key(string_t& name) override {
    return keys_.back().insert(name).second ||
           Fail(absl::StrCat("the key ", Excerpt(name), " appears twice in one object"));
  }
  bool parse_error(size_t, const std::string&, const Json::exception& error) override {
    const std::string what = error.what();
    return Fail(what.starts_with("[json.exception") ? what.substr(what.find(']') + 2) : what);
  }

  const absl::Status& status() const { return status_; }

 private:
  bool IsShallow() {
    return keys_.size() <= kNestingMax || Fail(absl::StrCat("nested deeper than ", kNestingMax, " levels"));
  }
  bool Fail(const std::string& problem) {
    status_ = absl::InvalidArgumentError(problem);
    return false;
  }

  std::vector<std::set<std::string>> keys_;  // The keys seen so far in each collection that is still open.
  absl::Status status_;
};

}  // namespace

absl::StatusOr<Json> ReadJson(const std::string& text) {
  if (JsonScreen screen; !Json::sax_parse(text, &screen)) return screen.status();
  // The parser takes a null byte for the end of the text.
  if (text.find('\0') != std::string::npos) return absl::InvalidArgumentError("JSON allows no null byte");
  return absl::StatusOr<Json>(absl::in_place, Json::parse(text, nullptr, /*allow_exceptions=*/false));
}

absl::StatusOr<std::vector<Json>> ReadYaml(const std::string& text, std::string* warning) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<YamlNode::Ptr> nodes, ParseYaml(text, warning));
  std::vector<Json> documents;
  for (const YamlNode::Ptr& node : nodes) KEEL_RETURN_IF_ERROR(Convert(*node, &documents.emplace_back()));
  return documents;
}

Json PlainScalar(const std::string& text) {
  YamlNode node;
  node.text = text;
  Json json;
  ConvertScalar(node, &json).IgnoreError();  // Only a tag can make it fail.
  return json;
}

long double NumberOf(const Json& number) { return number.get<long double>(); }

bool IsMultiple(const Json& number, const Json& divisor) {
  if (!std::isfinite(NumberOf(number))) return false;
  const Decimal a = DecimalOf(number);
  const Decimal b = DecimalOf(divisor);
  if (a.digits == 0) return true;
  absl::uint128 remainder = absl::uint128(a.digits) % b.digits;
  for (int exponent = b.exponent; exponent < a.exponent; ++exponent) remainder = remainder * 10 % b.digits;
  return a.exponent >= b.exponent && remainder == 0;
}

std::string CanonicalText(const Json& value) {
  if (value.is_number()) return NumberOf(value) == 0 ? "0" : absl::StrFormat("%a", NumberOf(value));
  if (!value.is_structured()) return value.dump();
  std::string text = value.is_array() ? "[" : "{";
  for (const auto& item : value.items()) {
    absl::StrAppend(&text, item.key().size(), ":", item.key(), CanonicalText(item.value()), ",");
  }
  return text + ")";
}

std::string Excerpt(const Json& value) {
  if (value.is_number() && !std::isfinite(NumberOf(value))) return absl::StrCat(value.get<double>());
  std::string text = value.dump(-1, ' ', false, Json::error_handler_t::replace);
  size_t size = 100;
  if (text.size() <= size) return text;
  while ((text[size] & 0xc0) == 0x80) --size;  // Backs up to the start of a UTF-8 character.
  return text.substr(0, size) + "...";
}

}  // namespace keel::document
