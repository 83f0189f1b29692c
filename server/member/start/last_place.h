#pragma once

// The file JOIN says on which path and ports the member has last run. A copy of the directory inherits that, and can so
// keep away from its original.

#include <string>
#include "absl/status/status.h"
#include "proto/joining.pb.h"
#include "server/member/config.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Notes the path and the ports of this start in `record`.
void NotePlace(const Config& config, joining::Record* record);

// Returns a URL of this drill whose port is that of an original member, or an empty string. `store` may be null.
std::string FindSharedAddress(const Config& config, const joining::Record& record, const storage::StateStore* store);

// Fails if the directory is a copy whose log or state is a link to that of its original.
absl::Status CheckSharesNoFiles(const Config& config, const joining::Record& record);

}  // namespace keel::server
