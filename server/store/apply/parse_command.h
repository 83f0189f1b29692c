#pragma once

#include <string_view>

#include "proto/command.pb.h"

namespace keel::server {

// What a log entry of type COMMAND holds. Whatever request a member could read is read here as well, though the command
// around it nests it deeper: an entry that nobody can read would end every member, at every start.
bool ParseCommand(std::string_view bytes, command::Command* command);

// True if `bytes` hold a request id, a put and nothing else. Reads only the tags: the put may still be malformed.
bool IsBarePut(std::string_view bytes);

// Alarms and changes of versions are left out, because a repair or an operator may need them while the log is gone.
inline bool IsClientsWrite(const command::Command& command) {
  return !command.internal() && !command.has_alarm() && !command.has_member_attributes() &&
         !command.has_lease_checkpoint();
}

// What the tags of a command's fields tell, without a copy.
struct CommandOutline {
  bool ends_lease = false;  // It revokes or bars a lease.
  uint32_t family = 0;
  std::string_view family_request;
};
CommandOutline OutlineOf(std::string_view bytes);

}  // namespace keel::server
