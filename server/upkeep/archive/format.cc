#include "server/upkeep/archive/format.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/state/varint.h"

namespace keel::server::archive {
namespace {

using storage::AppendVarint;

constexpr std::string_view kFileMagic = "KEELARCH";
constexpr std::string_view kProgressMagic = "KEELAPRG";
constexpr std::string_view kJournalMagic = "KEELATIM";
constexpr size_t kFrameHeadBytes = 16;  // Magic, version, length.
constexpr size_t kFrameChecksumBytes = 4;
constexpr size_t kMemberNameBytesMax = 255;

std::string Frame(std::string_view magic, std::string_view payload, uint32_t version = kPlainFormatVersion) {
  std::string frame(magic);
  AppendLittleEndian32(version, &frame);
  AppendLittleEndian32(static_cast<uint32_t>(payload.size()), &frame);
  frame.append(payload);
  AppendLittleEndian32(Crc32c(frame), &frame);
  return frame;
}

// Takes one frame from the front of `bytes`. The checksum is compared before the version is read, so that damage is
// never taken for a newer version.
absl::StatusOr<std::string_view> TakeFrame(std::string_view magic, std::string_view* bytes) {
  if (bytes->size() < kFrameHeadBytes) return absl::DataLossError("the header is cut short");
  if (!bytes->starts_with(magic)) return absl::DataLossError("the file does not begin with an archive header");
  const size_t length = ReadLittleEndian32(bytes->data() + 12);
  const size_t checked = kFrameHeadBytes + length;
  if (bytes->size() < checked + kFrameChecksumBytes) return absl::DataLossError("the header is cut short");
  if (Crc32c(bytes->substr(0, checked)) != ReadLittleEndian32(bytes->data() + checked)) {
    return absl::DataLossError("the checksum of the header does not match");
  }
  if (const uint32_t version = ReadLittleEndian32(bytes->data() + 8); version > kFormatVersion) {
    return absl::UnimplementedError(
        absl::StrCat("the file has archive format ", version, ", and this version of Keel reads ", kFormatVersion));
  }
  const std::string_view payload = bytes->substr(kFrameHeadBytes, length);
  bytes->remove_prefix(checked + kFrameChecksumBytes);
  return payload;
}

void AppendSigned(int64_t value, std::string* out) {
  AppendVarint((static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63), out);
}

void AppendText(std::string_view text, std::string* out) {
  AppendVarint(text.size(), out);
  out->append(text);
}

// Reads fields in order. Once one is missing, all further fields are zero and ok() is false.
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : bytes_(bytes) {}

  uint64_t Number() {
    uint64_t value = 0;
    ok_ = ok_ && storage::TakeVarint(&bytes_, &value);
    return ok_ ? value : 0;
  }
  int64_t Signed() {
    const uint64_t value = Number();
    return static_cast<int64_t>((value >> 1) ^ (0 - (value & 1)));
  }
  std::string_view Bytes(uint64_t count) {
    ok_ = ok_ && count <= bytes_.size();
    if (!ok_) return {};
    const std::string_view taken = bytes_.substr(0, count);
    bytes_.remove_prefix(count);
    return taken;
  }
  std::string_view Text() { return Bytes(Number()); }
  uint64_t Fixed64() {
    const std::string_view bytes = Bytes(8);
    return ok_ ? ReadLittleEndian64(bytes.data()) : 0;
  }
  uint32_t Fixed32() {
    const std::string_view bytes = Bytes(4);
    return ok_ ? ReadLittleEndian32(bytes.data()) : 0;
  }

  bool ok() const { return ok_; }
  bool at_end() const { return ok_ && bytes_.empty(); }

