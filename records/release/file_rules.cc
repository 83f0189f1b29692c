#include "records/release/file_rules.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/utf8.h"

namespace keel::release {
namespace {

constexpr size_t kPathPartBytesMax = 255;
constexpr size_t kPathBytesMax = 1024;

// Returns null if the name is fit for a file.
const char* FlawOf(const std::string& name, const Files& files) {
  if (name.size() > kPathBytesMax) return "it is too long";
  if (!IsUtf8(name) || std::ranges::any_of(name, [](unsigned char c) { return c < ' ' || c == '\\'; }))
    return "it has a backslash, a control character or bytes that are not UTF-8";
  const std::vector<std::string> parts = absl::StrSplit(name, '/');
  for (const std::string& part : parts) {
    if (part.empty() || part == "." || part == "..") return "a part of its path is empty, '.' or '..'";
    if (part.size() > kPathPartBytesMax) return "a part of its path is too long";
  }
  if (parts.front() == kCopiesFolder || parts.front() == kCurrentLink) return "keelctl uses that name";
  const auto below = files.lower_bound(name + "/");
  return below != files.end() && below->first.starts_with(name + "/") ? "other keys use it as a folder" : nullptr;
}

}  // namespace

absl::Status CheckFileNames(const Files& files) {
  for (const auto& [name, text] : files) {
    if (const char* const flaw = FlawOf(name, files)) {
      return absl::FailedPreconditionError(absl::StrCat("'", absl::CHexEscape(name.substr(0, kPathPartBytesMax)),
                                                        "' cannot be a file's name, because ", flaw,
                                                        "; rename or delete it"));
    }
  }
  return absl::OkStatus();
}

bool IsSchemaFile(const std::string& path) {
  const std::string lower = absl::AsciiStrToLower("/" + path);
  return lower.ends_with("/schema.json") ||
         (document::IsDocumentName(path) && lower.substr(0, lower.rfind('.')).ends_with(".schema"));
}

std::optional<document::NamedText> SchemaFor(const std::string& path, const Files& schemas) {
  if (!document::IsDocumentName(path)) return std::nullopt;
  for (const std::string& stem :
       {path + ".", path.substr(0, path.rfind('.') + 1), path.substr(0, path.rfind('/') + 1)}) {
    for (const char* const ending : {"schema.json", "schema.yaml", "schema.yml"}) {
      const auto found = schemas.find(stem + ending);
      if (found != schemas.end()) return document::NamedText{.name = found->first, .text = found->second};
    }
  }
  return std::nullopt;
}

absl::Status CheckFile(const document::NamedText& file, const Files& schemas, std::set<std::string>* unchecked,
                       const document::CheckOptions& options) {
  if (!document::IsDocumentName(file.name)) return absl::OkStatus();
  const std::optional<document::NamedText> schema = SchemaFor(file.name, schemas);
  return document::CheckDocument(file, schema.has_value() ? &*schema : nullptr, unchecked, options);
}

}  // namespace keel::release
