#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

namespace keel::server {

// Logs connections that are refused, a bounded number of lines in a while: whoever connects in a loop must not fill the
// disk. Thread-compatible.
class RefusalLog {
 public:
  // "client", "peer"
  explicit RefusalLog(std::string endpoint) : endpoint_(std::move(endpoint)) {}

  // `fd`: the connected socket.
  void Write(int fd, std::string_view why);

 private:
  const std::string endpoint_;
  std::chrono::steady_clock::time_point period_{};
  int lines_ = 0;     // Since the period began.
  int unlogged_ = 0;  // Since the last line.
};

}  // namespace keel::server
