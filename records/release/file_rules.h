#pragma once

// The rules for a release's files: their names, their syntax and their schemas (docs/configuration.md, "Files").

#include <optional>
#include <set>
#include <string>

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
// Checks a JSON or YAML file like document::CheckDocument(), against its schema if it has one. Other files pass.
absl::Status CheckFile(const document::NamedText& file, const Files& schemas, std::set<std::string>* unchecked,
                       const document::CheckOptions& options = {});

}  // namespace keel::release
