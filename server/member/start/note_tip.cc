#include "server/member/start/note_tip.h"

#include <unistd.h>
#include <filesystem>
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/small_file.h"
#include "storage/cache_folder.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

constexpr char kTipExtension[] = ".tip";

std::string TipNameOf(const Config& config) { return NoteStemOf(config) + kTipExtension; }

std::string EncodeTip(int64_t started_at, uint64_t index, uint64_t term, uint64_t leader) {
  std::string bytes;
  for (const uint64_t field : {static_cast<uint64_t>(started_at), index, term, leader})
    AppendLittleEndian64(field, &bytes);
  AppendLittleEndian32(Crc32c(bytes), &bytes);
  return bytes;
}

}  // namespace

void MakeNoteTip(const Config& config) {
  if (::access(storage::CachePathOf(TipNameOf(config)).c_str(), F_OK) != 0)
    storage::WriteCacheFile(TipNameOf(config), "").IgnoreError();
}

void AddNoteTip(VolumeNote* note) {
  const std::string bytes =
      ReadSmallFile(std::filesystem::path(note->path).replace_extension(kTipExtension)).value_or("");
  if (bytes.size() != EncodeTip(0, 0, 0, 0).size()) return;
  const auto field = [&bytes](size_t n) { return ReadLittleEndian64(bytes.data() + n * sizeof(uint64_t)); };
  if (bytes != EncodeTip(note->started_at, field(1), field(2), field(3)) || field(1) <= note->applied_index) return;
  note->applied_index = field(1);
  note->applied_term = field(2);
  note->applied_leader = field(3);
}

NoteTipWriter::NoteTipWriter(const Config& config, int64_t started_at)
    : path_(storage::CachePathOf(TipNameOf(config))), started_at_(started_at) {}

// The file is opened each time, because a cleanup may have removed it, and the next note then makes it again.
void NoteTipWriter::Write(const joining::Ancestry::Term& newest) const {
  const auto file = storage::Disk::Real().Open(path_);
  if (file.ok())
    (*file)
        ->Write(0, EncodeTip(started_at_, newest.last_index(), newest.term(), newest.leader_process()))
        .IgnoreError();
}

}  // namespace keel::server
