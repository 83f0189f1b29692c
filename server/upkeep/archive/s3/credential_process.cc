#include "server/upkeep/archive/s3/credential_process.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <nlohmann/json.hpp>

#include "absl/cleanup/cleanup.h"
#include "server/upkeep/archive/shell/shell_command.h"

namespace keel::server::archive::s3 {

absl::StatusOr<absl::Time> RunCredentialProcess(const std::string& command, const std::atomic<bool>* cancelled,
                                                Credentials* credentials) {
  constexpr size_t kAnswerBytesMax = 64u << 10;
  const int output = memfd_create("credentials", MFD_CLOEXEC);
  if (output < 0) return absl::ErrnoToStatus(errno, "run the credential_process");
  const absl::Cleanup close_output = [output] { close(output); };
  const std::atomic<bool> never = false;
  const absl::Status ran = RunShellCommand({.text = command,
                                            .working_dir = ".",
                                            .timeout = absl::Minutes(1),
                                            .name = "the credential_process",
                                            .stdout_fd = output},
                                           cancelled != nullptr ? *cancelled : never);
  if (!ran.ok()) return absl::FailedPreconditionError(ran.message());
  std::string text(kAnswerBytesMax, '\0');
  text.resize(static_cast<size_t>(std::max<ssize_t>(pread(output, text.data(), text.size(), 0), 0)));
  const nlohmann::json answer = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  const auto field = [&answer](const char* name) {
    return answer.contains(name) && answer[name].is_string() ? answer[name].get<std::string>() : "";
  };
  *credentials = {field("AccessKeyId"), field("SecretAccessKey"), field("SessionToken")};
  absl::Time expiry = absl::InfiniteFuture();
  if (answer.contains("Version") && answer["Version"] == 1 && !credentials->access_key.empty() &&
      !credentials->secret_key.empty() &&
      (field("Expiration").empty() || absl::ParseTime(absl::RFC3339_full, field("Expiration"), &expiry, nullptr)))
    return expiry;
  return absl::FailedPreconditionError(
      "the credential_process must print JSON with Version 1, AccessKeyId, SecretAccessKey and, if it has one, an "
      "Expiration such as 2026-03-01T12:00:00Z");
}

}  // namespace keel::server::archive::s3
