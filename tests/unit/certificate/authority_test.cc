#include "certificate/authority.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "tests/support/temp_dir.h"

namespace keel {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr absl::Duration kDay = absl::Hours(24);

std::string Whole(const std::string& path) { return ReadPemFile(path).value_or("unreadable"); }

int ModeOf(const std::string& path) {
  struct stat facts{};
  return stat(path.c_str(), &facts) == 0 ? facts.st_mode & 0777 : -1;
}

std::string MessageOf(const absl::Status& status) { return std::string(status.message()); }

class AuthorityTest : public ::testing::Test {
 protected:
  void MakeAuthority(int days = 3650) {
    const auto made = CreateAuthority(dir_, "Example CA", days);
    ASSERT_TRUE(made.ok()) << made.status();
  }
  std::string File(const std::string& name) const { return dir_ + "/" + name; }

  TempDir temp_;
  const std::string dir_ = temp_.path();
};

TEST_F(AuthorityTest, SignsMembersAndClients) {
  const auto authority = CreateAuthority(dir_ + "/a/b", "Example CA", 100);
  ASSERT_TRUE(authority.ok()) << authority.status();
  EXPECT_EQ(authority->files.cert, dir_ + "/a/b/ca.crt");
  EXPECT_TRUE(authority->facts.is_authority);
  EXPECT_EQ(authority->facts.name, "Example CA");

  const auto member = IssueCertificate(dir_ + "/a/b", {.name = "n1", .hosts = {"10.0.0.1", "n1", "::1"}, .days = 50});
  ASSERT_TRUE(member.ok()) << member.status();
  EXPECT_EQ(member->files.key, dir_ + "/a/b/n1.key");
  EXPECT_THAT(member->facts.hosts, ElementsAre("10.0.0.1", "n1", "::1", "localhost", "127.0.0.1"));
  EXPECT_TRUE(member->facts.is_server && member->facts.is_client && !member->facts.is_authority);
  EXPECT_EQ(member->facts.issuer, "Example CA");
  EXPECT_NEAR(absl::ToDoubleHours(member->facts.not_after - absl::Now()), 50 * 24 + 1, 0.1);

  const auto client = IssueCertificate(dir_ + "/a/b", {.name = "alice", .is_client_only = true, .days = 5000});
  ASSERT_TRUE(client.ok()) << client.status();
  EXPECT_TRUE(client->facts.is_client && !client->facts.is_server);
  EXPECT_THAT(client->facts.hosts, IsEmpty());
  EXPECT_EQ(client->facts.not_after, authority->facts.not_after) << "it would be refused from then on anyway";
}

TEST_F(AuthorityTest, KeysAreForTheirOwnerAloneWhateverTheMask) {
  const mode_t before = umask(0);
  MakeAuthority();
  const auto member = IssueCertificate(dir_, {.name = "n1", .days = 1});
  umask(before);
  ASSERT_TRUE(member.ok()) << member.status();
  EXPECT_EQ(ModeOf(File("ca.key")), 0600);
  EXPECT_EQ(ModeOf(File("n1.key")), 0600);
  EXPECT_EQ(ModeOf(File("n1.crt")), 0644);
}

TEST_F(AuthorityTest, WhatIsThereStays) {
  MakeAuthority();
  ASSERT_TRUE(IssueCertificate(dir_, {.name = "n1", .days = 1}).ok());
  const std::string ca_key = Whole(File("ca.key"));
  const std::string certificate = Whole(File("n1.crt"));
  EXPECT_TRUE(absl::IsAlreadyExists(CreateAuthority(dir_, "Another", 1).status()));
  EXPECT_TRUE(absl::IsAlreadyExists(IssueCertificate(dir_, {.name = "n1", .days = 1}).status()));
  EXPECT_EQ(Whole(File("ca.key")), ca_key);
  EXPECT_EQ(Whole(File("n1.crt")), certificate);
  // If only the certificate exists, the call still fails and writes no new key.
  std::filesystem::remove(File("n1.key"));
  const auto half = IssueCertificate(dir_, {.name = "n1", .days = 1});
  EXPECT_THAT(MessageOf(half.status()), HasSubstr("n1.crt is there already"));
  EXPECT_FALSE(std::filesystem::exists(File("n1.key")));
}

TEST_F(AuthorityTest, ARenewedPairIsForTheSameHostsAndTheSameReaders) {
  MakeAuthority();
  EXPECT_TRUE(absl::IsNotFound(IssueCertificate(dir_, {.name = "n1", .days = 9, .renews = true}).status()));
  const auto first = IssueCertificate(dir_, {.name = "n1", .hosts = {"10.0.0.1"}, .days = 1});
  ASSERT_TRUE(first.ok()) << first.status();
  ASSERT_EQ(chmod(File("n1.key").c_str(), 0644), 0);
  const std::string old_key = Whole(File("n1.key"));

  const auto second = IssueCertificate(dir_, {.name = "n1", .days = 9, .renews = true});
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_EQ(second->facts.hosts, first->facts.hosts);
  EXPECT_GT(second->facts.not_after, first->facts.not_after + 7 * kDay);
  EXPECT_NE(Whole(File("n1.key")), old_key);
  EXPECT_TRUE(CheckKeyBelongs(Whole(File("n1.crt")), Whole(File("n1.key"))).ok());
  EXPECT_EQ(ModeOf(File("n1.key")), 0640) << "what only others could do is gone";

  const auto moved = IssueCertificate(dir_, {.name = "n1", .hosts = {"10.0.0.2"}, .days = 9, .renews = true});
  ASSERT_TRUE(moved.ok()) << moved.status();
  EXPECT_THAT(moved->facts.hosts, ElementsAre("10.0.0.2", "localhost", "127.0.0.1", "::1"));
  EXPECT_THAT(
      MessageOf(IssueCertificate(dir_, {.name = "n1", .is_client_only = true, .days = 9, .renews = true}).status()),
      HasSubstr("n1.crt is the certificate of a member"));
}

TEST_F(AuthorityTest, NamesThatNoCertificateOrFileCanHaveAreRefused) {
  MakeAuthority();
  const std::string longest(64, 'x');
  EXPECT_TRUE(IssueCertificate(dir_, {.name = longest, .days = 1}).ok());
  EXPECT_TRUE(IssueCertificate(dir_, {.name = "jörg@example.com", .is_client_only = true, .days = 1}).ok());
  for (const std::string& name :
       {std::string(), std::string(" "), std::string("a/b"), std::string("n1,n2"), std::string("../n1"),
        std::string(".n1"), std::string("-n1"), std::string("a\nb"), std::string("ca"), longest + "x"}) {
    const auto refused = IssueCertificate(dir_, {.name = name, .days = 1});
    EXPECT_TRUE(absl::IsInvalidArgument(refused.status())) << name << ": " << refused.status();
    EXPECT_THAT(MessageOf(refused.status()), HasSubstr("name '" + name + "'"));
  }
  const auto refused = IssueCertificate(dir_, {.name = "n1", .hosts = {"https://n1:2379"}, .days = 1});
  EXPECT_THAT(MessageOf(refused.status()), HasSubstr("'https://n1:2379' is more than a host"));
  EXPECT_FALSE(std::filesystem::exists(File("n1.key")));
}

TEST_F(AuthorityTest, AnAuthorityThatCannotSignIsSaidToBeAtFault) {
  const auto issue = [&] { return IssueCertificate(dir_, {.name = "n1", .days = 1}).status(); };
  EXPECT_TRUE(absl::IsFailedPrecondition(issue())) << issue();
  MakeAuthority();
  const std::string certificate = Whole(File("ca.crt"));
  ASSERT_TRUE(IssueCertificate(dir_, {.name = "n2", .days = 1}).ok());
  const auto replace = [&](const std::string& file, const std::string& bytes) { std::ofstream(File(file)) << bytes; };

  replace("ca.crt", Whole(File("n2.crt")));
  EXPECT_THAT(MessageOf(issue()), HasSubstr("ca.crt is the certificate of n2, who may not sign others"));
  replace("ca.crt", "nonsense");
  EXPECT_THAT(MessageOf(issue()), HasSubstr("ca.crt holds no certificate in PEM format"));
  replace("ca.crt", certificate.substr(0, certificate.size() / 2));
  EXPECT_THAT(MessageOf(issue()), HasSubstr("ca.crt holds a damaged certificate"));
  replace("ca.crt", Whole(File("ca.key")));
  EXPECT_THAT(MessageOf(issue()), HasSubstr("ca.crt holds a private key and no certificate"));
  replace("ca.crt", certificate);
  replace("ca.key", Whole(File("n2.key")));
  EXPECT_THAT(MessageOf(issue()), HasSubstr("ca.key does not belong to the certificate"));
  std::filesystem::remove(File("ca.key"));
  std::filesystem::create_directory(File("ca.key"));
  EXPECT_THAT(MessageOf(issue()), HasSubstr("cannot read " + File("ca.key") + ": Is a directory"));

  const auto old = MakeCertificate({.common_name = "old",
                                    .is_authority = true,
                                    .not_before = absl::Now() - 9 * kDay,
                                    .not_after = absl::Now() - 2 * kDay},
                                   nullptr);
  ASSERT_TRUE(old.ok()) << old.status();
  std::filesystem::remove(File("ca.key"));
  replace("ca.crt", old->certificate);
  replace("ca.key", old->key);
  EXPECT_THAT(MessageOf(issue()), HasSubstr("ca.crt has expired on "));
  EXPECT_FALSE(std::filesystem::exists(File("n1.crt")));
}

TEST(CertificateFactsTest, TextOfStrangersCannotMoveACursor) {
  const auto made = MakeCertificate(
      {.common_name = "a\x1b[2Jb", .not_before = absl::Now(), .not_after = absl::Now() + kDay}, nullptr);
  ASSERT_TRUE(made.ok()) << made.status();
  EXPECT_EQ(ReadCertificates(made->certificate)->front().name, "a\\1B[2Jb");
}

}  // namespace
}  // namespace keel
