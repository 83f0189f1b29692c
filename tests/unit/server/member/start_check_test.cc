#include "server/member/start_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "absl/synchronization/notification.h"
#include "server/member/server.h"
#include "tests/unit/server/member/member_fixture.h"

namespace keel::server {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::HasSubstr;

// Returns the modification time of every file and directory below `dir`.
std::map<std::string, fs::file_time_type> Times(const std::string& dir) {
  std::map<std::string, fs::file_time_type> times;
  for (const auto& entry : fs::recursive_directory_iterator(dir)) times[entry.path()] = entry.last_write_time();
  return times;
}

// Returns the error message of CheckStart(), or an empty string if the check passes.
std::string Refusal(const Config& config) { return std::string(CheckStart(config).message()); }

class StartCheckTest : public ::testing::Test {
 protected:
  StartCheckTest() : config_(OneMember(dir_.path())) {}

  std::unique_ptr<Server> StartMember() {
    auto server = StartServer(config_);
    EXPECT_TRUE(server.ok()) << server.status();
    absl::Notification ready;
    (*server)->OnReady([&ready] { ready.Notify(); });
    EXPECT_TRUE(ready.WaitForNotificationWithTimeout(absl::Minutes(1)));
    return *std::move(server);
  }

  TempDir dir_;
  Config config_;
};

TEST_F(StartCheckTest, AFirstStartIsCheckedWithoutATrace) {
  EXPECT_EQ(Refusal(config_), "");
  config_.name = "other";
  EXPECT_THAT(Refusal(config_), HasSubstr("couldn't find local name \"other\""));
  config_.heartbeat_ms = 0;
  EXPECT_THAT(Refusal(config_), HasSubstr("--heartbeat-interval"));
  EXPECT_TRUE(fs::is_empty(dir_.path()));
}

TEST_F(StartCheckTest, ARunningMemberDoesNotMind) {
  const std::unique_ptr<Server> member = StartMember();
  EXPECT_EQ(Refusal(config_), "");
}

TEST_F(StartCheckTest, ALogOfANewerVersionIsNamedAndLeftAlone) {
  StartMember()->Stop();
  std::string segment;
  for (const auto& entry : fs::directory_iterator(config_.data_dir + "/log")) {
    if (entry.path().extension() == ".log") segment = entry.path();
  }
  // Set the segment's format number to 9, and overwrite the header's checksum so that it is invalid in format 1.
  std::fstream(segment, std::ios::binary | std::ios::in | std::ios::out).seekp(8).put(9).seekp(44).write("its!", 4);

  const auto before = Times(dir_.path());
  EXPECT_THAT(Refusal(config_), AllOf(HasSubstr(segment), HasSubstr("log format 9")));
  EXPECT_TRUE(Times(dir_.path()) == before);
}

TEST_F(StartCheckTest, CertificatesAreRead) {
  config_.listen_client_urls[0].scheme = Url::Scheme::kHttps;
  config_.client_tls.files.cert_file = dir_.path() + "/none.crt";
  config_.client_tls.files.key_file = dir_.path() + "/none.key";
  EXPECT_THAT(Refusal(config_), HasSubstr("/none."));
}

}  // namespace
}  // namespace keel::server
