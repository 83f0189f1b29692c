#include "tests/compat/differential/server_process.h"

#include <utility>

#include "base/status_macros.h"

namespace keel::differential {

absl::StatusOr<std::unique_ptr<ServerProcess>> ServerProcess::Start(const std::string& name, const std::string& binary,
                                                                    std::vector<std::string> extra_flags) {
  std::unique_ptr<ServerProcess> server(new ServerProcess(name));
  server->cluster_ =
      NewCluster({.keeld = binary, .dir = server->dir_.path(), .members = 1, .extra_flags = std::move(extra_flags)});
  KEEL_RETURN_IF_ERROR(server->cluster_.StartAll());
  return server;
}

absl::Status ServerProcess::Restart() {
  cluster_.Kill(0);
  return cluster_.Start(0);
}

std::string ServerProcess::LogTail() const { return cluster_.LogTails(); }

}  // namespace keel::differential
