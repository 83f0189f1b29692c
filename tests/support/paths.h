#pragma once

// The locations of the source tree and of the built programs. Only paths.cc is compiled with them, so that the compiler
// cache can share all other test objects between checkouts.

#include <string>

namespace keel {

// These return absolute paths: SourcePath("docs/tls.md"). Without an argument they return the root of the tree.
std::string SourcePath(const std::string& relative = "");
std::string BuildPath(const std::string& relative = "");

// NOLINTBEGIN(readability-identifier-naming): the tests use these two like string literals that the build defines.
extern const char* const KEELD_PATH;
extern const char* const KEELCTL_PATH;
// NOLINTEND(readability-identifier-naming)

}  // namespace keel
