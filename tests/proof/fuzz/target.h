#pragma once

// A fuzz target gives one input to one parser and checks the result. Both drivers, in main/, run the same targets.

#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace keel::fuzz {

struct Target {
  std::string_view name;  // That of its file in targets/.
  // Valid inputs, made by the project's own encoders where there are any.
  std::vector<std::string> (*seeds)();
  // Aborts when a property does not hold. Returns whether the parser accepted the input. Deterministic.
  bool (*run)(std::string_view input);
  // Changes one record (input.h) with knowledge of its format. Null: records are mutated as bytes only.
  void (*mutate_record)(std::string* record, Random* random) = nullptr;
};

Target CommandTarget();
Target EtcdDatabaseTarget();
Target GrpcFramingTarget();
Target IndexFileTarget();
Target JsonTarget();
Target LogRecoveryTarget();
Target RaftMessageTarget();
Target RpcSessionTarget();
Target SnapshotStreamTarget();
Target TxnScriptTarget();
Target UrlTarget();
Target WebSocketTarget();
Target YamlTarget();

// Sets the process up for fuzzing: no log output, temporary files in memory. Exits with the list of targets when there
// is none of that name.
Target PrepareTarget(std::string_view name);

}  // namespace keel::fuzz
