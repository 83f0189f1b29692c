// Input: bytes that are read as an archive's file, its name, the archiver's progress and its journal of times. The
// checksum of the first frame is repaired. The targets snapshot_stream and age_file cover the other kinds of body.

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "server/upkeep/archive/format.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace archive_target {

namespace archive = server::archive;

std::string WithChecksum(std::string_view input) {
  constexpr size_t kHeadBytes = 16;
  std::string bytes(input);
  if (bytes.size() < kHeadBytes) return bytes;
  const size_t end = kHeadBytes + ReadLittleEndian32(bytes.data() + kHeadBytes - 4);
  if (end + 4 <= bytes.size()) Overwrite32(&bytes, end, Crc32c(input.substr(0, end)));
  return bytes;
}

std::string Encode(const archive::Piece& piece, archive::FileHeader* header) {
  archive::PieceBuilder builder(piece.moments.front());
  auto entry = piece.entries.begin();
  for (const archive::Moment& moment : std::span(piece.moments).subspan(1)) {
    while (entry != piece.entries.end() && entry->id.index.value() <= moment.position.index) builder.AddEntry(*entry++);
    builder.AddMoment(moment);
  }
  return builder.Finish(header);
}

bool CheckFile(std::string_view bytes) {
  absl::StatusOr<archive::FileHeader> header = archive::TakeHeader(&bytes);
  if (!header.ok()) return false;
  const archive::FileName name = archive::FileName::Of(*header);
  KEEL_CHECK(archive::FileName::Parse(name.ToString()) == name);
  const absl::StatusOr<archive::Piece> piece = archive::DecodePiece(*header, bytes);
  if (!piece.ok()) return header->kind == archive::FileKind::kBase;
  KEEL_CHECK_EQ(piece->entries.size(), header->last.position.index - header->first.position.index);

  const std::string file = Encode(*piece, &*header);
  std::string_view body = file;
  const archive::FileHeader written = archive::TakeHeader(&body).value();
  const archive::Piece again = archive::DecodePiece(written, body).value();
  KEEL_CHECK(again.moments == piece->moments && again.entries == piece->entries);
  return true;
}

bool CheckContents(std::string_view bytes) {
  const absl::StatusOr<archive::Progress> progress = archive::DecodeProgress(bytes);
  if (progress.ok()) KEEL_CHECK(archive::DecodeProgress(archive::EncodeProgress(*progress)) == progress);
  return CheckFile(bytes) || progress.ok() || !archive::DecodeJournal(bytes).empty();
}

bool Run(std::string_view input) {
  const std::string repaired = WithChecksum(input);
  KEEL_CHECK(repaired == input || !CheckContents(input)) << "a wrong checksum is accepted";
  return CheckContents(repaired) || archive::FileName::Parse(input).has_value();
}

std::vector<std::string> Seeds() {
  archive::Piece piece;
  for (uint64_t index = 5; index <= 8; ++index) {
    piece.moments.push_back(
        {.position = {index, 2, 40, index * 977}, .time = absl::FromUnixSeconds(1800000000 + index)});
    if (index > 5)
      piece.entries.push_back(
          {.id = {raft::Term(2), raft::Index(index)}, .payload = raft::Payload(std::string("a command"))});
  }
  archive::FileHeader header = {.origin = {1, 2, "n1", {2, 3}}, .sequence = 4};
  const std::string file = Encode(piece, &header);
  const std::string block = archive::EncodeJournalBlock(piece.moments);
  return {file, archive::FileName::Of(header).ToString(), block + block,
          archive::EncodeHeader({.kind = archive::FileKind::kBase, .is_encrypted = true}),
          archive::EncodeProgress({.directory_id = 2, .sealed = header.last})};
}

}  // namespace archive_target

Target ArchiveFileTarget() { return {"archive_file", &archive_target::Seeds, &archive_target::Run}; }

}  // namespace keel::fuzz