 private:
  std::string_view bytes_;
  bool ok_ = true;
};

// Encodes the differences from `before`, which keeps a moment at about 16 bytes.
void AppendMoment(const Moment& moment, const Moment& before, std::string* out) {
  AppendVarint(moment.position.index - before.position.index, out);
  AppendVarint(moment.position.term - before.position.term, out);
  AppendVarint(static_cast<uint64_t>(moment.position.revision) - static_cast<uint64_t>(before.position.revision), out);
  AppendLittleEndian64(moment.position.hash, out);
  AppendSigned(absl::ToInt64Microseconds(moment.time - before.time), out);
  AppendSigned(absl::ToInt64Milliseconds(moment.unconfirmed), out);
  AppendSigned(absl::ToInt64Milliseconds(moment.clock_step), out);
}

Moment ReadMoment(FieldReader* in, const Moment& before) {
  Moment moment;
  moment.position.index = before.position.index + in->Number();
  moment.position.term = before.position.term + in->Number();
  moment.position.revision = static_cast<int64_t>(static_cast<uint64_t>(before.position.revision) + in->Number());
  moment.position.hash = in->Fixed64();
  moment.time = before.time + absl::Microseconds(in->Signed());
  moment.unconfirmed = absl::Milliseconds(in->Signed());
  moment.clock_step = absl::Milliseconds(in->Signed());
  return moment;
}

void AppendMoments(std::span<const Moment> moments, std::string* out) {
  AppendVarint(moments.size(), out);
  Moment before;
  for (const Moment& moment : moments) AppendMoment(moment, std::exchange(before, moment), out);
}

std::vector<Moment> ReadMoments(FieldReader* in) {
  std::vector<Moment> moments;
  for (uint64_t left = in->Number(); left > 0 && in->ok(); --left) {
    moments.push_back(ReadMoment(in, moments.empty() ? Moment() : moments.back()));
  }
  return moments;
}

// Older versions join the lineages that list an equal id, so no two writers may have equal words.
uint64_t AnnexMask(uint64_t writer, size_t place) { return writer * (2 * place + 3); }

// The releases refuse a header with a further field, but pass over a directory that has no files. So the fields of 0.4
// follow the member directories as an annex, behind a second mention of the writer.
std::vector<uint64_t> DirectoriesAndAnnexOf(const FileHeader& header) {
  std::vector<uint64_t> ids = header.origin.member_directories;
  if (header.writer_process == 0 && header.leader_process == 0 && header.past.empty() && header.marks.empty())
    return ids;
  std::string annex;
  AppendLittleEndian64(header.writer_process, &annex);
  AppendLittleEndian64(header.leader_process, &annex);
  AppendText(header.past, &annex);
  AppendText(header.marks, &annex);
  if (!header.last_write.empty() || header.founding_flag != 0) {
    AppendText(header.last_write, &annex);
    AppendVarint(header.founding_flag, &annex);
  }
  annex.resize((annex.size() + 7) / 8 * 8);
  const uint64_t writer = ids.emplace_back(header.origin.directory_id);
  for (size_t i = 0; i < annex.size() / 8; ++i) ids.push_back(ReadLittleEndian64(&annex[8 * i]) ^ AnnexMask(writer, i));
  return ids;
}

// An annex that this version would not have written stays among the directories, as it does for the releases.
void TakeAnnex(FileHeader* header) {
  const std::vector<uint64_t>& ids = header->origin.member_directories;
  const uint64_t writer = header->origin.directory_id;
  if (ids.empty() || ids.front() != writer) return;
  const auto mention = std::find(ids.begin() + 1, ids.end(), writer);
  if (mention == ids.end()) return;
  std::string annex;
  for (auto word = mention + 1; word != ids.end(); ++word)
    AppendLittleEndian64(*word ^ AnnexMask(writer, annex.size() / 8), &annex);
  FieldReader in(annex);
  FileHeader taken = *header;
  taken.origin.member_directories = {ids.begin(), mention};
  taken.writer_process = in.Fixed64();
  taken.leader_process = in.Fixed64();
  taken.past = in.Text();
  taken.marks = in.Text();
  taken.last_write = in.Text();
  taken.founding_flag = static_cast<uint32_t>(in.Number());
  if (DirectoriesAndAnnexOf(taken) == ids) *header = std::move(taken);
}

}  // namespace

FileName FileName::Of(const FileHeader& header) {
  const std::string encoded = EncodeHeader(header);
  return {.kind = header.kind,
          .cluster_id = header.origin.cluster_id,
          .directory_id = header.origin.directory_id,
          .sequence = header.sequence,
          .last_index = header.last.position.index,
          .checksum = ReadLittleEndian32(encoded.data() + encoded.size() - kFrameChecksumBytes)};
}

