#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

namespace keel::server {

// Logs refused connections at a limited rate, so that a client that connects in a loop cannot fill the disk.
// Thread-compatible.
class RefusalLog {
 public:
  // `endpoint` names the port: "client" or "peer".
  explicit RefusalLog(std::string endpoint) : endpoint_(std::move(endpoint)) {}

  // Logs that the connection on socket `fd` was refused.
  void Write(int fd, std::string_view why);

 private:
  const std::string endpoint_;
  std::chrono::steady_clock::time_point period_{};
  int lines_ = 0;     // The lines logged in the current period.
  int unlogged_ = 0;  // The refusals since the last logged line.
};

}  // namespace keel::server
