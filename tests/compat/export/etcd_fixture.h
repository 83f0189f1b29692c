#pragma once

// Starts the etcd on PATH from a snapshot file. To test another release, put its directory first in PATH.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <iostream>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tools/local_cluster/free_port.h"

namespace keel::test {

inline tools::CommandResult RunProgram(const std::vector<std::string>& argv) {
  auto result = tools::RunCommand({.argv = argv, .environment = {"ETCDCTL_API=3"}}, absl::Seconds(60));
  EXPECT_TRUE(result.ok()) << argv[0] << ": " << result.status();
  return result.value_or(tools::CommandResult());
}

// Expects success and returns stdout.
inline std::string RunProgramOk(const std::vector<std::string>& argv) {
  const tools::CommandResult result = RunProgram(argv);
  EXPECT_EQ(result.exit_code, 0) << absl::StrJoin(argv, " ") << ": " << result.err;
  return result.out;
}

// Formats a key with all its fields, for comparisons.
inline std::string PairText(const std::string& key, const std::string& value, int64_t create, int64_t mod,
                            int64_t version, int64_t lease) {
  return absl::StrCat(key, " value ", std::hash<std::string>()(value), " create ", create, " mod ", mod, " version ",
                      version, " lease ", lease);
}

inline std::vector<std::string> PairsAt(Client& client, int64_t revision) {
  const auto response = client.kv().Get("", {.from_key = true, .revision = revision});
  if (!response.ok()) return {std::string(response.status().message())};
  std::vector<std::string> all;
  for (const KeyValue& kv : response->kvs) {
    all.push_back(PairText(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease));
  }
  return all;
}

class EtcdFixture : public ClusterTest {
 protected:
  void TearDown() override {
    if (HasFailure()) std::cerr << Read("etcd.log");
    ClusterTest::TearDown();
  }

  std::string File(const std::string& name) const { return absl::StrCat(dir_.path(), "/", name); }

  // Returns the tool that has the offline snapshot commands: etcdctl before release 3.6, etcdutl since.
  static std::string OfflineTool() {
    const bool has_status = RunProgram({"etcdctl", "snapshot", "--help"}).out.find("status") != std::string::npos;
    return has_status ? "etcdctl" : "etcdutl";
  }

  // Returns the revision that `snapshot status` prints. That command runs bbolt's consistency check first.
  static int64_t StatusRevision(const std::string& file) {
    const std::string out = RunProgramOk({OfflineTool(), "snapshot", "status", file, "-w", "json"});
    return out.empty() ? -1 : nlohmann::json::parse(out).value("revision", int64_t{0});
  }

  // Restores `file` with etcd's tool, and starts etcd on the result.
  void StartEtcd(const std::string& file) {
    const auto client_port = tools::FreePort();
    const auto peer_port = tools::FreePort();
    ASSERT_TRUE(client_port.ok() && peer_port.ok());
    etcd_endpoint_ = absl::StrCat("127.0.0.1:", *client_port);
    const std::string peer = absl::StrCat("http://127.0.0.1:", *peer_port);
    const std::vector<std::string> member = {"--name=e", "--data-dir=" + File("etcd"), "--initial-cluster=e=" + peer,
                                             "--initial-advertise-peer-urls=" + peer};
    std::vector<std::string> restore = {OfflineTool(), "snapshot", "restore", file};
    restore.insert(restore.end(), member.begin(), member.end());
    RunProgramOk(restore);
    etcd_argv_ = {"etcd",
                  "--listen-client-urls=http://" + etcd_endpoint_,
                  "--advertise-client-urls=http://" + etcd_endpoint_,
                  "--listen-peer-urls=" + peer,
                  "--heartbeat-interval=20",
                  "--election-timeout=200"};
    etcd_argv_.insert(etcd_argv_.end(), member.begin(), member.end());
    RestartEtcd();
  }

  void RestartEtcd() {
    etcd_.clear();
    auto etcd = tools::ChildProcess::Start(
        {.argv = etcd_argv_, .environment = {"ETCD_UNSUPPORTED_ARCH=arm64"}, .output_file = File("etcd.log")});
    ASSERT_TRUE(etcd.ok()) << etcd.status();
    etcd_.push_back(*std::move(etcd));
    const std::unique_ptr<Client> client = Connect(etcd_endpoint_);
    ASSERT_TRUE(Eventually([&] { return !etcd_[0].Running() || client->cluster().List().ok() || Refuses(*client); }));
    ASSERT_TRUE(etcd_[0].Running());
  }

  static std::unique_ptr<Client> LogIn(const std::string& endpoint, const std::string& user,
                                       const std::string& password) {
    auto client =
        Client::Create({.endpoints = {endpoint}, .timeout = absl::Seconds(30), .user = user, .password = password});
    KEEL_CHECK_OK(client);
    return *std::move(client);
  }

  // Returns whether the server refuses `client` because it has not logged in.
  static bool Refuses(Client& client) {
    return client.kv().Get("any").status().message() == "etcdserver: user name is empty";
  }

  std::string etcd_endpoint_;

 private:
  std::vector<std::string> etcd_argv_;
  std::vector<tools::ChildProcess> etcd_;
};

}  // namespace keel::test
