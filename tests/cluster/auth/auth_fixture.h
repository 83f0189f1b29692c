#pragma once

#include <gmock/gmock.h>
#include <signal.h>

#include <filesystem>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tests/cluster/auth/wire.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/support/message_text.h"

namespace keel::test {

// A cluster with authentication enabled. The user ann holds the role "app", which reads and writes below "a/". Each
// password is the user's name and "-secret".
class AuthTest : public ClusterTest {
 protected:
  void Begin(int members = 1, std::vector<std::string> flags = {}) {
    flags.emplace_back("--bcrypt-cost=4");
    StartCluster(members, std::move(flags));
    EnableAuth();
  }
  void EnableAuth() {
    Admin("UserAdd", "name:'root' password:'root-secret'");
    Admin("UserGrantRole", "user:'root' role:'root'");
    Admin("RoleAdd", "name:'app'");
    Grant("permType:READWRITE key:'a/' range_end:'a0'");
    Admin("UserAdd", "name:'ann' password:'ann-secret'");
    Admin("UserGrantRole", "user:'ann' role:'app'");
    Admin("AuthEnable");
    root_ = LogIn("root");
    ann_ = LogIn("ann");
  }

  Wire To(int member = 0) const { return Wire(cluster_->endpoint(member)); }
  std::string Try(const std::string& token, const std::string& method, const std::string& request = "",
                  int member = 0) const {
    return OutcomeOf(To(member).Call(token, method, request));
  }
  // Makes a call as root, which must succeed, and returns the response as text.
  std::string Admin(const std::string& method, const std::string& request = "", int member = 0) const {
    const Answer answer = To(member).Call(root_, method, request);
    EXPECT_EQ(OutcomeOf(answer), kAllowed) << method << " " << request;
    return answer.messages.empty() ? "" : MessageLine(*answer.messages.front());
  }
  void Grant(const std::string& permission) const {
    Admin("RoleGrantPermission", "name:'app' perm{" + permission + "}");
  }
  std::string LogIn(const std::string& user, int member = 0) const {
    const Answer answer =
        To(member).Call("", "Authenticate", absl::StrCat("name:'", user, "' password:'", user, "-secret'"));
    EXPECT_EQ(OutcomeOf(answer), kAllowed) << user;
    return TokenIn(answer);
  }
  std::unique_ptr<Client> ClientOf(const std::string& user) const {
    ClientOptions options{.timeout = absl::Seconds(30), .user = user, .password = user + "-secret"};
    for (int i = 0; i < cluster_->size(); ++i) options.endpoints.push_back(cluster_->endpoint(i));
    return *Client::Create(options);
  }

  void Stop(int member = 0) {
    cluster_->Signal(member, SIGTERM);
    EXPECT_TRUE(cluster_->process(member).Wait(absl::Seconds(30)).has_value());
  }
  void Start(int member = 0) {
    KEEL_CHECK_OK(cluster_->Start(member));
    EXPECT_TRUE(Eventually([&] { return HttpGet(member, "/health").first == 200; }));
  }

  static tools::CommandResult Execute(std::vector<std::string> argv, const std::string& input = "") {
    const auto result = tools::RunCommand({.argv = std::move(argv), .stdin_text = input}, absl::Minutes(1));
    KEEL_CHECK_OK(result);
    return *result;
  }
  tools::CommandResult Keelctl(std::vector<std::string> args, const std::string& input = "") const {
    args.insert(args.begin(), {KEELCTL_PATH, "--command-timeout=30s", "--endpoints=" + cluster_->endpoint(0)});
    return Execute(std::move(args), input);
  }
  // Recreates member 0's data directory from `file`. `how` is "restore" or "import-etcd".
  void Restore(const std::string& how, const std::string& file) const {
    std::filesystem::remove_all(cluster_->data_dir(0));
    const auto made = Keelctl({"snapshot", how, file, "--name=n1", "--data-dir=" + cluster_->data_dir(0),
                               "--initial-cluster=n1=" + cluster_->peer_url(0),
                               "--initial-advertise-peer-urls=" + cluster_->peer_url(0)});
    ASSERT_EQ(made.exit_code, 0) << made.err;
  }

  std::string root_;  // The auth tokens of the users root and ann.
  std::string ann_;
};

}  // namespace keel::test
