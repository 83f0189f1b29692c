#include "base/log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string>

namespace keel {
namespace {

// A systemd unit's standard output is a socket, which cannot be opened by its name.
TEST(LogTest, DevStdoutIsWrittenToThoughItIsASocket) {
  int ends[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const int before = dup(STDOUT_FILENO);
  if (before < 0) FAIL() << "cannot keep the standard output";
  ASSERT_EQ(dup2(ends[0], STDOUT_FILENO), STDOUT_FILENO);
  const absl::Status status = ConfigureLog({.outputs = {"/dev/stdout"}});
  if (status.ok()) KEEL_LOG_INFO("a line for the journal");
  FlushLog();
  ASSERT_EQ(dup2(before, STDOUT_FILENO), STDOUT_FILENO);
  EXPECT_TRUE(ConfigureLog({}).ok());
  ASSERT_TRUE(status.ok()) << status;
  std::array<char, 1024> buffer = {};
  const ssize_t n = read(ends[1], buffer.data(), buffer.size());
  ASSERT_GT(n, 0);
  EXPECT_THAT(std::string(buffer.data(), static_cast<size_t>(n)), testing::HasSubstr("a line for the journal"));
  for (const int fd : {before, ends[0], ends[1]}) close(fd);
}

}  // namespace
}  // namespace keel
