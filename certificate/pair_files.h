#pragma once

// A certificate and its private key as files.

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "certificate/certificate_maker.h"

namespace keel {

struct PairFiles {
  std::string cert;
  std::string key;
};

enum class ExistingFiles {
  kRefuse,   // Nothing is written, and kAlreadyExists names the existing file.
  kReplace,  // Each file is replaced atomically and keeps its owner, its group and the group's permissions.
};

// Writes both files. Only its owner can read a new key file. A failed write returns kUnavailable with the file's name.
absl::Status WritePair(const KeyPair& pair, const PairFiles& files, ExistingFiles existing);

// Returns kNotFound for a missing file, kUnavailable for an unreadable one, and kInvalidArgument for one that is too
// large.
absl::StatusOr<std::string> ReadPemFile(const std::string& path);

// Logs a warning if everybody may read the file. `secret` says what it holds, as in "the private key".
void WarnIfWorldReadable(const std::string& path, const std::string& secret);

// Creates or atomically replaces a file that, if it is new, only its owner can read.
absl::Status WritePrivateFile(const std::string& path, const std::string& bytes);

// Returns the lines of a small text file that are not empty, without line ends and without a byte order mark.
absl::StatusOr<std::vector<std::string>> ReadTextLines(const std::string& path);
// Returns the only line of a file, blanks included. Any other content is an error, which does not repeat it.
absl::StatusOr<std::string> ReadPasswordFile(const std::string& path);

// Returns NAME.crt and NAME.key in `dir` for the first of `names` that has a certificate there.
std::optional<PairFiles> FindPair(const std::string& dir, const std::vector<std::string>& names);

}  // namespace keel
