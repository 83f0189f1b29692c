#pragma once

// The texts of `keelctl config`: differences, the history, the instances, and default names.

#include <string>
#include <vector>

#include "records/release/instances.h"
#include "tools/keelctl/terminal_filter.h"

namespace keel::ctl {

// `other_prefix` names the second side if that is another configuration. The contents of hidden files, such as .env,
// are left out, because the output often goes into a log.
void PrintConfigChanges(TerminalFilter& out, const std::string& prefix, const release::Files& files,
                        const release::Changes& changes, const std::string& other_prefix = "");
std::string ReleaseEntryText(const release::Entry& entry, bool is_in_force);
std::string StandingsText(const std::vector<release::Standing>& standings);

// Returns the host's name.
std::string DefaultInstanceName();
// Returns `user`, or LOGIN@HOST if it is empty.
std::string DefaultAuthor(const std::string& user);

}  // namespace keel::ctl
