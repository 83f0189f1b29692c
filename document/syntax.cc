#include "document/syntax.h"

#include <expat.h>

#include <algorithm>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/check.h"
#include "document/yaml.h"

namespace keel::document {

absl::Status CheckXml(const std::string& text) {
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr), XML_ParserFree);
  KEEL_CHECK(parser != nullptr);
  XML_SetDefaultHandler(parser.get(), [](void*, const XML_Char*, int) {});  // This keeps entities from being expanded.
  // Entities in attributes are expanded all the same, and older versions of Expat do that by unbounded recursion.
  struct Count {
    XML_Parser parser;
    int entities;
  } count{parser.get(), 0};
  XML_SetUserData(parser.get(), &count);
  XML_SetEntityDeclHandler(parser.get(), [](void* data, const XML_Char*, int, const XML_Char*, int, const XML_Char*,
                                            const XML_Char*, const XML_Char*, const XML_Char*) {
    auto* const counted = static_cast<Count*>(data);
    if (++counted->entities > kNestingMax) XML_StopParser(counted->parser, XML_FALSE);
  });
  if (XML_Parse(parser.get(), text.data(), static_cast<int>(text.size()), XML_TRUE) == XML_STATUS_OK)
    return absl::OkStatus();
  const XML_Error error = XML_GetErrorCode(parser.get());
  if (error == XML_ERROR_ABORTED) return absl::UnimplementedError("it declares too many entities");
  if (error == XML_ERROR_UNKNOWN_ENCODING)
    return absl::UnimplementedError("its encoding is not UTF-8, UTF-16 or ISO-8859-1");
  return ErrorAtLine(static_cast<int>(XML_GetCurrentLineNumber(parser.get())), XML_ErrorString(error));
}

absl::Status CheckProperties(const std::string& text) {
  if (text.find('\0') != std::string::npos) return absl::UnimplementedError("its encoding is not UTF-8 or ISO-8859-1");
  int number = 0;
  std::string joined;  // A backslash at the end of a line continues it.
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    line = absl::StripLeadingAsciiWhitespace(absl::StripSuffix(line, "\r"));
    if (joined.empty() && (absl::StartsWith(line, "#") || absl::StartsWith(line, "!"))) continue;
    const bool continues = (line.size() - (line.find_last_not_of('\\') + 1)) % 2 == 1;
    joined.append(line.begin(), line.end() - (continues ? 1 : 0));
    if (continues) continue;
    for (size_t at = joined.find('\\'); at != std::string::npos; at = joined.find('\\', at + 2)) {
      if (joined[at + 1] == 'u' && std::ranges::count_if(joined.substr(at + 2, 4), absl::ascii_isxdigit) != 4)
        return ErrorAtLine(number, R"(\u needs four hexadecimal digits; write a backslash as \\)");
    }
    joined.clear();
  }
  return absl::OkStatus();
}

absl::Status CheckNoMergeConflict(const std::string& text) {
  if (text.find('\0') != std::string::npos) return absl::OkStatus();
  int number = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    // A banner has further angle brackets, and a line of equals signs may underline a heading.
    if ((absl::StartsWith(line, "<<<<<<< ") || absl::StartsWith(line, ">>>>>>> ")) &&
        !absl::StrContains(line.substr(7), "<<") && !absl::StrContains(line.substr(7), ">>"))
      return ErrorAtLine(number, "this is the marker of a merge conflict; resolve the conflict");
  }
  return absl::OkStatus();
}

}  // namespace keel::document
