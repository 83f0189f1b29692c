#pragma once

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {

// One member, a client, and keelctl.
class KeelctlFixture : public ClusterTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(StartCluster(1, {"--bcrypt-cost=4"}));
    client_ = Connect();
  }

  tools::CommandResult Ctl(std::vector<std::string> args) {
    args.insert(args.begin(), {KEELCTL_PATH, "--endpoints=" + cluster_->endpoints(), "--command-timeout=60s"});
    const auto result = tools::RunCommand({.argv = args}, absl::Minutes(2));
    EXPECT_TRUE(result.ok()) << result.status();
    return result.value_or(tools::CommandResult{});
  }
  // Expects success and returns stdout.
  std::string Succeeds(const std::vector<std::string>& args) {
    const tools::CommandResult result = Ctl(args);
    EXPECT_EQ(result.exit_code, 0) << result.err;
    return result.out;
  }
  // Expects failure and returns stderr.
  std::string Fails(const std::vector<std::string>& args) {
    const tools::CommandResult result = Ctl(args);
    EXPECT_NE(result.exit_code, 0) << result.out;
    return result.err;
  }

  // Enables authentication, with a user "app" (password "pw") who may read and write below `prefixes`.
  void LimitUserTo(const std::vector<std::string>& prefixes) {
    Succeeds({"user", "add", "root:pw"});
    Succeeds({"user", "add", "app:pw"});
    Succeeds({"role", "add", "app"});
    for (const std::string& prefix : prefixes)
      Succeeds({"role", "grant-permission", "app", "readwrite", "--prefix", prefix});
    Succeeds({"user", "grant-role", "app", "app"});
    Succeeds({"auth", "enable"});
  }

  std::vector<std::string> Keys(const std::string& prefix = "") {
    std::vector<std::string> keys;
    const RangeResponse found = client_->kv().Get(prefix, {.prefix = true}).value();
    keys.reserve(found.kvs.size());
    for (const KeyValue& kv : found.kvs) keys.push_back(kv.key);
    return keys;
  }
  std::string Value(const std::string& key) {
    const RangeResponse found = client_->kv().Get(key).value();
    return found.kvs.empty() ? "(none)" : found.kvs.front().value;
  }

  std::string Path(const std::string& name) const { return dir_.path() + "/" + name; }
  void WriteFile(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(Path(name)).parent_path());
    std::ofstream(Path(name), std::ios::binary) << text;
  }

  std::unique_ptr<Client> client_;
};

}  // namespace keel::test
