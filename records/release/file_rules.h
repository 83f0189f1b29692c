#pragma once

// The rules for a release's files: their names, their syntax and their schemas (docs/config-releases.md, "Files").

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "document/check.h"
#include "records/release/stored_config.h"

namespace keel::release {

// `config run` and `config pull` keep these two names in an instance's directory for themselves.
inline constexpr char kCopiesFolder[] = ".keel";
inline constexpr char kCurrentLink[] = ".current";

// Returns kFailedPrecondition unless all names are paths that stay inside a directory and can exist side by side.
absl::Status CheckFileNames(const Files& files);

// Returns whether the file is schema.json or NAME.schema.*. A bare schema.yaml does not count, because many programs
// keep their own settings under that name.
bool IsSchemaFile(const std::string& path);
// The schema of a/app.yaml is a/app.yaml.schema.*, else a/app.schema.*, else a/schema.json.
std::optional<document::NamedText> SchemaFor(const std::string& path, const Files& schemas);
// Checks a file of `contents` like document::CheckDocument(), against its schema if it has one.
absl::Status CheckFile(const document::NamedText& file, const Contents& contents, std::set<std::string>* unchecked,
                       document::CheckOptions options = {});
// Returns the name of the file over which Spring lays application-PROFILE.yml, or an empty text for other names.
std::string BaseOfProfile(const std::string& path);

// Returns whether a shell pattern matches the path, one of its folders, or its last part.
bool MatchesAny(const std::vector<std::string>& patterns, const std::string& path);

}  // namespace keel::release
