#include "server/upkeep/archive/s3/xml.h"

#include <expat.h>

#include <memory>
#include <utility>

#include "absl/strings/str_replace.h"

namespace keel::server::archive::s3 {
namespace {

constexpr size_t kXmlPathBytesMax = 512;
constexpr size_t kXmlElementsMax = 200'000;

struct XmlReader {
  XML_Parser parser;
  std::map<std::string, std::vector<std::string>> texts;
  std::string path;
  std::string text;
  size_t elements = 0;

  static XmlReader& Of(void* data) { return *static_cast<XmlReader*>(data); }

  static void OnStart(void* data, const char* name, const char**) {
    XmlReader& self = Of(data);
    self.path.append("/").append(name);
    self.text.clear();
    if (self.path.size() > kXmlPathBytesMax || ++self.elements > kXmlElementsMax)
      XML_StopParser(self.parser, XML_FALSE);
  }
  static void OnEnd(void* data, const char*) {
    XmlReader& self = Of(data);
    self.texts[self.path].push_back(std::exchange(self.text, {}));
    self.path.resize(self.path.rfind('/'));
  }
  static void OnText(void* data, const char* bytes, int size) { Of(data).text.append(bytes, size); }
  static void OnDoctype(void* data, const char*, const char*, const char*, int) {
    XML_StopParser(Of(data).parser, XML_FALSE);
  }
};

}  // namespace

Xml::Xml(std::string_view document) {
  // S3 sends white space while it completes an upload, which XML does not allow before the declaration.
  const size_t start = document.find_first_not_of(" \t\r\n");
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr), XML_ParserFree);
  if (start == std::string_view::npos || parser == nullptr) return;
  document.remove_prefix(start);
  XmlReader reader{.parser = parser.get()};
  XML_SetUserData(parser.get(), &reader);
  XML_SetElementHandler(parser.get(), XmlReader::OnStart, XmlReader::OnEnd);
  XML_SetCharacterDataHandler(parser.get(), XmlReader::OnText);
  XML_SetStartDoctypeDeclHandler(parser.get(), XmlReader::OnDoctype);
  if (XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), XML_TRUE) == XML_STATUS_OK) {
    texts_ = std::move(reader.texts);
  }
}

std::string Xml::Escape(const std::string& text) {
  return absl::StrReplaceAll(text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
}

}  // namespace keel::server::archive::s3
