#include "server/upkeep/archive/location.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/place_note.h"
#include "server/upkeep/archive/s3/objects.h"
#include "storage/disk.h"
#include "storage/encryption/envelope.h"
#include "storage/mount_table.h"

namespace keel::server::archive {
namespace {

bool IsUnderKeyOf(const std::string& path, const storage::Keyring& keys) {
  std::string head;
  return !keys.empty() && ReadPart(path, 0, storage::kEnvelopeBytes, AppendTo(&head)).ok() &&
         keys.Find(storage::KeyIdOf(path, head).value_or("")) != nullptr;
}

}  // namespace

Location::Location(std::string name, Options options) : name_(std::move(name)), options_(std::move(options)) {
  if (s3::IsUrl(name_)) session_ = std::make_shared<s3::Session>(options_.cancelled);
}

absl::Status Location::CheckMounted() const {
  if (is_bucket() || name_.empty()) return absl::OkStatus();
  const std::optional<std::string> pending =
      storage::FindPendingMount({name_}).or_else([this] { return FindMissingVolume(name_); });
  return pending.has_value() ? absl::UnavailableError(*pending) : absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> Location::List(const std::string& begin, const std::string& after) const {
  KEEL_RETURN_IF_ERROR(CheckMounted());
  if (!is_bucket()) return storage::Disk::Real().List(name_);
  KEEL_ASSIGN_OR_RETURN(const s3::Address prefix, s3::ParsePrefix(name_));
  return s3::ListObjects(*session_, prefix, begin, after);
}

absl::StatusOr<uint64_t> Location::Read(const std::string& file, uint64_t offset, uint64_t bytes_max,
                                        ChunkSink sink) const {
  if (!is_bucket()) {
    const std::string path = name_ + "/" + file;
    const storage::Keyring& keys = options_.member_keys;
    const storage::KeyScope key_scope(path, IsUnderKeyOf(path, keys) ? keys : storage::Keyring());
    return ReadPart(path, offset, bytes_max, sink);
  }
  KEEL_ASSIGN_OR_RETURN(const s3::Address prefix, s3::ParsePrefix(name_));
  uint64_t size = 0;
  KEEL_RETURN_IF_ERROR(s3::ReadObject(*session_, prefix.Child(file), offset, bytes_max, &size, sink));
  return size;
}

absl::Status Location::Remove(const std::string& file) const {
  if (!is_bucket()) return storage::Disk::Real().Remove(name_ + "/" + file);
  KEEL_ASSIGN_OR_RETURN(const s3::Address prefix, s3::ParsePrefix(name_));
  return s3::RemoveObject(*session_, prefix.Child(file));
}

absl::Status Location::Upload(const std::string& file, absl::FunctionRef<absl::Status(ChunkSink)> write) const {
  KEEL_ASSIGN_OR_RETURN(const s3::Address prefix, s3::ParsePrefix(name_));
  s3::Upload upload(*session_, prefix.Child(file));
  KEEL_RETURN_IF_ERROR(write([&upload](std::string_view chunk) { return upload.Append(chunk); }));
  return upload.Finish();
}

absl::Status Location::ProbeUpload() const {
  KEEL_ASSIGN_OR_RETURN(const s3::Address prefix, s3::ParsePrefix(name_));
  return s3::Upload::Probe(*session_, prefix);
}

absl::Status Location::ProbeRead() const {
  const std::string file = ".probe-" + IdText(Random::EntropySeed());  // Several members may check at once.
  KEEL_RETURN_IF_ERROR(Upload(file, [&file](ChunkSink sink) { return sink(file); }));
  std::string bytes;
  absl::Status read = Read(file, 0, file.size(), AppendTo(&bytes)).status();
  Remove(file).IgnoreError();
  if (read.ok() && bytes != file) return absl::DataLossError(name_ + " returns other bytes than were written");
  return read;
}

absl::Status Location::ProbeRemoval() const {
  absl::Status removed = Remove(".probe");
  if (absl::IsNotFound(removed)) return absl::OkStatus();
  if (!absl::IsPermissionDenied(removed)) return removed;
  return {removed.code(), absl::StrCat(removed.message(), "; without s3:DeleteObject, set --archive-retention=0")};
}

}  // namespace keel::server::archive
