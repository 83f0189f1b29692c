#include "records/release/file_rules.h"

#include <fnmatch.h>

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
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

absl::Status CheckFile(const document::NamedText& file, const Contents& contents, std::set<std::string>* unchecked,
                       document::CheckOptions options) {
  if (file.name == records::kModesFile) return absl::OkStatus();
  const std::optional<document::NamedText> schema = SchemaFor(file.name, contents.schemas);
  document::NamedText base{.name = BaseOfProfile(file.name), .text = {}};
  if (!base.name.empty() && contents.files.contains(base.name)) {
    base.text = contents.files.at(base.name);
    options.base = &base;
  }
  return document::CheckDocument(file, schema.has_value() ? &*schema : nullptr, unchecked, options);
}

std::string BaseOfProfile(const std::string& path) {
  const size_t name_at = path.rfind('/') + 1;
  if (!document::IsDocumentName(path) || !path.substr(name_at).starts_with("application-")) return "";
  return absl::StrCat(path.substr(0, name_at), "application", path.substr(path.rfind('.')));
}

bool MatchesAny(const std::vector<std::string>& patterns, const std::string& path) {
  return std::ranges::any_of(patterns, [&](const std::string& given) {
    const std::string pattern(absl::StripSuffix(absl::StripPrefix(given, "./"), "/"));
    return fnmatch(pattern.c_str(), path.c_str(), FNM_LEADING_DIR) == 0 ||
           fnmatch(pattern.c_str(), path.substr(path.rfind('/') + 1).c_str(), 0) == 0;
  });
}

}  // namespace keel::release
