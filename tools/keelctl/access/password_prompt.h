#pragma once

#include <istream>
#include <ostream>
#include <string>

#include "absl/status/statusor.h"

namespace keel::ctl {

// Reads one line of `in`. If that is a terminal, `prompt` goes to `err` first and the typing is not echoed. Returns
// kInvalidArgument if the input has ended.
absl::StatusOr<std::string> ReadPassword(const std::string& prompt, std::istream& in, std::ostream& err);

// Reads a new password, twice if `confirm` is set and `in` is a terminal. Returns kInvalidArgument if it is empty or
// the two differ.
absl::StatusOr<std::string> ReadNewPassword(const std::string& user, bool confirm, std::istream& in, std::ostream& err);

// Completes the values of --user and --password: splits "name:password", or asks for a password that is missing.
absl::Status CompleteLogin(std::string* user, std::string* password, std::istream& in, std::ostream& err);

}  // namespace keel::ctl
