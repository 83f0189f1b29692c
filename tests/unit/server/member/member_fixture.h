#pragma once

// Members started inside the test process, on free ports and in a directory of their own.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/member/server.h"
#include "tests/support/eventually.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/server/member/free_port.h"

namespace keel::server {

// A member alone in its cluster: n1 on free ports of 127.0.0.1, data in <dir>/n1, quick elections.
Config OneMember(const std::string& dir);

// Starts a member in this process. A fatal error of the running member fails the test.
absl::StatusOr<std::unique_ptr<Server>> StartServer(Config config);

struct HttpAnswer {
  int status = 0;
  std::string headers;
  std::string body;
};

// One request on a connection of its own.
HttpAnswer HttpCall(const Url& url, std::string_view method, std::string_view target);

}  // namespace keel::server
