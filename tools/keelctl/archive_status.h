#pragma once

// What `archive status` says of an archive. Pure.

#include <string>

#include "server/upkeep/archive/catalog.h"

namespace keel::ctl {

std::string ArchiveStatusText(const server::archive::Catalog& catalog);
// One line.
std::string ArchiveStatusJson(const server::archive::Catalog& catalog);

// "1 gap and 2 files that cannot be used"; empty: all of the archive can be restored.
std::string ArchiveProblems(const server::archive::Catalog& catalog);

}  // namespace keel::ctl
