#pragma once

// The text of a transaction: comparisons, an empty line, what to do on success, an empty line, what to do on failure,
// an empty line (docs/compatibility.md). Empty lines that are missing at the end are taken as there.

#include <ostream>
#include <string>

#include "absl/status/statusor.h"
#include "keel/txn.h"
#include "tools/keelctl/typed_lines.h"

namespace keel::ctl {

// `target("key") op "operand"`, for example: mod("a") > "7". kInvalidArgument with etcdctl's wording.
absl::StatusOr<Compare> ParseCompare(const std::string& line);
// A put, get or del with the flags of the command.
absl::StatusOr<Op> ParseOperation(const std::string& line);

struct TxnReading {
  std::ostream* prompts = nullptr;  // Where to ask for the parts; null: silent.
  bool typed = false;  // By a person, who has changed their mind when the input ends before the script does.
};

// Reads the three parts. kOutOfRange: the input ended before anything came, or a person ended it.
absl::StatusOr<Txn> ReadTxn(TypedLines& lines, const TxnReading& reading);

}  // namespace keel::ctl
