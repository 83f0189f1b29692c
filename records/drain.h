#pragma once

// Takes an instance that writes its own keys out of DNS and discovery while its program runs on, and brings it back.
//
// The instance leaves its keys alone while its catalog record is not on its lease. So a drain takes that record off the
// lease, and keeps in its field "drained" what is needed to put everything back.

#include <string>

#include "records/kv.h"
#include "records/service.h"

namespace keel::records {

inline constexpr char kDrainNote[] = "Drained by an operator";

// `instance` is the decoded `record`. Both functions may be repeated, and return a sentence that says what they did.
// They return kAborted if a key has changed meanwhile.
absl::StatusOr<std::string> Drain(const Commit& commit, const Pair& record, const Instance& instance);
absl::StatusOr<std::string> Resume(const Commit& commit, const Pair& record, const Instance& instance);

}  // namespace keel::records