std::optional<FileName> FileName::Parse(std::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(ToAbsl(name), absl::ByAnyChar("-."));
  FileName parsed;
  if (parts.size() != 6 || !absl::SimpleHexAtoi(parts[0], &parsed.cluster_id) ||
      !absl::SimpleHexAtoi(parts[1], &parsed.directory_id) || !absl::SimpleAtoi(parts[2], &parsed.sequence) ||
      !absl::SimpleAtoi(parts[3], &parsed.last_index) || !absl::SimpleHexAtoi(parts[4], &parsed.checksum)) {
    return std::nullopt;
  }
  parsed.kind = parts[5] == "base" ? FileKind::kBase : FileKind::kPiece;
  return parsed.ToString() == name ? std::optional(parsed) : std::nullopt;
}

std::string FileName::ToString() const {
  return absl::StrFormat("%016x-%016x-%012d-%d-%08x.%s", cluster_id, directory_id, sequence, last_index, checksum,
                         kind == FileKind::kBase ? "base" : "piece");
}

std::string EncodeHeader(const FileHeader& header) {
  std::string out;
  AppendVarint(static_cast<uint64_t>(header.kind), &out);
  AppendLittleEndian64(header.origin.cluster_id, &out);
  AppendLittleEndian64(header.origin.directory_id, &out);
  AppendText(std::string_view(header.origin.member_name).substr(0, kMemberNameBytesMax), &out);
  const std::vector<uint64_t> ids = DirectoriesAndAnnexOf(header);
  AppendVarint(ids.size(), &out);
  for (const uint64_t id : ids) AppendLittleEndian64(id, &out);
  AppendVarint(header.sequence, &out);
  AppendMoment(header.first, {}, &out);
  AppendMoment(header.last, {}, &out);
  AppendSigned(absl::ToUnixMicros(header.earliest), &out);
  AppendSigned(absl::ToUnixMicros(header.latest), &out);
  AppendSigned(absl::ToInt64Milliseconds(header.running), &out);
  AppendLittleEndian64(header.body_bytes, &out);
  AppendLittleEndian32(header.body_checksum, &out);
  return Frame(kFileMagic, out, header.is_encrypted ? kFormatVersion : kPlainFormatVersion);
}

absl::StatusOr<FileHeader> TakeHeader(std::string_view* bytes) {
  const char* const frame = bytes->data();
  KEEL_ASSIGN_OR_RETURN(const std::string_view payload, TakeFrame(kFileMagic, bytes));
  FieldReader in(payload);
  FileHeader header;
  header.is_encrypted = ReadLittleEndian32(frame + 8) > kPlainFormatVersion;
  const uint64_t kind = in.Number();
  header.kind = kind == static_cast<uint64_t>(FileKind::kBase) ? FileKind::kBase : FileKind::kPiece;
  header.origin.cluster_id = in.Fixed64();
  header.origin.directory_id = in.Fixed64();
  header.origin.member_name = in.Text();
  for (uint64_t left = in.Number(); left > 0 && in.ok(); --left) {
    header.origin.member_directories.push_back(in.Fixed64());
  }
  TakeAnnex(&header);
  header.sequence = in.Number();
  header.first = ReadMoment(&in, {});
  header.last = ReadMoment(&in, {});
  header.earliest = absl::FromUnixMicros(in.Signed());
  header.latest = absl::FromUnixMicros(in.Signed());
  header.running = absl::Milliseconds(in.Signed());
  header.body_bytes = in.Fixed64();
  header.body_checksum = in.Fixed32();
  const bool is_ordered = header.kind == FileKind::kBase ? header.first == header.last
                                                         : header.first.position.index <= header.last.position.index;
  if (!in.at_end() || kind != static_cast<uint64_t>(header.kind) || !is_ordered) {
    return absl::DataLossError("the header is malformed");
  }
  return header;
}

void PieceBuilder::AddEntry(const raft::Entry& entry) {
  AppendVarint(entry.id.term.value(), &entries_);
  AppendVarint(static_cast<uint64_t>(entry.type), &entries_);
  AppendText(entry.payload.view(), &entries_);
}

void PieceBuilder::AddMoment(const Moment& moment) {
  moments_.push_back(moment);
  complete_bytes_ = entries_.size();
}

