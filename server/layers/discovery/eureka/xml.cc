#include "server/layers/discovery/eureka/xml.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/utf8.h"
#include "server/frontend/rest/json_text.h"

namespace keel::server::eureka {
namespace {

constexpr size_t kXmlNameBytesMax = 200;  // A list repeats its name for each element.

bool IsXmlName(const std::string& name) {
  const auto is_allowed = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.'; };
  return !name.empty() && name.size() <= kXmlNameBytesMax && name.find_first_of("0123456789-.") != 0 &&
         std::ranges::all_of(name, is_allowed);
}

std::string XmlText(const rest::Json& value) {
  std::string text = value.is_string() ? value.get<std::string>() : JsonText(value);
  // XML cannot hold these characters, not even escaped.
  std::erase_if(text, [is_utf8 = IsUtf8(text)](unsigned char c) {
    return (c < ' ' && c != '\n' && c != '\t') || (c > 127 && !is_utf8);
  });
  return absl::StrReplaceAll(
      text,
      {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"\xef\xbf\xbe", ""}, {"\xef\xbf\xbf", ""}});
}

}  // namespace

std::string ToXml(const std::string& name, const rest::Json& value) {
  if (!IsXmlName(name) || value.is_null()) return "";
  std::string content;
  if (value.is_array()) {
    for (const rest::Json& each : value) content += ToXml(name, each);
    return content;
  }
  std::string attributes;
  for (const auto& [key, field] : value.items()) {
    if (!value.is_object() || key == "$") {
      content += XmlText(field);
    } else if (key == "@enabled" || (key == "@class" && name == "dataCenterInfo")) {
      absl::StrAppend(&attributes, " ", key.substr(1), "=\"", XmlText(field), "\"");
    } else {
      content += ToXml(key == "overriddenStatus" ? "overriddenstatus" : key, field);
    }
  }
  return absl::StrCat("<", name, attributes, ">", content, "</", name, ">");
}

}  // namespace keel::server::eureka
