#include "server/member/start/last_write.h"

#include <algorithm>
#include <vector>
#include "server/store/apply/parse_command.h"
#include "storage/log/log_runs.h"

namespace keel::server {
namespace {

constexpr int kSearchedEntriesMax = 1000;
constexpr uint64_t kEntriesReadFromFilesMax = 64;

// Leases expire on any side that has a leader, whether or not a client uses it.
bool MayBeWrite(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kCommand) return false;
  command::Command command;
  return !ParseCommand(entry.payload.view(), &command) || (IsClientsWrite(command) && !command.has_lease_expire());
}

}  // namespace

raft::Index FindLastWrite(const storage::RaftLog& log) {
  raft::Index index = log.last_index();
  for (int searched = 0; searched < kSearchedEntriesMax && index >= log.first_index(); ++searched, index = index - 1) {
    const absl::StatusOr<std::vector<raft::Entry>> read = log.Read(index, index, 0);
    if (!read.ok() || read->empty() || MayBeWrite(read->front())) break;
  }
  return index;
}

raft::Index FindLastWrite(storage::DataDir& dir, raft::Index last) {
  const raft::Index after(last.value() - std::min(last.value(), kEntriesReadFromFilesMax));
  const auto runs = storage::ReadLogRuns(dir.disk(), dir.log_dir(), after);
  if (!runs.ok() || runs->empty() || runs->back().last() != last) return last;
  raft::Index written = runs->back().before;
  for (const raft::Entry& entry : runs->back().entries) {
    if (MayBeWrite(entry)) written = entry.id.index;
  }
  return written;
}

}  // namespace keel::server
