#include "tests/cluster/end_to_end/fixture.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "base/check.h"

namespace keel::test {
namespace {

constexpr absl::Duration kPatience = absl::Seconds(60);

}  // namespace

std::vector<std::string> RestoreFlags(const tools::LocalCluster& cluster, int member) {
  std::vector<std::string> flags;
  for (const std::string& flag : cluster.Flags(member)) {
    for (const char* wanted : {"--name=", "--data-dir=", "--initial-cluster=", "--initial-advertise-peer-urls="}) {
      if (flag.starts_with(wanted)) flags.push_back(flag);
    }
  }
  return flags;
}

std::string ReadFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

std::string EtcdctlPath() {
  for (const char* path : {"/usr/bin/etcdctl", "/usr/local/bin/etcdctl"}) {
    if (access(path, X_OK) == 0) return path;
  }
  return "";
}

void ClusterTest::TearDown() {
  if (HasFailure() && cluster_ != nullptr) std::cerr << cluster_->LogTails();
}

void ClusterTest::StartCluster(int members, std::vector<std::string> extra_flags) {
  cluster_ = std::make_unique<tools::LocalCluster>(
      NewCluster({.dir = dir_.path(), .members = members, .extra_flags = std::move(extra_flags)}));
  ASSERT_TRUE(cluster_->StartAll().ok());
  WaitHealthy();
  // A member answers a moment before it has published its name and its directory, of which many tests ask.
  const absl::Time deadline = absl::Now() + kPatience;
  while (absl::StrContains(EtcdctlOk({"member", "list"}), "unstarted")) {
    ASSERT_LT(absl::Now(), deadline) << "not every member publishes its name";
  }
}

std::unique_ptr<Client> ClusterTest::Connect(const std::string& endpoint) {
  std::vector<std::string> endpoints;
  if (!endpoint.empty()) endpoints.push_back(endpoint);
  for (int i = 0; endpoint.empty() && i < cluster_->size(); ++i) endpoints.push_back(cluster_->endpoint(i));
  auto client = Client::Create({.endpoints = endpoints, .timeout = absl::Seconds(30)});
  KEEL_CHECK_OK(client);
  return *std::move(client);
}

std::pair<int, std::string> ClusterTest::HttpGet(int member, const std::string& path) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  KEEL_CHECK_GE(fd, 0);
  const std::vector<std::string> parts = absl::StrSplit(cluster_->endpoint(member), ':');
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(std::stoi(parts[1])));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  std::string answer;
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) {
    const std::string request =
        absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: ", cluster_->endpoint(member), "\r\nConnection: close\r\n\r\n");
    if (write(fd, request.data(), request.size()) == static_cast<ssize_t>(request.size())) {
      char buffer[65536];
      ssize_t n;
      while ((n = read(fd, buffer, sizeof buffer)) > 0) answer.append(buffer, static_cast<size_t>(n));
    }
  }
  close(fd);
  int status = 0;
  std::sscanf(answer.c_str(), "HTTP/1.1 %d", &status);
  const size_t body = answer.find("\r\n\r\n");
  return {status, body == std::string::npos ? "" : answer.substr(body + 4)};
}

bool ClusterTest::Healthy(int member, absl::Duration timeout) {
  return Eventually([&] { return HttpGet(member, "/health").first == 200; }, timeout);
}

void ClusterTest::WaitHealthy() {
  for (int i = 0; i < cluster_->size(); ++i) {
    if (!cluster_->Running(i)) continue;
    const auto probe = [&](const std::string&) {
      const auto [code, body] = HttpGet(i, "/health");
      return code == 200 ? absl::OkStatus() : absl::UnavailableError(absl::StrCat("/health answers ", code, " ", body));
    };
    ASSERT_EQ(AwaitMember(*cluster_, i, probe), absl::OkStatus());
  }
}

tools::CommandResult ClusterTest::Etcdctl(std::vector<std::string> args, std::string stdin_text,
                                          absl::Duration timeout) {
  std::vector<std::string> argv = {EtcdctlPath(), "--endpoints=" + cluster_->endpoints()};
  argv.insert(argv.end(), args.begin(), args.end());
  auto result =
      tools::RunCommand({.argv = argv, .environment = {"ETCDCTL_API=3"}, .stdin_text = std::move(stdin_text)}, timeout);
  if (!result.ok()) {
    ADD_FAILURE() << "etcdctl " << args[0] << ": " << result.status();
    return {};
  }
  return *result;
}

