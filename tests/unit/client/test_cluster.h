#pragma once

// Real servers for tests: processes on loopback with data folders of their own.

#include <sys/types.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "keel/client.h"
#include "tests/support/eventually.h"
#include "tests/support/members.h"
#include "tests/support/temp_dir.h"

namespace keel::testing {

// The members are keeld, or with KEEL_TEST_SERVER=etcd the etcd in PATH.
// Owned by one thread. The destructor kills what runs and removes the data.
class TestCluster {
 public:
  // Starts `members` servers, with `flags` beside the usual ones, and waits until each answers and one leads.
  static absl::StatusOr<std::unique_ptr<TestCluster>> Start(int members = 1, std::vector<std::string> flags = {});

  std::vector<std::string> endpoints() const;
  std::string endpoint(int member) const { return cluster_.endpoint(member); }

  // kill -9; returns when the process is gone.
  void Kill(int member);
  // Starts it again on its data and waits until it answers.
  absl::Status Restart(int member);
  // SIGSTOP, until it has stopped; and SIGCONT.
  void Pause(int member);
  void Resume(int member);

 private:
  TestCluster() = default;

  TempDir dir_{TempDir::Medium::kMemory};  // A slow fsync must not end the short leases of these tests.
  tools::LocalCluster cluster_;
};

// A running command, such as `etcdctl lock`.
class Process {
 public:
  // Its standard output is read by ReadLine(). REQUIRES: argv not empty.
  explicit Process(const std::vector<std::string>& argv, const std::vector<std::string>& environment = {});
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  // Blocks for the next line; empty at the end.
  std::string ReadLine();
  void Signal(int signal);
  void Wait();

 private:
  pid_t pid_ = 0;
  int out_ = -1;
};

bool HasCommand(const std::string& name);

}  // namespace keel::testing

// For the start of a test: a cluster in `cluster`, made by Start() with the other arguments; or the test fails.
#define KEEL_START_CLUSTER(cluster, ...)                                \
  auto cluster##_or = ::keel::testing::TestCluster::Start(__VA_ARGS__); \
  ASSERT_TRUE(cluster##_or.ok()) << cluster##_or.status();              \
  const std::unique_ptr<::keel::testing::TestCluster> cluster = *std::move(cluster##_or)
