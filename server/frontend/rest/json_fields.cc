#include "server/frontend/rest/json_fields.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/bounded_json.h"
#include "base/duration.h"
#include "base/string_view.h"

namespace keel::server::rest {
namespace {

constexpr int kJsonDepthMax = 16;
constexpr int kJsonValuesMax = 20000;

const Json& NullJson() {
  static const Json& null = *new Json();
  return null;
}

bool IsSameField(std::string_view given, std::string_view name) {
  for (const char c : given) {
    if (c == '_') continue;
    if (name.empty() || absl::ascii_tolower(static_cast<unsigned char>(c)) !=
                            absl::ascii_tolower(static_cast<unsigned char>(name.front())))
      return false;
    name.remove_prefix(1);
  }
  return name.empty();
}

}  // namespace

absl::StatusOr<Json> ParseJson(const std::string& body) {
  if (body.empty()) return absl::StatusOr<Json>(absl::in_place);
  if (!IsWithinJsonLimits(body, {.depth = kJsonDepthMax, .values = kJsonValuesMax})) {
    return absl::InvalidArgumentError(absl::StrCat("Request decode failed: the JSON has more than ", kJsonDepthMax,
                                                   " levels or ", kJsonValuesMax, " values"));
  }
  try {
    return Json::parse(body);
  } catch (const Json::exception& error) {
    return absl::InvalidArgumentError("Request decode failed: " + std::string(error.what()).substr(0, 200));
  }
}

std::optional<absl::Duration> ParseGoDuration(const std::string& text) {
  absl::Duration duration;
  if (!ReadDurationText(text, &duration) || duration < absl::ZeroDuration() || duration > absl::Nanoseconds(INT64_MAX))
    return std::nullopt;
  return duration;
}

JsonFields::JsonFields(const Json& object, absl::Status* error)
    : object_(object.is_object() ? &object : &NullJson()), error_(error) {
  if (!object.is_object() && !object.is_null()) Refuse(absl::StrCat("the ", object.type_name()), "an object");
}

void JsonFields::Refuse(std::string_view name, const std::string& expected) const {
  error_->Update(
      absl::InvalidArgumentError(absl::StrCat("Request decode failed: ", ToAbsl(name), " must be ", expected)));
}

const Json& JsonFields::At(std::string_view name) const {
  if (const auto exact = object_->find(name); exact != object_->end()) return *exact;
  for (auto field = object_->begin(); field != object_->end(); ++field) {
    if (IsSameField(field.key(), name)) return *field;
  }
  return NullJson();
}

const Json& JsonFields::Typed(std::string_view name, Json::value_t type) const {
  const Json& value = At(name);
  if (value.type() == type) return value;
  if (!value.is_null()) Refuse(name, absl::StrCat("of type ", Json(type).type_name(), ", not ", value.type_name()));
  return NullJson();
}

bool JsonFields::Has(std::string_view name) const {
  const Json& value = At(name);
  return !value.empty() && value != "" && value != false;
}

std::string JsonFields::Text(std::string_view name, const std::string& otherwise) const {
  const Json& value = Typed(name, Json::value_t::string);
  return value.is_null() || value == "" ? otherwise : value.get<std::string>();
}

uint64_t JsonFields::Number(std::string_view name, uint64_t max) const {
  const Json& value = At(name);
  uint64_t number = value.is_number_unsigned() ? value.get<uint64_t>() : 0;
  const bool is_number =
      value.is_string() ? absl::SimpleAtoi(value.get<std::string>(), &number) : value.is_number_unsigned();
  if (value.is_null() || (is_number && number <= max)) return number;
  Refuse(name, absl::StrCat("a whole number from 0 to ", max));
  return 0;
}

bool JsonFields::Flag(std::string_view name) const {
  return At(name) == "true" || (At(name) != "false" && Typed(name, Json::value_t::boolean) == true);
}

absl::Duration JsonFields::Duration(std::string_view name) const {
  // Clients in Python and JavaScript may write the nanoseconds as 1e10.
  if (At(name).is_number_float() && At(name) >= 0 && At(name) < INT64_MAX)
    return absl::Nanoseconds(At(name).get<double>());
  if (!At(name).is_string()) return absl::Nanoseconds(Number(name, INT64_MAX));
  const std::optional<absl::Duration> duration = ParseGoDuration(Text(name, "0"));
  if (!duration.has_value()) Refuse(name, "a duration such as 10s");
  return duration.value_or(absl::ZeroDuration());
}

std::vector<std::string> JsonFields::Texts(std::string_view name) const {
  std::vector<std::string> texts;
  for (const Json& each : Typed(name, Json::value_t::array)) {
    each.is_string() ? texts.push_back(each.get<std::string>()) : Refuse(name, "a list of strings");
  }
  return texts;
}

std::map<std::string, std::string> JsonFields::TextMap(std::string_view name) const {
  std::map<std::string, std::string> texts;
  for (const auto& [key, value] : Typed(name, Json::value_t::object).items()) {
    if (value.is_structured()) Refuse(name, "an object of strings");
    texts[key] = value.is_string() ? value.get<std::string>() : value.is_null() ? "" : value.dump();
  }
  return texts;
}

JsonFields JsonFields::Object(std::string_view name) const { return {Typed(name, Json::value_t::object), error_}; }

std::vector<JsonFields> JsonFields::Objects(std::string_view name) const {
  std::vector<JsonFields> objects;
  for (const Json& each : Typed(name, Json::value_t::array)) objects.emplace_back(each, error_);
  return objects;
}

}  // namespace keel::server::rest
