// Members that speak plain text change to TLS one after the other, as docs/tls.md says, while clients write.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/end_to_end/writers.h"

namespace keel::test {
namespace {

class PlainToTlsTest : public ClusterTest {
 protected:
  void Cert(const std::vector<std::string>& words) {
    std::vector<std::string> command = {KEELCTL_PATH, "cert"};
    command.insert(command.end(), words.begin(), words.end());
    command.push_back("--dir=" + certs_);
    const auto made = tools::RunCommand({.argv = command}, absl::Seconds(30));
    ASSERT_TRUE(made.ok() && made->exit_code == 0) << made->err;
  }
  // Returns the certificate flags, which let the member call peers over TLS but do not change what it serves.
  std::vector<std::string> Files(int member) const {
    const std::string own = absl::StrCat(certs_, "/", cluster_->name(member));
    return {"--peer-cert-file=" + own + ".crt", "--peer-key-file=" + own + ".key",
            "--peer-trusted-ca-file=" + certs_ + "/ca.crt"};
  }
  std::string SecureUrl(int member) const {
    return absl::StrReplaceAll(cluster_->peer_url(member), {{"http://", "https://"}});
  }
  std::vector<std::string> SecureFlags(int member) const {
    std::vector<std::string> flags = Files(member);
    flags.push_back("--listen-peer-urls=" + SecureUrl(member));
    flags.push_back("--initial-advertise-peer-urls=" + SecureUrl(member));
    return flags;
  }
  void StartWithCertificates() {
    StartCluster();
    Cert({"ca"});
    for (int i = 0; i < cluster_->size(); ++i) Cert({"member", cluster_->name(i)});
  }
  void Stop(int member) {
    cluster_->Signal(member, SIGTERM);
    cluster_->process(member).Wait(absl::Seconds(30));
  }
  // The member list must switch to the https URLs without a `member update`.
  void AwaitSecureUrls(Client& client) {
    const auto is_secure = [](const auto& member) { return member.peer_urls.front().starts_with("https://"); };
    const auto are_all_secure = [&] {
      const auto list = client.cluster().List();
      return list.ok() && std::ranges::all_of(list->members, is_secure);
    };
    ASSERT_TRUE(Eventually(are_all_secure, absl::Seconds(60))) << cluster_->LogTails();
  }
  void Restart(int member, const std::vector<std::string>& flags) {
    cluster_->SetFlags(member, flags);
    Stop(member);
    ASSERT_TRUE(cluster_->Start(member).ok());
    ASSERT_TRUE(Healthy(member, absl::Seconds(60))) << cluster_->LogTails();
  }

  const std::string certs_ = dir_.path() + "/certs";
};

TEST_F(PlainToTlsTest, MembersChangeOneAfterTheOther) {
  StartWithCertificates();
  std::vector<std::string> endpoints;
  endpoints.reserve(cluster_->size());
  for (int i = 0; i < cluster_->size(); ++i) endpoints.push_back(cluster_->endpoint(i));
  const auto client = Client::Create({.endpoints = endpoints, .timeout = absl::Seconds(5)});
  ASSERT_TRUE(client.ok());
  Writers writers(**client, 2);

  for (int i = 0; i < cluster_->size(); ++i) Restart(i, Files(i));
  for (int i = 0; i < cluster_->size(); ++i) {
    Restart(i, SecureFlags(i));
    ASSERT_TRUE(writers.AwaitMore(20)) << cluster_->LogTails();
  }
  writers.Stop();
  ExpectAllPresent(**client, writers.acknowledged());
  AwaitSecureUrls(**client);
}

// The same happens if a member is restarted before the others' new URLs have reached its list.
TEST_F(PlainToTlsTest, AMemberThatHasMissedTheOthersChangeFindsThem) {
  StartWithCertificates();
  for (int i = 0; i < cluster_->size(); ++i) Restart(i, Files(i));
  Stop(2);
  for (int i = 0; i < 2; ++i) Restart(i, SecureFlags(i));
  cluster_->SetFlags(2, SecureFlags(2));
  ASSERT_TRUE(cluster_->Start(2).ok());
  ASSERT_TRUE(Healthy(2, absl::Seconds(60))) << cluster_->LogTails();
  AwaitSecureUrls(*Connect());
}

TEST_F(PlainToTlsTest, AllMembersChangeAtOnceAndBack) {
  StartWithCertificates();
  for (int i = 0; i < cluster_->size(); ++i) Stop(i);
  for (int i = 0; i < cluster_->size(); ++i) {
    cluster_->SetFlags(i, SecureFlags(i));
    ASSERT_TRUE(cluster_->Start(i).ok());
  }
  for (int i = 0; i < cluster_->size(); ++i) AwaitSecureUrls(*Connect(cluster_->endpoint(i)));

  for (int i = 0; i < cluster_->size(); ++i) Stop(i);
  for (int i = 0; i < cluster_->size(); ++i) {
    cluster_->SetFlags(i, {});
    ASSERT_TRUE(cluster_->Start(i).ok());
  }
  WaitHealthy();
}

}  // namespace
}  // namespace keel::test
