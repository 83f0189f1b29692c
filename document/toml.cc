// Malformed text violates some of the assertions of toml++, which then goes on to report the error. They must neither
// end the process nor, as under NDEBUG, become assumptions of the optimizer.
#undef NDEBUG
#define TOML_ASSERT(condition) static_assert(true)
#define TOML_ENABLE_FORMATTERS 0
#include <toml++/toml.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/utf8.h"
#include "document/syntax.h"
#include "document/yaml.h"

namespace keel::document {
namespace {

// toml++ bounds the nesting of values, but takes stack for each part of a dotted key.
bool MayNestTooDeeply(const std::string& text) {
  constexpr int64_t kFreeDotsPerLine = 8;
  constexpr int64_t kDotsMax = 4000;
  int64_t dots = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n'))
    dots += std::max<int64_t>(std::ranges::count(line, '.') - kFreeDotsPerLine, 0);
  return dots > kDotsMax;
}

// toml++ has undefined behaviour for some letters outside ASCII. Their substitutes, like the letters, are valid only in
// strings and comments.
std::string InAscii(absl::string_view text) {
  std::string ascii;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    byte < 0x80 ? ascii.push_back(c) : absl::StrAppend(&ascii, "~", absl::Hex(byte));
  }
  return ascii;
}

}  // namespace

absl::Status CheckToml(const std::string& text) {
  if (!IsUtf8(text)) return absl::InvalidArgumentError("the text is not UTF-8; save the file as UTF-8");
  if (MayNestTooDeeply(text)) return absl::UnimplementedError("its keys may nest too deeply");
  try {
    static_cast<void>(toml::parse(InAscii(absl::StripPrefix(text, "\xef\xbb\xbf"))));
    return absl::OkStatus();
  } catch (const toml::parse_error& error) {
    std::string problem(error.description());
    if (problem.find('~') != std::string::npos) problem += " (~ may stand for a character outside ASCII)";
    return ErrorAtLine(static_cast<int>(error.source().begin.line), problem);
  }
}

}  // namespace keel::document
