#pragma once

// The modes of a release's files, which records::kModesFile lists in lines such as "600 tls.key".

#include <map>
#include <string>

#include "records/release/stored_config.h"

namespace keel::release {

using Modes = std::map<std::string, unsigned>;

// Leaves out malformed lines, and the names of absent files.
Modes ModesOf(const Files& files);
// Lists the modes of the files that are private or executable. No mode lets others write, or has a special bit.
void SetModes(const Modes& modes, Files* files);

}  // namespace keel::release
