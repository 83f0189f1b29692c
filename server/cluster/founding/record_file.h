#pragma once

// A record file holds a CRC-32C in eight hexadecimal digits, and then one protocol buffer.

#include <google/protobuf/message_lite.h>
#include <string>
#include "absl/status/status.h"
#include "storage/disk.h"

namespace keel::server {

// Leaves `record` empty if the file is missing. Does the same, and returns kDataLoss, if it is damaged.
absl::Status ReadRecordFile(storage::Disk& disk, const std::string& path, google::protobuf::MessageLite* record);
// Replaces the file atomically and durably.
absl::Status WriteRecordFile(storage::Disk& disk, const std::string& path, const google::protobuf::MessageLite& record);

}  // namespace keel::server
