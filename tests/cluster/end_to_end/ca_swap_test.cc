// Replaces a cluster's authority and all its certificates while clients write (docs/tls.md, "Replacing files").

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {
namespace {

std::string WholeFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

// Replaces a file atomically.
void ReplaceFile(const std::string& path, const std::string& bytes) {
  std::ofstream(path + ".new", std::ios::binary) << bytes;
  std::filesystem::rename(path + ".new", path);
}

// Puts keys continuously and collects the errors.
class SteadyWriter {
 public:
  explicit SteadyWriter(Client* client) : client_(*client), thread_([this] { Run(); }) {}
  ~SteadyWriter() { Stop(); }

  // Blocks until 50 more writes have succeeded. Returns false after a minute.
  bool AwaitMore() const {
    const int wanted = written_ + 50;
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    while (written_ < wanted && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(2));
    return written_ >= wanted;
  }
  // Stops writing and returns the errors.
  std::vector<std::string> Stop() {
    stop_ = true;
    if (thread_.joinable()) thread_.join();
    return errors_;
  }

 private:
  void Run() {
    for (int i = 0; !stop_; ++i) {
      const auto put = client_.kv().Put(absl::StrCat("swap/", i), "v");
      if (put.ok()) {
        ++written_;
      } else {
        errors_.push_back(put.status().ToString());
      }
    }
  }

  Client& client_;
  std::atomic<bool> stop_{false};
  std::atomic<int> written_{0};
  std::vector<std::string> errors_;  // Only the writer thread uses this until it has ended.
  std::thread thread_;
};

class CaSwapTest : public ClusterTest {
 protected:
  static constexpr int kMembers = 3;

  // Creates a CA and certificates for the client and all members in a new directory, and returns its path.
  std::string MakeCertificates(const std::string& name) {
    std::string dir = absl::StrCat(dir_.path(), "/", name);
    std::vector<std::vector<std::string>> commands = {{"ca", "--name=" + name}, {"client", "writer"}};
    for (int i = 1; i <= kMembers; ++i) commands.push_back({"member", absl::StrCat("n", i)});
    for (std::vector<std::string>& command : commands) {
      command.insert(command.begin(), {KEELCTL_PATH, "cert"});
      command.push_back("--dir=" + dir);
      const auto result = tools::RunCommand({.argv = command}, absl::Seconds(30));
      EXPECT_TRUE(result.ok() && result->exit_code == 0) << absl::StrJoin(command, " ") << ": " << result->err;
    }
    return dir;
  }

  TlsOptions ClientFiles() const {
    return {.ca_file = in_use_ + "/ca.crt", .cert_file = in_use_ + "/writer.crt", .key_file = in_use_ + "/writer.key"};
  }
  std::unique_ptr<Client> Connect(const std::string& endpoints) const {
    auto client = Client::Create({.endpoints = {endpoints}, .timeout = absl::Seconds(20), .tls = ClientFiles()});
    EXPECT_TRUE(client.ok()) << client.status();
    return *std::move(client);
  }
  // Connects a new client to each member.
  void ExpectEveryMemberServes(const std::string& when) {
    for (int i = 0; i < kMembers; ++i) {
      const auto got = Connect(cluster_->endpoint(i))->kv().Get("ready");
      EXPECT_TRUE(got.ok()) << when << ", n" << i + 1 << ": " << got.status();
    }
  }
  void AwaitServing() {
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    for (int i = 0; i < kMembers; ++i) {
      while (!Connect(cluster_->endpoint(i))->kv().Put("ready", "1").ok()) {
        ASSERT_LT(absl::Now(), deadline) << cluster_->LogTails();
      }
    }
  }

  std::string in_use_;
};

TEST_F(CaSwapTest, S17_NoRequestFailsWhileTheAuthorityIsReplaced) {
  in_use_ = MakeCertificates("old");
  cluster_ =
      std::make_unique<tools::LocalCluster>(NewCluster({.dir = dir_.path(), .members = kMembers, .tls_dir = in_use_}));
  ASSERT_TRUE(cluster_->StartAll().ok());
  AwaitServing();

  const std::string next = MakeCertificates("new");
  const std::unique_ptr<Client> client = Connect(cluster_->endpoint(0));
  SteadyWriter writer(client.get());
  ASSERT_TRUE(writer.AwaitMore());

  ReplaceFile(in_use_ + "/ca.crt", WholeFile(in_use_ + "/ca.crt") + WholeFile(next + "/ca.crt"));
  ExpectEveryMemberServes("with both authorities");
  for (const char* name : {"n1", "n2", "n3", "writer"}) {
    for (const char* kind : {".key", ".crt"}) {
      ReplaceFile(absl::StrCat(in_use_, "/", name, kind), WholeFile(absl::StrCat(next, "/", name, kind)));
    }
    ASSERT_TRUE(writer.AwaitMore());
  }
  ExpectEveryMemberServes("with new certificates");
  ReplaceFile(in_use_ + "/ca.crt", WholeFile(next + "/ca.crt"));
  ExpectEveryMemberServes("with the new authority alone");
  ASSERT_TRUE(writer.AwaitMore());
  EXPECT_THAT(writer.Stop(), testing::IsEmpty());

  // The members must also reconnect to each other with the new files.
  for (int i = 0; i < kMembers; ++i) {
    cluster_->Kill(i);
    ASSERT_TRUE(cluster_->Start(i).ok());
    AwaitServing();
  }
  EXPECT_TRUE(client->kv().Put("ready", "2").ok()) << "the client has new files, and connects again";
}

}  // namespace
}  // namespace keel::test
