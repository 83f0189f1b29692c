#include "server/member/start/lost_identity.h"

#include <algorithm>
#include "base/status_macros.h"
#include "server/member/start/volume_note.h"
#include "server/store/apply/parse_command.h"
#include "storage/data_files.h"
#include "storage/log/vote_file.h"
#include "storage/log_claim.h"
#include "storage/member_disk.h"

namespace keel::server {

void RepeatIdentity(const storage::MemberIdentity& identity, joining::Record* record) {
  record->set_cluster_id(identity.cluster_id);
  record->set_member_id(identity.member_id);
  record->set_directory_id(identity.directory_id);
  record->set_name(identity.name);
  record->set_start(identity.starts);
}

std::optional<storage::MemberIdentity> FindLostIdentity(const Config& config, const joining::Record& record) {
  const auto read = storage::DataDir::ReadIdentity(config.data_dir);
  const bool is_lost = read.ok() ? !read->has_value() : absl::IsDataLoss(read.status());
  if (!is_lost || !record.aside_name().empty()) return std::nullopt;
  storage::MemberIdentity identity{record.cluster_id(), record.member_id(), record.name(), record.directory_id()};
  if (const auto note = ReadVolumeNote(config); note.has_value() && record.directory_id() == 0)
    identity = {note->cluster_id, note->member_id, config.name, note->directory_id};
  // The count of starts must come from the directory itself, or an older copy would pass for the latest.
  const auto vote = storage::VoteFile(&storage::Disk::Real(), config.data_dir + "/" + storage::kVoteName).Read();
  if (!vote.ok()) return std::nullopt;
  identity.starts = std::max(record.start(), vote->value_or(storage::VoteRecord()).start);
  if (identity.starts == 0 || !storage::LogClaim::IsMarked(config.data_dir + "/log", identity.directory_id))
    return std::nullopt;
  return identity;
}

absl::StatusOr<std::vector<command::MemberAttributes>> ReadStartsInLog(storage::DataDir& dir, raft::Index after) {
  KEEL_ASSIGN_OR_RETURN(const auto runs, storage::ReadLogRuns(dir.disk(), dir.log_dir(), after));
  std::vector<command::MemberAttributes> starts;
  command::Command command;
  for (const storage::LogRun& run : runs) {
    for (const raft::Entry& entry : run.entries) {
      if (entry.type == raft::EntryType::kCommand && ParseCommand(entry.payload.view(), &command) &&
          command.has_member_attributes())
        starts.push_back(command.member_attributes());
    }
  }
  return starts;
}

}  // namespace keel::server
