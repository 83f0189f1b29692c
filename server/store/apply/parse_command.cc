#include "server/store/apply/parse_command.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

namespace keel::server {

bool ParseCommand(std::string_view bytes, command::Command* command) {
  const int size = static_cast<int>(bytes.size());
  if (command->ParseFromArray(bytes.data(), size)) return true;
  // Not faster, but deeper.
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  input.SetRecursionLimit(2 * google::protobuf::io::CodedInputStream::GetDefaultRecursionLimit());
  return command->ParseFromCodedStream(&input) && input.ConsumedEntireMessage();
}

bool IsBarePut(std::string_view bytes) {
  constexpr uint32_t kRequestIdTag = command::Command::kRequestIdFieldNumber << 3;  // A varint.
  constexpr uint32_t kPutTag = command::Command::kPutFieldNumber << 3 | 2;          // Length-delimited.
  const int size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  uint64_t request_id = 0;
  int put_bytes = 0;
  return input.ExpectTag(kRequestIdTag) && input.ReadVarint64(&request_id) && input.ExpectTag(kPutTag) &&
         input.ReadVarintSizeAsInt(&put_bytes) && put_bytes == size - input.CurrentPosition();
}

CommandOutline OutlineOf(std::string_view bytes) {
  using command::Command, command::FamilyCommand;
  using google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  CommandOutline outline;
  for (uint32_t tag = input.ReadTag(); tag != (Command::kFamilyFieldNumber << 3 | 2); tag = input.ReadTag()) {
    const int field = WireFormatLite::GetTagFieldNumber(tag);
    outline.ends_lease |= field == Command::kLeaseRevokeFieldNumber || field == Command::kLeaseBarFieldNumber;
    if (tag == 0 || !WireFormatLite::SkipField(&input, tag)) return outline;
  }
  // Fields are encoded in the order of their numbers.
  uint32_t size = 0;
  if (input.ReadVarint32(&size) && input.ExpectTag(FamilyCommand::kFamilyFieldNumber << 3) &&
      input.ReadVarint32(&outline.family) && input.ExpectTag(FamilyCommand::kRequestFieldNumber << 3 | 2) &&
      input.ReadVarint32(&size)) {
    outline.family_request = bytes.substr(static_cast<size_t>(input.CurrentPosition()), size);
  }
  return outline;
}

}  // namespace keel::server
