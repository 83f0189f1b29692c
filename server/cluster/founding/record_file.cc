#include "server/cluster/founding/record_file.h"

#include <algorithm>
#include "absl/strings/str_format.h"
#include "base/crc32c.h"
#include "base/status_macros.h"

namespace keel::server {
namespace {

constexpr size_t kChecksumDigits = 8;

std::string WithChecksum(const std::string& bytes) { return absl::StrFormat("%08x%s", Crc32c(bytes), bytes); }

}  // namespace

absl::Status ReadRecordFile(storage::Disk& disk, const std::string& path, google::protobuf::MessageLite* record) {
  record->Clear();
  const auto file = disk.Open(path);
  if (absl::IsNotFound(file.status())) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(file.status());
  absl::StatusOr<std::string> read = storage::ReadWhole(**file);
  if (storage::IsDeviceError(read.status())) read = storage::ReadWhole(**file);  // Only a lasting error is damage.
  if (!storage::IsDeviceError(read.status())) KEEL_RETURN_IF_ERROR(read.status());
  const std::string bytes = read.value_or("");
  const std::string body = bytes.substr(std::min(kChecksumDigits, bytes.size()));
  if (bytes == WithChecksum(body) && record->ParseFromString(body)) return absl::OkStatus();
  record->Clear();
  return absl::DataLossError(path + " is damaged");
}

absl::Status WriteRecordFile(storage::Disk& disk, const std::string& path,
                             const google::protobuf::MessageLite& record) {
  return storage::ReplaceFile(disk, path, WithChecksum(record.SerializeAsString()));
}

}  // namespace keel::server
