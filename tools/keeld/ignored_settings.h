#pragma once

// A start goes on past a key or a variable that it does not know, as etcd does. These rules keep that from costing data
// if the operator has meant one of the settings that protect it.

#include <set>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "tools/keeld/flags.h"

namespace keel::keeld {

// Returns an unknown key or variable in the form of a flag's name.
std::string SpelledAsFlag(const std::string& key);

// Returns the setting that `key` is a typo of, or an empty string. A typo counts only if it puts data at risk, because
// the name may be one of another version of etcd.
std::string RiskySettingNear(const std::string& key);

// Does the same for the settings that keep callers out.
std::string RestrictionNear(const std::string& key);

// Returns the first of the keys, flags or variables that may be meant as the risky `setting`, or an empty string.
std::string FindMeantAs(const char* setting, const std::vector<std::string>& names);

// Returns true if the variable looks like a setting of keeld, whether or not it is one.
bool IsSettingLike(const std::string& variable);
// Returns those of them that have a value.
std::vector<std::string> SettingLikeVariables(const Environment& environment);

// Without that setting the process would be the real member, or count as that member at a new address.
bool IsMeantAsDrill(const std::string& key);
absl::Status RefuseMistypedDrillVariable(const Environment& environment, const server::Config& config);

// Makes the archive keep all its files, unless `ignored` is empty.
void HoldRetention(const std::string& ignored, CommandLine* line);

bool IsEmptyMember(server::Config config);

// Fails if the member is empty, and would ignore a setting that says where its data or its cluster is. `unknown` has
// keys or variables that are no settings, and `overruled` the flags and variables beside a settings file. `given` has
// the settings that take effect.
absl::Status RefuseMisledStart(const std::vector<std::string>& unknown, const std::vector<std::string>& overruled,
                               const std::set<std::string>& given, const server::Config& config);

}  // namespace keel::keeld
