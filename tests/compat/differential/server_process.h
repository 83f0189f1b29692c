#pragma once

// One server of either kind as a process of one member on loopback, with its data in memory where the machine allows
// it: what is compared is what a server says, not how quickly its disk keeps it.

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tests/support/members.h"
#include "tests/support/temp_dir.h"

namespace keel::differential {

// Owned by one thread. The destructor ends the process and removes its data.
class ServerProcess {
 public:
  // `binary` is a path or found in PATH; `name` says in reports which server it is. Both kinds take etcd's flags.
  static absl::StatusOr<std::unique_ptr<ServerProcess>> Start(const std::string& name, const std::string& binary,
                                                              std::vector<std::string> extra_flags = {});

  const std::string& name() const { return name_; }
  std::string endpoint() const { return cluster_.endpoint(0); }  // "127.0.0.1:port"
  bool Running() { return cluster_.process(0).Running(); }
  // Kills it and starts it again on its data and ports.
  absl::Status Restart();
  // The last lines it logged.
  std::string LogTail() const;

 private:
  explicit ServerProcess(std::string name) : name_(std::move(name)) {}

  std::string name_;
  TempDir dir_{TempDir::Medium::kMemory};
  tools::LocalCluster cluster_;
};

}  // namespace keel::differential
