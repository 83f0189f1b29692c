#pragma once

// A cluster of real processes for one test: started, waited for, and torn down with its directory.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keel/client.h"
#include "tests/support/eventually.h"
#include "tests/support/members.h"
#include "tests/support/paths.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::test {

// All that a file holds; empty when there is none.
std::string ReadFile(const std::string& path);

// What `cluster` will start `member` with, as flags of `keelctl snapshot restore`.
std::vector<std::string> RestoreFlags(const tools::LocalCluster& cluster, int member);

// Writes what the members logged into the output of a test that failed.
class ClusterTest : public ::testing::Test {
 protected:
  void TearDown() override;

  // Starts the members and waits until each answers a linearizable read.
  void StartCluster(int members = 3, std::vector<std::string> extra_flags = {});
  void WaitHealthy();
  // True once `member` alone answers a linearizable read within `timeout`.
  bool Healthy(int member, absl::Duration timeout);
  // Which member leads, as the members say; waits for one.
  int Leader();
  // Gives the lead to `member`.
  void MakeLeader(Client& client, int member);

  // A client of all members, or of one endpoint.
  std::unique_ptr<Client> Connect(const std::string& endpoint = "");

  // Debian's etcdctl against all members; "--endpoints" first.
  tools::CommandResult Etcdctl(std::vector<std::string> args, std::string stdin_text = "",
                               absl::Duration timeout = absl::Seconds(30));
  // The same, which must succeed; its stdout.
  std::string EtcdctlOk(std::vector<std::string> args, std::string stdin_text = "");
  // Starts a program in the background; its output goes to the file `output` of the test's directory.
  tools::ChildProcess Background(const std::string& program, std::vector<std::string> args, const std::string& output);
  // What such a file holds by now.
  std::string Read(const std::string& output) const;
  // Waits until it holds `text`.
  void WaitFor(const std::string& output, const std::string& text);
  // HTTP GET of a path on a member's client port: status and body.
  std::pair<int, std::string> HttpGet(int member, const std::string& path);

  // Every member's (revision, hash) agree; waits for laggards.
  void ExpectEqualHashes();
  // The same, asked through the client library, of all but those that are `gone`.
  void ExpectSameState(Client& client, const std::vector<int>& gone = {});
  // What a member has logged by now.
  std::string LogOf(int member) const;

  TempDir dir_;
  std::unique_ptr<tools::LocalCluster> cluster_;
};

// "etcdctl" as installed, or empty: the test then says so and skips.
std::string EtcdctlPath();

}  // namespace keel::test
