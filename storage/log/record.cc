#include "storage/log/record.h"

#include <cstring>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "storage/filler.h"

namespace keel::storage {
namespace {

constexpr std::string_view kMagic = "KEEL-LOG";
constexpr uint32_t kHeaderResets = 1;
constexpr uint8_t kRecordEndsWrite = 1;
// Versions before 0.3 ignore these two.
constexpr uint8_t kRecordBeforeFiller = 2;
constexpr uint8_t kRecordAbstains = 4;

// Offsets of a record's fields.
constexpr size_t kCrcAt = 0;
constexpr size_t kPreviousAt = 4;
constexpr size_t kLengthAt = 8;
constexpr size_t kWriteAt = 12;
constexpr size_t kTypeAt = 16;
constexpr size_t kEntryTypeAt = 17;
constexpr size_t kFlagsAt = 18;
constexpr size_t kZeroAt = 19;
constexpr size_t kIndexAt = 20;
constexpr size_t kTermAt = 28;
static_assert(kTermAt + 8 == kRecordHeaderBytes);

bool IsEntryType(uint8_t type) {
  return type >= static_cast<uint8_t>(raft::EntryType::kNoop) &&
         type <= static_cast<uint8_t>(raft::EntryType::kMembership);
}

}  // namespace

std::string EncodeSegmentHeader(SegmentHeader* header) {
  std::string out(kMagic);
  AppendLittleEndian32(kLogFormat, &out);
  AppendLittleEndian32(header->resets ? kHeaderResets : 0, &out);
  AppendLittleEndian64(header->sequence, &out);
  AppendLittleEndian64(header->start.index.value(), &out);
  AppendLittleEndian64(header->start.term.value(), &out);
  AppendLittleEndian32(header->previous, &out);
  header->crc = Crc32c(out);
  AppendLittleEndian32(header->crc, &out);
  KEEL_CHECK_EQ(out.size(), kSegmentHeaderBytes);
  return out;
}

absl::StatusOr<SegmentHeader> DecodeSegmentHeader(std::string_view bytes) {
  if (bytes.size() < kSegmentHeaderBytes) return absl::DataLossError("shorter than a segment header");
  if (bytes.substr(0, kMagic.size()) != kMagic) return absl::DataLossError("does not begin as a log segment");
  const char* const p = bytes.data();
  const uint32_t format = ReadLittleEndian32(p + 8);
  // The format decides where the checksum is, so it is looked at first. A header whose checksum fits our format
  // number is ours, and its number is damaged.
  std::string as_ours(bytes.substr(0, 44));
  std::memcpy(as_ours.data() + 8, &kLogFormat, sizeof kLogFormat);
  if (format > kLogFormat && format < 1000 && Crc32c(as_ours) != ReadLittleEndian32(p + 44)) {
    return absl::FailedPreconditionError(
        absl::StrCat("has log format ", format, ", this version knows up to ", kLogFormat, "; run a newer one"));
  }
  SegmentHeader header;
  header.crc = ReadLittleEndian32(p + 44);
  if (format != kLogFormat || Crc32c(bytes.substr(0, 44)) != header.crc) {
    return absl::DataLossError("has a damaged segment header");
  }
  header.resets = (ReadLittleEndian32(p + 12) & kHeaderResets) != 0;
  header.sequence = ReadLittleEndian64(p + 16);
  header.start.index = raft::Index(ReadLittleEndian64(p + 24));
  header.start.term = raft::Term(ReadLittleEndian64(p + 32));
  header.previous = ReadLittleEndian32(p + 40);
  return header;
}

size_t EncodedRecordBytes(size_t payload_bytes) {
  return (kRecordHeaderBytes + payload_bytes + kRecordAlignment - 1) / kRecordAlignment * kRecordAlignment;
}

size_t LogRecord::encoded_bytes() const { return EncodedRecordBytes(payload.size()); }

uint32_t RecordSeed(uint64_t sequence) {
  std::string bytes;
  AppendLittleEndian64(sequence, &bytes);
  return Crc32c(bytes);
}

std::optional<LogRecord> DecodeRecord(uint32_t seed, std::string_view bytes) {
  if (bytes.size() < kRecordHeaderBytes) return std::nullopt;
  const char* const p = bytes.data();
  const uint64_t length = ReadLittleEndian32(p + kLengthAt);
  if (length > bytes.size() - kRecordHeaderBytes) return std::nullopt;
  const uint8_t type = static_cast<uint8_t>(p[kTypeAt]);
  const uint8_t entry_type = static_cast<uint8_t>(p[kEntryTypeAt]);
  if (type == static_cast<uint8_t>(RecordType::kEntry)) {
    if (!IsEntryType(entry_type)) return std::nullopt;
  } else if (type != static_cast<uint8_t>(RecordType::kHardState)) {
    return std::nullopt;
  }
  LogRecord record;
  record.crc = ReadLittleEndian32(p + kCrcAt);
  if (ExtendCrc32c(seed, bytes.substr(kPreviousAt, kRecordHeaderBytes - kPreviousAt + length)) != record.crc) {
    return std::nullopt;
  }
  record.type = static_cast<RecordType>(type);
  record.entry_type = static_cast<raft::EntryType>(entry_type);
  record.ends_write = (static_cast<uint8_t>(p[kFlagsAt]) & kRecordEndsWrite) != 0;
  record.before_filler = (static_cast<uint8_t>(p[kFlagsAt]) & kRecordBeforeFiller) != 0;
  record.abstains = (static_cast<uint8_t>(p[kFlagsAt]) & kRecordAbstains) != 0;
  record.previous = ReadLittleEndian32(p + kPreviousAt);
  record.write_begin = uint64_t{ReadLittleEndian32(p + kWriteAt)} * kRecordAlignment;
  record.id.index = raft::Index(ReadLittleEndian64(p + kIndexAt));
  record.id.term = raft::Term(ReadLittleEndian64(p + kTermAt));
  record.payload = bytes.substr(kRecordHeaderBytes, length);
  return record;
}

bool IsTornRecord(uint32_t seed, uint32_t chain, std::string_view bytes) {
  if (HasFillerWord(bytes.substr(0, kRecordHeaderBytes))) return true;
  if (bytes.size() < kRecordHeaderBytes || ReadLittleEndian32(bytes.data() + kPreviousAt) != chain) return false;
  const uint32_t length = ReadLittleEndian32(bytes.data() + kLengthAt);
  const size_t size = EncodedRecordBytes(length);
  if (size > bytes.size() || !HasFillerWord(bytes.substr(0, size))) return false;
  // A flipped bit in the length makes a whole record reach into the filler behind it.
  std::string record(bytes.substr(0, size));
  for (uint32_t bit = 1; bit != 0; bit <<= 1) {
    if ((length & bit) == 0) continue;
    const uint32_t shorter = length ^ bit;
    std::memcpy(record.data() + kLengthAt, &shorter, sizeof shorter);
    if (DecodeRecord(seed, record)) return false;
  }
  return true;
}

uint64_t NextIntactRecord(uint32_t seed, std::string_view segment, uint64_t bad, uint64_t write_begin) {
  // A value may look like many long records, and each of them costs a checksum.
  constexpr uint64_t kCheckedBytesMax = uint64_t{1} << 32;
  const auto field = [segment](uint64_t at) -> uint64_t { return ReadLittleEndian32(segment.data() + at); };
  const auto fits = [segment](uint64_t at) { return at + kRecordHeaderBytes <= segment.size(); };
  if (!fits(bad)) return segment.size();
  // If the damaged record's length is right, its value need not be searched.
  const uint64_t next = bad + EncodedRecordBytes(field(bad + kLengthAt));
  if (fits(next) && field(next + kPreviousAt) == field(bad + kCrcAt) && DecodeRecord(seed, segment.substr(next)))
    return next;
  uint64_t checked = 0;
  for (uint64_t at = bad + kRecordHeaderBytes; fits(at) && checked < kCheckedBytesMax; at += kRecordAlignment) {
    const uint64_t claimed_begin = field(at + kWriteAt) * kRecordAlignment;
    if (claimed_begin < write_begin || claimed_begin > at || field(at + kLengthAt) > segment.size() - at) continue;
    checked += field(at + kLengthAt);
    if (DecodeRecord(seed, segment.substr(at))) return at;
  }
  return segment.size();
}

std::optional<raft::HardState> HardStateOf(const LogRecord& record) {
  if (record.payload.size() != sizeof(uint64_t)) return std::nullopt;
  return raft::HardState{.term = record.id.term,
                         .vote = raft::MemberId(ReadLittleEndian64(record.payload.data())),
                         .commit = record.id.index,
                         .abstains = record.abstains};
}

WriteEncoder::WriteEncoder(uint64_t sequence, uint64_t offset, uint32_t chain, std::string* out)
    : seed_(RecordSeed(sequence)), offset_(offset), base_(out->size()), chain_(chain), out_(out) {
  KEEL_CHECK_EQ(offset % kRecordAlignment, 0u);
}

uint64_t WriteEncoder::AddHardState(const raft::HardState& hard_state) {
  std::string vote;
  AppendLittleEndian64(hard_state.vote.value(), &vote);
  const uint64_t offset = Add(RecordType::kHardState, 0, {.term = hard_state.term, .index = hard_state.commit}, vote);
  if (hard_state.abstains) (*out_)[*last_ + kFlagsAt] = static_cast<char>(kRecordAbstains);
  return offset;
}

uint64_t WriteEncoder::AddEntry(const raft::Entry& entry) {
  return Add(RecordType::kEntry, static_cast<uint8_t>(entry.type), entry.id, entry.payload.view());
}

uint64_t WriteEncoder::Add(RecordType type, uint8_t entry_type, raft::EntryId id, std::string_view payload) {
  if (last_) Seal();
  last_ = out_->size();
  last_bytes_ = kRecordHeaderBytes + payload.size();
  char header[kRecordHeaderBytes] = {};
  const auto put32 = [&](size_t at, uint32_t v) { std::memcpy(header + at, &v, sizeof v); };
  const auto put64 = [&](size_t at, uint64_t v) { std::memcpy(header + at, &v, sizeof v); };
  put32(kLengthAt, static_cast<uint32_t>(payload.size()));
  put32(kWriteAt, static_cast<uint32_t>(offset_ / kRecordAlignment));
  header[kTypeAt] = static_cast<char>(type);
  header[kEntryTypeAt] = static_cast<char>(entry_type);
  header[kZeroAt] = 0;
  put64(kIndexAt, id.index.value());
  put64(kTermAt, id.term.value());
  out_->append(header, sizeof header);
  out_->append(payload);
  out_->append(EncodedRecordBytes(payload.size()) - last_bytes_, '\0');
  return offset_ + (*last_ - base_);
}

void WriteEncoder::Seal() {
  char* const p = out_->data() + *last_;
  std::memcpy(p + kPreviousAt, &chain_, sizeof chain_);
  chain_ = ExtendCrc32c(seed_, std::string_view(p + kPreviousAt, last_bytes_ - kPreviousAt));
  std::memcpy(p + kCrcAt, &chain_, sizeof chain_);
}

uint32_t WriteEncoder::Finish(bool before_filler) {
  KEEL_CHECK(last_.has_value());
  (*out_)[*last_ + kFlagsAt] |= static_cast<char>(kRecordEndsWrite | (before_filler ? kRecordBeforeFiller : 0));
  Seal();
  return chain_;
}

}  // namespace keel::storage
