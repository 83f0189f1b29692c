#pragma once

// A fuzz target gives one input to one parser and checks the result. Both drivers, in main/, run the same targets.

#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace keel::fuzz {

struct Target {
  std::string_view name;  // The name of the target's file in targets/.
  // Valid inputs, made by the project's own encoders where there are any.
  std::vector<std::string> (*seeds)();
  // Aborts when a property does not hold. Returns whether the parser accepted the input. Deterministic.
  bool (*run)(std::string_view input);
  // Mutates one record (input.h) according to its format. If null, records are mutated only as bytes.
  void (*mutate_record)(std::string* record, Random* random) = nullptr;
};

Target AgeFileTarget();
Target ArchiveFileTarget();
Target CommandTarget();
Target ConsulFilterTarget();
Target ConsulRequestTarget();
Target DnsTarget();
Target EnvelopeTarget();
Target EtcdDatabaseTarget();
Target GrpcFramingTarget();
Target IndexFileTarget();
Target JsonTarget();
Target JwtTarget();
Target LogRecoveryTarget();
Target RaftMessageTarget();
Target RpcSessionTarget();
Target S3TextTarget();
Target SchemaTarget();
Target SnapshotStreamTarget();
Target TokenTarget();
Target TraceparentTarget();
Target TxnScriptTarget();
Target UrlTarget();
Target WebSocketTarget();
Target YamlTarget();
Target ZooKeeperFilesTarget();
Target ZooKeeperLoginsTarget();
Target ZooKeeperRequestTarget();

// Returns the target called `name`, or lists the targets and exits if there is none. Also turns off logging and keeps
// temporary files in memory.
Target PrepareTarget(std::string_view name);

}  // namespace keel::fuzz
