#include "server/store/apply/command_name.h"

namespace keel::server {

const char* CommandName(command::Command::BodyCase body) {
  using command::Command;
  switch (body) {
    case Command::kPut:
      return "Put";
    case Command::kDeleteRange:
      return "DeleteRange";
    case Command::kTxn:
      return "Txn";
    case Command::kCompaction:
      return "Compaction";
    case Command::kLeaseGrant:
      return "LeaseGrant";
    case Command::kLeaseRevoke:
    case Command::kLeaseExpire:
      return "LeaseRevoke";
    case Command::kLeaseCheckpoint:
      return "LeaseCheckpoint";
    case Command::kAlarm:
      return "Alarm";
    case Command::kMemberAttributes:
      return "ClusterMemberAttrSet";
    case Command::kAuth:
      return "Auth";
    case Command::kNamespaceChange:
      return "Namespace";
    case Command::kMigration:
      return "Migration";
    case Command::kFamily:
      return "OtherProtocol";
    case Command::BODY_NOT_SET:
      break;
  }
  return "";
}

}  // namespace keel::server