std::string PieceBuilder::Finish(FileHeader* header) const {
  header->kind = FileKind::kPiece;
  header->first = moments_.front();
  header->last = moments_.back();
  header->earliest = header->latest = moments_.front().time;
  for (size_t i = 1; i < moments_.size(); ++i) {
    // Widens the bounds for a clock step, which may have happened at any time between the two moments.
    const Moment& moment = moments_[i];
    header->earliest = std::min({header->earliest, moment.time, moments_[i - 1].time + moment.clock_step});
    header->latest = std::max({header->latest, moment.time, moment.time - moment.clock_step});
  }
  std::string moments;
  AppendMoments(moments_, &moments);
  const std::string_view entries = std::string_view(entries_).substr(0, complete_bytes_);
  header->body_bytes = moments.size() + entries.size();
  header->body_checksum = ExtendCrc32c(Crc32c(moments), entries);
  return absl::StrCat(EncodeHeader(*header), moments, ToAbsl(entries));
}

absl::StatusOr<Piece> DecodePiece(const FileHeader& header, std::string_view body) {
  FieldReader in(body);
  Piece piece;
  piece.moments = ReadMoments(&in);
  const bool is_ordered =
      std::is_sorted(piece.moments.begin(), piece.moments.end(),
                     [](const Moment& a, const Moment& b) { return a.position.index < b.position.index; });
  if (!is_ordered || piece.moments.empty() || piece.moments.front() != header.first ||
      piece.moments.back() != header.last) {
    return absl::DataLossError("the times of the piece are malformed");
  }
  for (uint64_t index = header.first.position.index; index < header.last.position.index && in.ok(); ++index) {
    raft::Entry& entry = piece.entries.emplace_back();
    entry.id = {.term = raft::Term(in.Number()), .index = raft::Index(index + 1)};
    entry.type = static_cast<raft::EntryType>(in.Number());
    entry.payload = raft::Payload(std::string(in.Text()));
  }
  if (!in.at_end()) return absl::DataLossError("the entries of the piece are malformed");
  return piece;
}

std::string EncodeProgress(const Progress& progress) {
  std::string out;
  AppendLittleEndian64(progress.directory_id, &out);
  AppendLittleEndian32(progress.destination, &out);
  AppendVarint(progress.next_sequence, &out);
  AppendVarint(progress.sealed.has_value() ? 1 : 0, &out);
  if (progress.sealed.has_value()) AppendMoment(*progress.sealed, {}, &out);
  AppendVarint(progress.needs_base ? 1 : 0, &out);
  AppendSigned(absl::ToInt64Milliseconds(progress.running), &out);
  AppendSigned(absl::ToInt64Milliseconds(progress.running_at_base), &out);
  AppendSigned(absl::ToUnixMicros(progress.base_taken), &out);
  AppendSigned(absl::ToUnixMicros(progress.base_stored), &out);
  return Frame(kProgressMagic, out);
}

absl::StatusOr<Progress> DecodeProgress(std::string_view bytes) {
  KEEL_ASSIGN_OR_RETURN(const std::string_view payload, TakeFrame(kProgressMagic, &bytes));
  FieldReader in(payload);
  Progress progress;
  progress.directory_id = in.Fixed64();
  progress.destination = in.Fixed32();
  progress.next_sequence = in.Number();
  if (in.Number() != 0) progress.sealed = ReadMoment(&in, {});
  progress.needs_base = in.Number() != 0;
  progress.running = absl::Milliseconds(in.Signed());
  progress.running_at_base = absl::Milliseconds(in.Signed());
  progress.base_taken = absl::FromUnixMicros(in.Signed());
  progress.base_stored = absl::FromUnixMicros(in.Signed());
  if (!in.at_end()) return absl::DataLossError("the file is malformed");
  return progress;
}

std::string EncodeJournalBlock(std::span<const Moment> moments) {
  std::string out;
  AppendMoments(moments, &out);
  return Frame(kJournalMagic, out);
}

std::vector<Moment> DecodeJournal(std::string_view bytes) {
  std::vector<Moment> moments;
  while (true) {
    const absl::StatusOr<std::string_view> payload = TakeFrame(kJournalMagic, &bytes);
    if (!payload.ok()) return moments;
    FieldReader in(*payload);
    const std::vector<Moment> block = ReadMoments(&in);
    if (!in.at_end()) return moments;
    moments.insert(moments.end(), block.begin(), block.end());
  }
}

std::string TimeText(absl::Time time) { return absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ", time, absl::UTCTimeZone()); }

std::string IdText(uint64_t id) { return absl::StrFormat("%016x", id); }

}  // namespace keel::server::archive
