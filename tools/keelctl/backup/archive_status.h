#pragma once

// Formats the output of `archive status`. Pure.

#include <string>

#include "server/upkeep/archive/catalog.h"

namespace keel::ctl {

std::string ArchiveStatusText(const server::archive::Catalog& catalog);
// Returns one line of JSON.
std::string ArchiveStatusJson(const server::archive::Catalog& catalog);

// Returns a text such as "1 gap and 2 files that cannot be used", or an empty string if all of the archive can be
// restored.
std::string ArchiveProblems(const server::archive::Catalog& catalog);

}  // namespace keel::ctl
