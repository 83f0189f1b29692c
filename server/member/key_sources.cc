#include "server/member/key_sources.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "server/upkeep/archive/shell/shell_command.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

constexpr size_t kKeyTextBytesMax = 1024;
constexpr absl::Duration kKeyCommandTimeout = absl::Seconds(30);

// `source` is the subject of an error's sentence.
absl::StatusOr<storage::MasterKey> KeyFromText(const absl::StatusOr<std::string>& text, const std::string& source) {
  if (absl::IsInvalidArgument(text.status()))
    return absl::InvalidArgumentError(absl::StrCat(source, " is too long; a key is 32 random bytes, raw or in base64"));
  if (!text.ok())
    return absl::Status(text.status().code(), absl::StrCat("cannot read ", source, ": ", WhyUnreadable(text.status())));
  absl::StatusOr<storage::MasterKey> key = storage::MasterKey::Parse(*text);
  if (!key.ok()) return absl::InvalidArgumentError(absl::StrCat(source, " ", key.status().message()));
  return key;
}

absl::StatusOr<storage::MasterKey> KeyFromFile(const char* flag, const std::string& path) {
  if (storage::MasterKey::Parse(path).ok() && path.ends_with('=') && access(path.c_str(), F_OK) != 0) {
    return absl::InvalidArgumentError(absl::StrCat(flag, " takes the name of a file, not the key itself"));
  }
  absl::StatusOr<storage::MasterKey> key =
      KeyFromText(ReadSmallFile(path, kKeyTextBytesMax), absl::StrCat(flag, " ", path));
  if (key.ok()) WarnIfWorldReadable(path, "the encryption key");
  return key;
}

absl::StatusOr<storage::MasterKey> KeyFromCommand(const char* flag, const std::string& command) {
  // The key waits in the pipe until the command has ended. A command that fills the pipe fails instead of blocking.
  int ends[2];
  if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
    return storage::ErrnoStatus(errno, absl::StrCat("make a pipe for ", flag));
  const absl::Cleanup close_pipe = [&ends] {
    for (const int end : ends) close(end);
  };
  KEEL_RETURN_IF_ERROR(archive::RunShellCommand(
      {.text = command, .working_dir = ".", .timeout = kKeyCommandTimeout, .name = flag, .stdout_fd = ends[1]},
      /*cancelled=*/false));
  return KeyFromText(ReadRest(ends[0], flag, kKeyTextBytesMax), absl::StrCat("the output of ", flag));
}

}  // namespace

absl::StatusOr<storage::Keyring> LoadKeys(const KeySources& sources) {
  if (!sources.file.empty() && !sources.command.empty()) {
    return absl::InvalidArgumentError(
        "--encryption-key-file and --encryption-key-command are mutually exclusive; set one of them");
  }
  storage::Keyring keys;
  if (!sources.file.empty()) {
    KEEL_ASSIGN_OR_RETURN(keys.current, KeyFromFile("--encryption-key-file", sources.file));
  } else if (!sources.command.empty()) {
    KEEL_ASSIGN_OR_RETURN(keys.current, KeyFromCommand("--encryption-key-command", sources.command));
  }
  for (const std::string& file : sources.old_files) {
    KEEL_ASSIGN_OR_RETURN(const storage::MasterKey key, KeyFromFile("--encryption-old-key-file", file));
    keys.old.push_back(key);
  }
  if (!sources.old_command.empty()) {
    KEEL_ASSIGN_OR_RETURN(const storage::MasterKey key,
                          KeyFromCommand("--encryption-old-key-command", sources.old_command));
    keys.old.push_back(key);
  }
  return keys;
}

}  // namespace keel::server
