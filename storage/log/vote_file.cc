#include "storage/log/vote_file.h"

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "raft/mutant.h"

namespace keel::storage {
namespace {

constexpr std::string_view kVoteMagic = "KEELVOT1";
constexpr size_t kVoteRecordBytes = 60;

}  // namespace

std::string EncodeVoteRecord(const VoteRecord& record) {
  std::string bytes;
  bytes.reserve(kVoteRecordBytes);
  bytes += kVoteMagic;
  for (const uint64_t field : {record.start, record.term.value(), record.vote.value(), record.synced.sequence,
                               record.synced.offset, record.last.value()}) {
    AppendLittleEndian64(field, &bytes);
  }
  AppendLittleEndian32(Crc32c(bytes), &bytes);
  return bytes;
}

std::optional<VoteRecord> DecodeVoteRecord(std::string_view bytes) {
  if (bytes.size() != kVoteRecordBytes) return std::nullopt;
  const auto field = [bytes](size_t n) { return ReadLittleEndian64(&bytes[kVoteMagic.size() + n * sizeof(uint64_t)]); };
  const VoteRecord record{.start = field(0),
                          .term = raft::Term(field(1)),
                          .vote = raft::MemberId(field(2)),
                          .synced = {.sequence = field(3), .offset = field(4)},
                          .last = raft::Index(field(5))};
  if (EncodeVoteRecord(record) != bytes) return std::nullopt;
  return record;
}

absl::StatusOr<std::optional<VoteRecord>> VoteFile::Read() const {
  if (path_.empty()) return std::nullopt;
  absl::StatusOr<std::string> bytes = ReadWhole(disk_, path_);
  if (IsDeviceError(bytes.status())) bytes = ReadWhole(disk_, path_);  // Retries once, in case the error is transient.
  if (absl::IsNotFound(bytes.status()) || IsDeviceError(bytes.status())) return std::nullopt;
  KEEL_RETURN_IF_ERROR(bytes.status());
  return DecodeVoteRecord(*bytes);
}

absl::Status VoteFile::Write(const VoteRecord& record) {
  if (path_.empty()) return absl::OkStatus();
  const std::string bytes = EncodeVoteRecord(record);
  const bool is_same_vote = record.term == durable_.term && record.vote == durable_.vote;
  if (file_ == nullptr) {
    KEEL_RETURN_IF_ERROR(ReplaceFile(disk_, path_, bytes));
    KEEL_ASSIGN_OR_RETURN(file_, disk_.Open(path_));
  } else if ((is_same_vote || KEEL_MUTANT(kVoteKeptOnce)) && record.synced.sequence == durable_.synced.sequence) {
    return WithRoom(disk_, path_, [&] { return file_->Write(0, bytes); });
  } else {
    // Overwrites the record in place. That is atomic in a crash, because the record lies within one sector.
    const absl::Status synced = WithRoom(disk_, path_, [&]() -> absl::Status {
      KEEL_RETURN_IF_ERROR(file_->Write(0, bytes));
      return file_->Sync();
    });
    KEEL_RETURN_IF_ERROR(synced);
  }
  durable_ = record;
  return absl::OkStatus();
}

}  // namespace keel::storage
