#pragma once

// Unlike a token, --force-new-cluster names no outage. If a failed start left it armed, it could fire in a later one.
// So a start uses the flag up before it does anything else that can fail.
//
// A start that cannot find or lock the member's directory leaves an empty file in the CacheFolder() instead, which is
// named after its peer address. That mark counts if it is newer than the member's last start.

#include "server/member/config.h"

namespace keel::server {

// Notes in the file JOIN and in the note of the volumes whether this start has the flag. Returns true if it has, the
// last start had not, and one of the two was written.
bool ClaimForce(const Config& config);

// Uses the flag up for a start whose settings are refused, so `config` need not be valid or complete.
void SpendForce(Config config);

// Call it for a start that cannot read its settings file. That start may have meant any member, so it uses the flag up
// in each file that has it by now, until that file is written again or its member has run.
void NoteUnreadSettings();

}  // namespace keel::server
