#include "storage/log/log_format.h"

#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/log/record.h"
#include "storage/log/segment.h"

namespace keel::storage {

absl::Status CheckLogFormat(const std::string& log_dir) {
  Disk& disk = Disk::Real();
  const absl::StatusOr<std::vector<std::string>> names = disk.List(log_dir);
  if (absl::IsNotFound(names.status())) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(names.status());
  for (const std::string& name : *names) {
    if (!SequenceOfName(name).has_value()) continue;
    const std::string path = absl::StrCat(log_dir, "/", name);
    const absl::StatusOr<std::unique_ptr<DataFile>> file = DataFile::Open(disk, path);
    if (absl::IsNotFound(file.status())) continue;  // The running member has just removed the segment.
    KEEL_RETURN_IF_ERROR(file.status());
    std::string bytes(kSegmentHeaderBytes, '\0');
    KEEL_ASSIGN_OR_RETURN(const size_t got, (*file)->Read(0, bytes.size(), bytes.data()));
    bytes.resize(got);
    const absl::Status readable = DecodeSegmentHeader(bytes).status();
    if (!readable.ok()) return absl::Status(readable.code(), absl::StrCat(path, " ", readable.message()));
  }
  return absl::OkStatus();
}

}  // namespace keel::storage
