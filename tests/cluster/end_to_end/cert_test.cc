// Tests that real members and clients work with the files from `keelctl cert`.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class CertTest : public ClusterTest {
 protected:
  tools::CommandResult RunProgram(const std::vector<std::string>& argv) {
    const auto result = tools::RunCommand({.argv = argv, .environment = {"ETCDCTL_API=3"}}, absl::Seconds(60));
    EXPECT_TRUE(result.ok()) << absl::StrJoin(argv, " ") << ": " << result.status();
    return result.value_or(tools::CommandResult());
  }
  std::string Cert(std::vector<std::string> words) {
    words.insert(words.begin(), {KEELCTL_PATH, "cert"});
    words.push_back("--dir=" + certs_);
    const tools::CommandResult result = RunProgram(words);
    EXPECT_EQ(result.exit_code, 0) << result.err;
    return result.out;
  }
  // Runs a program with the certificate of `client`, or with none if that is empty.
  tools::CommandResult As(const std::string& client, const std::string& program,
                          const std::vector<std::string>& words) {
    std::vector<std::string> argv = {program, "--endpoints=" + cluster_->endpoints(), "--cacert=" + certs_ + "/ca.crt"};
    if (!client.empty()) {
      argv.push_back(absl::StrCat("--cert=", certs_, "/", client, ".crt"));
      argv.push_back(absl::StrCat("--key=", certs_, "/", client, ".key"));
    }
    argv.insert(argv.end(), words.begin(), words.end());
    return RunProgram(argv);
  }
  void StartTlsCluster(int members) {
    cluster_ =
        std::make_unique<tools::LocalCluster>(NewCluster({.dir = dir_.path(), .members = members, .tls_dir = certs_}));
    ASSERT_TRUE(cluster_->StartAll().ok());
    const absl::Time deadline = absl::Now() + absl::Seconds(60);
    while (As("alice", KEELCTL_PATH, {"put", "ready", "1"}).exit_code != 0) {
      ASSERT_LT(absl::Now(), deadline) << cluster_->LogTails();
    }
  }

  const std::string certs_ = dir_.path() + "/certs";
};

TEST_F(CertTest, MembersAndClientsTrustWhatTheAuthorityHasSigned) {
  Cert({"ca"});
  Cert({"member", "n1"});
  Cert({"client", "alice"});
  StartTlsCluster(1);
  EXPECT_EQ(As("alice", KEELCTL_PATH, {"get", "ready", "--print-value-only"}).out, "1\n");
  if (!EtcdctlPath().empty()) {
    EXPECT_EQ(As("alice", EtcdctlPath(), {"get", "ready"}).out, "ready\n1\n");
  }
  EXPECT_NE(As("", KEELCTL_PATH, {"get", "ready"}).exit_code, 0) << "without a certificate";

  // The member reloads its renewed certificate and key without a restart. The client's certificate stays valid.
  Cert({"member", "n1", "--renew", "--days=20"});
  const tools::CommandResult doctor = As("alice", KEELCTL_PATH, {"doctor"});
  EXPECT_THAT(doctor.out, testing::ContainsRegex("warning +certificates +n1 .*CN = n1 expires on .*"));
  EXPECT_EQ(As("alice", KEELCTL_PATH, {"get", "ready", "--print-value-only"}).out, "1\n");

  // A certificate of another authority is refused, even with the same name.
  const std::string elsewhere = "--dir=" + dir_.path() + "/elsewhere";
  EXPECT_EQ(RunProgram({KEELCTL_PATH, "cert", "ca", elsewhere}).exit_code, 0);
  EXPECT_EQ(RunProgram({KEELCTL_PATH, "cert", "client", "mallory", elsewhere}).exit_code, 0);
  for (const char* file : {"mallory.crt", "mallory.key"}) {
    std::filesystem::copy(absl::StrCat(dir_.path(), "/elsewhere/", file), absl::StrCat(certs_, "/", file));
  }
  EXPECT_NE(As("mallory", KEELCTL_PATH, {"get", "ready"}).exit_code, 0);
}

TEST_F(CertTest, AFolderInPlaceOfACertificateIsNamed) {
  Cert({"ca"});
  Cert({"member", "n1"});
  const tools::CommandResult refused =
      RunProgram({KEELD_PATH, "--data-dir=" + dir_.path() + "/n1", "--listen-client-urls=https://127.0.0.1:0",
                  "--advertise-client-urls=https://127.0.0.1:1", "--listen-peer-urls=http://127.0.0.1:0",
                  "--cert-file=" + certs_, "--key-file=" + certs_ + "/n1.key"});
  EXPECT_EQ(refused.exit_code, 1);
  EXPECT_THAT(refused.err, HasSubstr(certs_ + ": is empty, or cannot be read"));
}

TEST_F(CertTest, AKeyThatEverybodyCanReadIsWarnedOf) {
  Cert({"ca"});
  Cert({"member", "n1"});
  Cert({"client", "alice"});
  std::filesystem::permissions(certs_ + "/n1.key", std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  StartTlsCluster(1);
  EXPECT_THAT(Read("n1.log"), HasSubstr("everybody on this machine can read the private key"));
}

TEST_F(CertTest, PlainTextForOtherMachinesIsWarnedOf) {
  StartCluster(1);
  constexpr char kWarning[] = "these URLs have no TLS";
  EXPECT_THAT(Read("n1.log"), Not(HasSubstr(kWarning)));
  const auto doctor = [&] { return RunProgram({KEELCTL_PATH, "--endpoints=" + cluster_->endpoints(), "doctor"}).out; };
  EXPECT_THAT(doctor(), HasSubstr("none in use"));

  const std::string endpoint = cluster_->endpoint(0);
  cluster_->Kill(0);
  cluster_->SetFlags(0, {"--listen-client-urls=http://0.0.0.0" + endpoint.substr(endpoint.rfind(':'))});
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitHealthy();
  EXPECT_THAT(Read("n1.log"), HasSubstr(kWarning));
  EXPECT_THAT(doctor(), HasSubstr("there are none at the client port of n1, so whoever reaches them"));
}

}  // namespace
}  // namespace keel::test
