#include "server/cluster/founding/founding_file.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_format.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/founding/record_file.h"
#include "storage/data_files.h"

namespace keel::server {
namespace {

std::string FoundingPath(const std::string& data_dir) { return data_dir + "/" + storage::kFoundingName; }

bool RecordsDirectories(const storage::StateStore& store) {
  return std::ranges::any_of(store.members(), [](const auto& member) { return member.directory.id != 0; });
}

// Returns true if the store or log proves that this directory was admitted to a cluster. A newly bootstrapped or
// restored store counts only after the member has voted or appended an entry.
bool ShowsAdmission(const storage::StateStore& store, const raft::InitialState& log) {
  if (!store.bootstrapped()) return false;
  return store.beginning() == 0 || log.last.value() > store.membership().index ||
         log.hard_state.term.value() > store.applied().term || RecordsDirectories(store);
}

}  // namespace

FoundingFile::FoundingFile(storage::Disk* disk, std::string data_dir, storage::StateStore* store)
    : disk_(disk), data_dir_(std::move(data_dir)), store_(store) {}

absl::Status FoundingFile::Remove(storage::Disk* disk, const std::string& data_dir) {
  return storage::RemoveFile(*disk, FoundingPath(data_dir));
}

absl::StatusOr<std::optional<uint64_t>> FoundingFile::ReadId(storage::Disk* disk, const std::string& data_dir,
                                                             const storage::StateStore* store,
                                                             const raft::InitialState& log) {
  founding::Record record;
  if (const absl::Status read = ReadRecordFile(*disk, FoundingPath(data_dir), &record); !absl::IsDataLoss(read))
    KEEL_RETURN_IF_ERROR(read);
  const bool has_id = record.admitted() && record.charter().id() != 0;
  if (!has_id && store != nullptr && ShowsAdmission(*store, log)) return store->beginning();
  return record.admitted() ? std::optional(record.charter().id()) : std::nullopt;
}

absl::StatusOr<FoundingFile> FoundingFile::Open(storage::Disk* disk, std::string data_dir, storage::StateStore* store,
                                                const raft::InitialState& log) {
  FoundingFile file(disk, std::move(data_dir), store);
  KEEL_RETURN_IF_ERROR(file.Read());
  file.has_entries_ = !store->bootstrapped() && log.last.value() > 0;
  if (file.id() == 0 && ShowsAdmission(*store, log)) {
    founding::Record record;
    record.set_admitted(true);
    record.mutable_charter()->set_id(store->beginning());
    for (const auto& member : store->members()) AddSeat(member.id, member.directory.id, record.mutable_charter());
    KEEL_RETURN_IF_ERROR(file.Save(record));
  }
  if (!file.record_.admitted()) {
    file.record_.set_origin(store->beginning());
    return file;
  }
  KEEL_RETURN_IF_ERROR(file.UpdateState());
  if (file.id() == 0 || store->beginning() == 0 || store->beginning() == file.id()) return file;
  return absl::FailedPreconditionError(absl::StrFormat(
      "data directory %s mixes two clusters: the member belongs to founding %016x, the state to founding %016x; put "
      "back the member's own state, or use `keelctl member replace`",
      file.data_dir_, file.id(), store->beginning()));
}

FounderOptions FoundingFile::Complete(FounderOptions options) const {
  for (const uint64_t id : store_->membership().voters) options.listed.insert(id);
  options.is_restored = store_->applied().index > 1 || store_->current_revision().value() > 1;
  options.revision = store_->current_revision().value();
  options.applied_index = store_->applied().index;
  options.has_entries = has_entries_;
  return options;
}

absl::Status FoundingFile::Save(const founding::Record& record) {
  if (record.SerializeAsString() == record_.SerializeAsString()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(WriteRecordFile(*disk_, FoundingPath(data_dir_), record));
  record_ = record;
  return UpdateState();
}

absl::Status FoundingFile::FoundAlone(uint64_t member_id, uint64_t directory_id, uint64_t seed) {
  Random random(seed);
  founding::Record record;
  record.set_admitted(true);
  record.set_origin(store_->beginning());
  record.mutable_charter()->set_id(DrawFoundingId(record.origin(), &random));
  AddSeat(member_id, directory_id, record.mutable_charter());
  return Save(record);
}

absl::Status FoundingFile::Read() {
  if (absl::Status read = ReadRecordFile(*disk_, FoundingPath(data_dir_), &record_); !absl::IsDataLoss(read))
    return read;
  KEEL_LOG_WARN("the record of the founding is damaged; it is restored from the state or from a peer",
                {{"path", FoundingPath(data_dir_)}});
  return absl::OkStatus();
}

absl::Status FoundingFile::UpdateState() {
  if (id() == 0 || !store_->bootstrapped() || store_->beginning() == id()) return absl::OkStatus();
  // Checks whether the store still holds the initial state's hash (`origin`) instead of the cluster's id. A rebuilt
  // record has no `origin`, so the check then uses the 32 bits of that hash that are part of the id.
  const bool precedes_founding =
      store_->beginning() == record_.origin() ||
      (record_.origin() == 0 && HaveSameOrigin(store_->beginning(), id()) && !RecordsDirectories(*store_));
  if (!precedes_founding) return absl::OkStatus();
  std::map<uint64_t, uint64_t> directories;
  for (const auto& seat : record_.charter().seats()) directories[seat.member_id()] = seat.directory_id();
  return store_->RecordFounding(id(), directories);
}

}  // namespace keel::server
