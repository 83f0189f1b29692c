#pragma once

// An older copy of a directory counts its starts like the original, so the count alone cannot expose it. A member
// therefore tells its peers which processes have made its starts, and they compare the one that they have seen. A copy
// differs from its original only in the starts that its state does not show, so the file JOIN keeps just those.

#include <cstdint>
#include <map>
#include "proto/joining.pb.h"
#include "storage/data_dir.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Notes that `process` has made the start that `identity` counts.
void NoteStart(const storage::MemberIdentity& identity, uint64_t process, const storage::StateStore& store,
               joining::Record* record);

// Returns the value of PeerHello.earlier_processes.
std::map<uint64_t, uint64_t> EarlierProcesses(const joining::Record& record);

}  // namespace keel::server
