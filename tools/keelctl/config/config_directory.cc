#include "tools/keelctl/config/config_directory.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "records/release/file_modes.h"
#include "records/release/file_rules.h"

namespace keel::ctl {
namespace {

// These limits stop the scan if the user names a wrong, huge directory.
constexpr size_t kConfigEntriesMax = 200000;
constexpr uintmax_t kConfigBytesMax = 64U << 20U;

bool IsLeftover(const std::string& name) {
  const std::string lower = absl::AsciiStrToLower(name);
  const auto endings = {"~",    ".bak", ".orig",     ".rej",     ".swp",
                        ".swo", ".tmp", ".dpkg-old", ".rpmsave", ":zone.identifier"};
  return name.starts_with('.') || (name.starts_with('#') && name.ends_with('#')) || lower == "thumbs.db" ||
         lower == "desktop.ini" || lower == "__macosx" ||
         std::ranges::any_of(endings, [&](const char* ending) { return lower.ends_with(ending); });
}

// Reads a directory tree, following symbolic links. Owned by one thread.
class ConfigWalk {
 public:
  explicit ConfigWalk(const ConfigDirectoryOptions& options) : options_(options) {}

  absl::Status Visit(const std::filesystem::path& path, const std::string& name) {
    std::error_code error;
    const std::filesystem::file_status status = std::filesystem::status(path, error);
    if (error) return Unreadable(path, error.message());
    if (std::filesystem::is_directory(status)) return VisitDirectory(path, name.empty() ? "" : name + "/");
    if (name.empty()) return Unreadable(path, "not a directory");
    if (!std::filesystem::is_regular_file(status)) return Unreadable(path, "not a regular file");
    const uintmax_t size = std::filesystem::file_size(path, error);
    if (error) return Unreadable(path, error.message());
    bytes_ += size;
    if (bytes_ > kConfigBytesMax) return Unreadable(path, "the directory holds more than 64 MiB");
    std::string& text = found.files[name];
    text.resize(size);
    if (!std::ifstream(path, std::ios::binary).read(text.data(), static_cast<std::streamsize>(size))) {
      return Unreadable(path, strerror(errno));
    }
    modes[name] = static_cast<unsigned>(status.permissions());
    if (release::MatchesAny(options_.unchecked, name)) return absl::OkStatus();
    if (text.starts_with("\xef\xbb\xbf") && IsUtf8(text)) text.erase(0, 3);
    if (document::IsDocumentName(name) && (!IsUtf8(text) || text.find('\0') != std::string::npos)) {
      return Unreadable(path, "not UTF-8 text; save the file as UTF-8");
    }
    return absl::OkStatus();
  }

  ConfigDirectory found;
  release::Modes modes;

 private:
  static absl::Status Unreadable(const std::filesystem::path& path, const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat(path.string(), ": ", why));
  }

  absl::Status VisitDirectory(const std::filesystem::path& path, const std::string& prefix) {
    std::error_code error;
    const std::string real = std::filesystem::canonical(path, error).string();
    if (!open_.insert(real).second) return Unreadable(path, "a symbolic link leads back to a parent directory");
    for (std::filesystem::directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
      if (++entries_ > kConfigEntriesMax)
        return Unreadable(path, absl::StrCat("more than ", kConfigEntriesMax, " files"));
      const std::string name = it->path().filename().string();
      const bool is_own =
          name == release::kCopiesFolder || name == release::kCurrentLink || name == records::kModesFile;
      if (is_own || (IsLeftover(name) && !release::MatchesAny(options_.included, prefix + name))) {
        found.skipped.push_back(prefix + name);
      } else {
        KEEL_RETURN_IF_ERROR(Visit(it->path(), prefix + name));
      }
    }
    open_.erase(real);
    return error ? Unreadable(path, error.message()) : absl::OkStatus();
  }

  const ConfigDirectoryOptions& options_;
  std::set<std::string> open_;  // The directory being read, and its parents.
  size_t entries_ = 0;
  uintmax_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<ConfigDirectory> ReadConfigDirectory(const std::string& dir, const ConfigDirectoryOptions& options) {
  ConfigWalk walk(options);
  KEEL_RETURN_IF_ERROR(walk.Visit(dir, ""));
  ConfigDirectory found = std::move(walk.found);
  std::ranges::sort(found.skipped);
  release::Files& schemas = found.schemas;
  for (auto it = found.files.begin(); it != found.files.end();) {
    const auto file = it++;
    if (release::IsSchemaFile(file->first)) schemas.insert(found.files.extract(file));
  }
  if (found.files.empty()) return absl::InvalidArgumentError(absl::StrCat(dir, " holds no configuration file"));

  std::vector<std::string> findings;
  std::set<std::string> used;
  const release::Contents contents{found.files, schemas};
  for (const auto& [path, text] : found.files) {
    if (document::IsDocumentName(path) && std::filesystem::path(path).stem() == "schema") {
      found.unchecked.insert(path +
                             " is released as a file; to use it as the schema of NAME.yaml, call it NAME.schema.yaml");
    }
    const std::optional<document::NamedText> schema = release::SchemaFor(path, schemas);
    if (schema.has_value()) used.insert(schema->name);
    if (release::MatchesAny(options.unchecked, path)) {
      found.unchecked.insert(path + ": --unchecked names it");
      continue;
    }
    const absl::Status checked = release::CheckFile({.name = path, .text = text}, contents, &found.unchecked,
                                                    {.warnings = &found.warnings, .validated = &found.validated});
    if (!checked.ok()) findings.emplace_back(checked.message());
  }
  if (!findings.empty()) findings.back() += " (--unchecked NAME releases a file as it is)";
  // Reports unused schemas, because a misspelt file name would otherwise disable validation unnoticed.
  for (const auto& [name, text] : schemas) {
    if (!used.contains(name)) findings.push_back(name + " applies to no JSON or YAML file; rename or remove it");
  }
  if (!findings.empty()) return absl::InvalidArgumentError(absl::StrJoin(findings, "\n"));
  if (!options.ignores_modes) release::SetModes(walk.modes, &found.files);
  return found;
}

}  // namespace keel::ctl
