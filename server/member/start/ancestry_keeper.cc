#include "server/member/start/ancestry_keeper.h"

#include <algorithm>
#include "base/bytes.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "server/member/joining/join_file.h"
#include "storage/data_files.h"

namespace keel::server {
namespace {

// The first commit after a pause is written and synced at once.
constexpr absl::Duration kAppliedWritePause = absl::Milliseconds(10);
constexpr absl::Duration kAppliedSyncPause = absl::Seconds(1);

std::string EncodeApplied(const joining::Ancestry::Term& term, const storage::MemberIdentity& identity) {
  std::string bytes;
  for (const uint64_t field : {term.term(), term.first_index(), term.last_index(), term.leader_process(),
                               identity.directory_id, identity.starts})
    AppendLittleEndian64(field, &bytes);
  AppendLittleEndian32(Crc32c(bytes), &bytes);
  return bytes;
}

std::string EncodeMarks(const joining::Marks& marks) {
  const std::string encoded = marks.SerializeAsString();
  std::string bytes;
  AppendLittleEndian32(static_cast<uint32_t>(encoded.size()), &bytes);
  AppendLittleEndian32(Crc32c(encoded), &bytes);
  return bytes + encoded;
}

// A crash can tear the marks, which are then left out.
joining::Marks DecodeMarks(std::string_view bytes) {
  constexpr size_t kHeadBytes = 2 * sizeof(uint32_t);
  joining::Marks marks;
  const bool is_sound =
      bytes.size() >= kHeadBytes &&
      marks.ParseFromString(std::string(bytes.substr(kHeadBytes, ReadLittleEndian32(bytes.data())))) &&
      bytes.starts_with(EncodeMarks(marks));
  return is_sound ? marks : joining::Marks();
}

}  // namespace

absl::StatusOr<joining::Ancestry> ReadAppliedFile(const std::string& data_dir,
                                                  const storage::MemberIdentity& identity) {
  const absl::StatusOr<std::string> bytes =
      storage::ReadWhole(storage::Disk::Real(), data_dir + "/" + storage::kAppliedName);
  if (absl::IsNotFound(bytes.status()) || storage::IsDeviceError(bytes.status())) return joining::Ancestry();
  KEEL_RETURN_IF_ERROR(bytes.status());
  joining::Ancestry ancestry;
  joining::Ancestry::Term& term = *ancestry.add_terms();
  if (bytes->size() < EncodeApplied(term, identity).size()) return joining::Ancestry();
  const auto field = [&bytes](size_t n) { return ReadLittleEndian64(bytes->data() + n * sizeof(uint64_t)); };
  term.set_term(field(0));
  term.set_first_index(field(1));
  term.set_last_index(field(2));
  term.set_leader_process(field(3));
  const std::string record = EncodeApplied(term, identity);
  if (!bytes->starts_with(record)) return joining::Ancestry();
  *ancestry.mutable_marks() = DecodeMarks(std::string_view(*bytes).substr(record.size()));
  return ancestry;
}

absl::Status AncestryKeeper::NoteCommitted(raft::Index first, raft::EntryId last,
                                           std::span<const raft::Entry> entries) {
  absl::Status noted = data_.ancestry->NoteCommitted(first, last, entries);
  if (is_idle_.exchange(false)) job_.Wake();
  return noted;
}

void AncestryKeeper::Stop() {
  job_.Stop();
  next_sync_ = absl::InfinitePast();
  Step();
}

absl::Duration AncestryKeeper::Step() {
  const absl::Duration pause = KeepAncestry();
  return std::min(pause, KeepHash());
}

// A commit is noted before it is applied, so this looks again until the state has caught up.
absl::Duration AncestryKeeper::KeepHash() {
  const storage::HashSample sample = data_.store->hash_samples().back();
  const joining::Ancestry::Term newest = data_.ancestry->NewestTerm();
  if (sample.index != hashed_index_ && newest.first_index() <= sample.index && sample.index <= newest.last_index()) {
    if (!hashes_.Note({raft::Term(newest.term()), raft::Index(sample.index)}, sample.hash).ok())
      return kAppliedSyncPause;
    hashed_index_ = sample.index;
  }
  return sample.index < newest.last_index() ? kAppliedWritePause : Job::kUntilWoken;
}

absl::Duration AncestryKeeper::KeepAncestry() {
  is_idle_ = true;
  const joining::Ancestry::Term newest = data_.ancestry->NewestTerm();
  const bool is_news = written_ != raft::EntryId{raft::Term(newest.term()), raft::Index(newest.last_index())};
  if (is_news) {
    is_idle_ = false;
    const absl::Status written = Write(newest);
    tip_.Write(newest);
    if (!written.ok()) return kAppliedSyncPause;
  }
  if (!is_news && written_ == durable_) return Job::kUntilWoken;
  const absl::Time now = Clock::Real().Now();
  if (now >= next_sync_ || (is_news && written_.term != durable_.term)) {
    next_sync_ = now + kAppliedSyncPause;
    if (!MakeDurable().ok()) return kAppliedSyncPause;
  }
  return is_news ? kAppliedWritePause : next_sync_ - now;
}

// The term's record lies within one sector, so overwriting it is atomic in a crash.
absl::Status AncestryKeeper::Write(const joining::Ancestry::Term& newest) {
  if (file_ == nullptr) {
    KEEL_ASSIGN_OR_RETURN(file_,
                          storage::VolumePin::OpenOrCreate(data_.data_dir->path() + "/" + storage::kAppliedName));
  }
  KEEL_RETURN_IF_ERROR(file_->Write(0, EncodeApplied(newest, data_.identity) + EncodeMarks(data_.ancestry->marks())));
  written_ = {raft::Term(newest.term()), raft::Index(newest.last_index())};
  return absl::OkStatus();
}

// The file JOIN has the earlier terms.
absl::Status AncestryKeeper::MakeDurable() {
  const auto save_all = [this](joining::Record& record) { *record.mutable_ancestry() = data_.ancestry->Get(); };
  KEEL_RETURN_IF_ERROR(written_.term == durable_.term ? file_->Sync() : data_.join_file->Update(save_all));
  durable_ = written_;
  return absl::OkStatus();
}

}  // namespace keel::server
