#pragma once

#include <istream>
#include <ostream>
#include <string>

#include "absl/status/statusor.h"

namespace keel::ctl {

// One line of `in`. If that is a terminal, `prompt` goes to `err` first and the typing is not echoed. kInvalidArgument:
// the input has ended.
absl::StatusOr<std::string> ReadPassword(const std::string& prompt, std::istream& in, std::ostream& err);

// A new password for `user`, asked twice if `confirm` and `in` is a terminal. kInvalidArgument: empty, or the two
// differ.
absl::StatusOr<std::string> ReadNewPassword(const std::string& user, bool confirm, std::istream& in, std::ostream& err);

// Completes the values of --user and --password: splits "name:password", or asks for a password that is missing.
absl::Status CompleteLogin(std::string* user, std::string* password, std::istream& in, std::ostream& err);

}  // namespace keel::ctl
