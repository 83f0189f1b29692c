#include "server/layers/discovery/eureka/xml.h"

#include <expat.h>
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

class XmlReader {
 public:
  absl::StatusOr<rest::Json> Read(const std::string& text) {
    XML_Parser parser = parser_.get();
    XML_SetUserData(parser, this);
    XML_SetElementHandler(parser, OnStart, OnEnd);
    XML_SetCharacterDataHandler(parser, OnText);
    XML_SetStartDoctypeDeclHandler(parser, OnDoctype);
    if (XML_Parse(parser, text.data(), static_cast<int>(text.size()), 1) == XML_STATUS_OK)
      return std::move(open_.front().fields);
    if (XML_GetErrorCode(parser) == XML_ERROR_ABORTED)
      return absl::InvalidArgumentError(
          absl::StrCat("the XML has a DOCTYPE, or more than ", kDepthMax, " levels or ", kValuesMax, " values"));
    return absl::InvalidArgumentError(absl::StrCat("the XML is malformed in line ", XML_GetCurrentLineNumber(parser),
                                                   ": ", XML_ErrorString(XML_GetErrorCode(parser))));
  }

 private:
  static constexpr size_t kDepthMax = 12;
  static constexpr int kValuesMax = 5000;
  struct Element {  // NOLINT(bugprone-exception-escape): only a failed allocation throws.
    rest::Json fields;
    std::string text;
  };

  static void OnStart(void* self, const char*, const char** attributes) {
    XmlReader& reader = *static_cast<XmlReader*>(self);
    rest::Json& fields = reader.open_.emplace_back().fields;
    for (; *attributes != nullptr && ++reader.values_ <= kValuesMax; attributes += 2)
      fields[absl::StrCat("@", attributes[0])] = attributes[1];
    if (++reader.values_ > kValuesMax || reader.open_.size() > kDepthMax + 1)
      XML_StopParser(reader.parser_.get(), XML_FALSE);
  }

  static void OnEnd(void* self, const char* name) {
    std::vector<Element>& open = static_cast<XmlReader*>(self)->open_;
    Element element = std::move(open.back());
    open.pop_back();
    absl::StripAsciiWhitespace(&element.text);
    if (!element.text.empty()) (element.fields.is_null() ? element.fields : element.fields["$"]) = element.text;
    if (!element.fields.is_null()) open.back().fields[name] = std::move(element.fields);
  }

  static void OnText(void* self, const char* text, int size) {
    static_cast<XmlReader*>(self)->open_.back().text.append(text, static_cast<size_t>(size));
  }

  // Entities could make a small text very large.
  static void OnDoctype(void* self, const char*, const char*, const char*, int) {
    XML_StopParser(static_cast<XmlReader*>(self)->parser_.get(), XML_FALSE);
  }

  std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser_{XML_ParserCreate(nullptr), XML_ParserFree};
  std::vector<Element> open_ = std::vector<Element>(1);
  int values_ = 0;
};

}  // namespace

absl::StatusOr<rest::Json> ParseXml(const std::string& text) { return XmlReader().Read(text); }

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
