#pragma once

// A certificate and its private key as files.

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "certificate/certificate_maker.h"

namespace keel {

struct PairFiles {
  std::string cert;
  std::string key;
};

enum class ExistingFiles {
  kRefuse,   // kAlreadyExists names the one that is there; nothing has been written then.
  kReplace,  // Each as a whole. Owner and group stay, and what the mode lets the group do.
};

// The key is readable for its owner alone from its first byte on. kUnavailable names the file that cannot be written.
absl::Status WritePair(const KeyPair& pair, const PairFiles& files, ExistingFiles existing);

// kNotFound: there is no such file; kUnavailable: it cannot be read; kInvalidArgument: it is too large. Each names it.
absl::StatusOr<std::string> ReadPemFile(const std::string& path);

// Logs a warning if everybody may read the file. `secret` says what it holds, as in "the private key".
void WarnIfWorldReadable(const std::string& path, const std::string& secret);

}  // namespace keel