tools::ChildProcess ClusterTest::Background(const std::string& program, std::vector<std::string> args,
                                            const std::string& output) {
  std::vector<std::string> argv = {program, "--endpoints=" + cluster_->endpoints()};
  argv.insert(argv.end(), args.begin(), args.end());
  auto process = tools::ChildProcess::Start(
      {.argv = argv, .environment = {"ETCDCTL_API=3"}, .output_file = absl::StrCat(dir_.path(), "/", output)});
  EXPECT_TRUE(process.ok()) << process.status();
  return *std::move(process);
}

std::string ClusterTest::Read(const std::string& output) const {
  return ReadFile(absl::StrCat(dir_.path(), "/", output));
}

void ClusterTest::WaitFor(const std::string& output, const std::string& text) {
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(Read(output), text); }, absl::Seconds(30)))
      << "'" << text << "' did not appear in: " << Read(output);
}

std::string ClusterTest::EtcdctlOk(std::vector<std::string> args, std::string stdin_text) {
  const tools::CommandResult result = Etcdctl(args, std::move(stdin_text));
  EXPECT_EQ(result.exit_code, 0) << "etcdctl " << args[0] << ": " << result.err;
  return result.out;
}

int ClusterTest::Leader() {
  const absl::Time deadline = absl::Now() + kPatience;
  while (absl::Now() < deadline) {
    for (int i = 0; i < cluster_->size(); ++i) {
      if (!cluster_->Running(i)) continue;
      const std::string metrics = HttpGet(i, "/metrics").second;
      if (metrics.find("\netcd_server_is_leader 1") != std::string::npos) return i;
    }
    absl::SleepFor(absl::Milliseconds(20));
  }
  ADD_FAILURE() << "no leader";
  return 0;
}

void ClusterTest::MakeLeader(Client& client, int member) {
  absl::Status status;
  const bool leads = Eventually([&] {
    const int leader = Leader();
    if (leader == member) return true;
    const auto target = client.maintenance().Status(cluster_->endpoint(member));
    status = target.ok()
                 ? client.maintenance().MoveLeader(cluster_->endpoint(leader), target->header.member_id).status()
                 : target.status();
    return false;
  });
  EXPECT_TRUE(leads) << cluster_->name(member) << " does not come to lead: " << status;
}

void ClusterTest::ExpectEqualHashes() {
  const absl::Time deadline = absl::Now() + kPatience;
  std::string last;
  while (absl::Now() < deadline) {
    const tools::CommandResult result = Etcdctl({"endpoint", "hashkv", "-w", "json"});
    last = result.out;
    const auto rows = nlohmann::json::parse(result.out, nullptr, false);
    bool equal = rows.is_array() && rows.size() == static_cast<size_t>(cluster_->size());
    for (size_t i = 1; equal && i < rows.size(); ++i) {
      equal = rows[i]["HashKV"]["hash"] == rows[0]["HashKV"]["hash"] &&
              rows[i]["HashKV"]["header"]["revision"] == rows[0]["HashKV"]["header"]["revision"];
    }
    if (equal) return;
    absl::SleepFor(absl::Milliseconds(50));
  }
  ADD_FAILURE() << "hashes differ: " << last;
}

void ClusterTest::ExpectSameState(Client& client, const std::vector<int>& gone) {
  std::string last;
  const bool are_equal = Eventually([&] {
    last.clear();
    std::set<std::pair<int64_t, uint32_t>> states;
    bool all = true;
    for (int i = 0; i < cluster_->size(); ++i) {
      if (std::count(gone.begin(), gone.end(), i) > 0) continue;
      auto hash = client.maintenance().HashKv(cluster_->endpoint(i));
      all = all && hash.ok();
      if (hash.ok()) states.emplace(hash->header.revision, hash->hash);
      absl::StrAppend(&last, cluster_->name(i), ": ",
                      hash.ok() ? absl::StrCat(hash->hash, " at ", hash->header.revision) : hash.status().ToString(),
                      "; ");
    }
    return all && states.size() == 1;
  });
  EXPECT_TRUE(are_equal) << "states differ: " << last;
}

std::string ClusterTest::LogOf(int member) const { return ReadFile(cluster_->log_file(member)); }

}  // namespace keel::test
