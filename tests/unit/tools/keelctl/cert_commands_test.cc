// Tests the files, output and errors of `keelctl cert`.
// tests/cluster/end_to_end/cert_test.cc uses the files on members.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "certificate/certificate_maker.h"
#include "server/frontend/ops/checkup/expiry.h"
#include "tests/support/temp_dir.h"
#include "tools/keelctl/access/certificate_report.h"
#include "tools/keelctl/cli.h"

namespace keel::ctl {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr absl::Duration kCertDay = absl::Hours(24);

class CertCommandsTest : public ::testing::Test {
 protected:
  struct Said {
    int code = 0;
    std::string out;
    std::string err;
  };

  Said Cert(std::vector<std::string> args) {
    args.insert(args.begin(), "cert");
    std::istringstream in;
    std::ostringstream out;
    std::ostringstream err;
    const int code = ctl::Run({.args = args}, in, out, err);
    return {.code = code, .out = out.str(), .err = err.str()};
  }
  std::string In(const std::string& file) const { return dir_ + "/" + file; }
  std::string Dir() const { return "--dir=" + dir_; }

  TempDir temp_;
  const std::string dir_ = temp_.path();
};

TEST_F(CertCommandsTest, MakesAnAuthorityMembersAndClientsAndShowsThem) {
  const std::string year = DayText(absl::Now() + 365 * kCertDay + absl::Hours(1));
  const Said authority = Cert({"ca", Dir()});
  EXPECT_EQ(authority.code, kExitOk) << authority.err;
  EXPECT_THAT(authority.out, StartsWith(absl::StrCat(In("ca.crt"), " and ", In("ca.key"), ": Keel CA, until 20")));
  EXPECT_EQ(Cert({"member", Dir(), "n1", "10.0.0.1", "n1.example"}).out,
            absl::StrCat(In("n1.crt"), " and ", In("n1.key"),
                         ": n1 at 10.0.0.1, n1.example, localhost, 127.0.0.1, ::1, until ", year, "\n"));
  EXPECT_EQ(Cert({"client", "alice", Dir()}).out,
            absl::StrCat(In("alice.crt"), " and ", In("alice.key"), ": alice, until ", year, "\n"));

  const Said shown = Cert({"show", In("n1.crt"), In("ca.crt")});
  EXPECT_EQ(shown.code, kExitOk) << shown.out;
  EXPECT_EQ(shown.out.substr(0, shown.out.find(In("ca.crt"))),
            absl::StrCat(In("n1.crt"),
                         "\n  name     n1\n  use      server and client\n"
                         "  hosts    10.0.0.1, n1.example, localhost, 127.0.0.1, ::1\n  issuer   Keel CA\n"
                         "  expiry   expires on ",
                         year, ", in 365 days\n  key      ", In("n1.key"), " belongs to it\n"));

  const auto rows = nlohmann::json::parse(Cert({"show", "-w", "json", In("alice.crt"), In("ca.crt")}).out);
  ASSERT_EQ(rows.size(), 2u);
  EXPECT_EQ(rows[0]["name"], "alice");
  EXPECT_EQ(rows[0]["use"], "client");
  EXPECT_EQ(rows[0]["days_left"], 365);
  EXPECT_EQ(rows[0]["key_file"], In("alice.key"));
  EXPECT_TRUE(rows[0]["warnings"].empty());
  EXPECT_EQ(rows[1]["use"], "authority");
  const auto made = nlohmann::json::parse(Cert({"client", "bob", Dir(), "--days=30", "-w", "json"}).out);
  EXPECT_EQ(made["file"], In("bob.crt"));
  EXPECT_EQ(made["days_left"], 30);
}

TEST_F(CertCommandsTest, RefusalsSayWhatToDo) {
  const Said orphan = Cert({"member", "n1", Dir()});
  EXPECT_EQ(orphan.code, kExitIo);
  EXPECT_THAT(orphan.err, HasSubstr("make one with `keelctl cert ca --dir=" + dir_ + "`"));
  ASSERT_EQ(Cert({"ca", Dir()}).code, kExitOk);
  EXPECT_THAT(Cert({"ca", Dir()}).err,
              HasSubstr("ca.key is there already; a further authority goes into another --dir"));
  ASSERT_EQ(Cert({"member", "n1", Dir()}).code, kExitOk);
  EXPECT_THAT(Cert({"member", "n1", Dir()}).err, HasSubstr("n1.key is there already; --renew replaces the pair"));
  EXPECT_EQ(Cert({"member", "n1", Dir(), "--renew"}).code, kExitOk);
  EXPECT_THAT(Cert({"member", "n2", Dir(), "--days=0"}).err, HasSubstr("--days=0 must be 1 to 36500"));
  EXPECT_THAT(Cert({"member", "n2", Dir(), "10.0.0.300"}).err, HasSubstr("'10.0.0.300' is neither"));
  EXPECT_EQ(Cert({"member", Dir()}).code, kExitBadArguments);
  EXPECT_EQ(Cert({"show"}).code, kExitBadArguments);

  // One file that cannot be read does not hide the others.
  const Said shown = Cert({"show", In("absent.crt"), In("n1.key"), In("n1.crt")});
  EXPECT_EQ(shown.code, kExitIo);
  EXPECT_THAT(shown.err, HasSubstr("absent.crt: No such file or directory; " + In("n1.key") + " holds a private key"));
  EXPECT_THAT(shown.out, HasSubstr("name     n1\n"));
}

TEST_F(CertCommandsTest, ShowWarnsOfWhatShouldNotStaySo) {
  ASSERT_EQ(Cert({"ca", Dir()}).code, kExitOk);
  ASSERT_EQ(Cert({"member", "n1", Dir(), "--days=12"}).code, kExitOk);
  ASSERT_EQ(Cert({"client", "alice", Dir()}).code, kExitOk);
  std::filesystem::copy_file(In("alice.key"), In("n1.key"), std::filesystem::copy_options::overwrite_existing);
  ASSERT_EQ(chmod(In("n1.key").c_str(), 0644), 0);
  const Said shown = Cert({"show", In("n1.crt")});
  EXPECT_EQ(shown.code, kExitError);
  EXPECT_THAT(shown.err, IsEmpty());
  EXPECT_THAT(shown.out, HasSubstr("warning  n1 expires on "));
  EXPECT_THAT(shown.out, HasSubstr(", in 12 days: make a new one\n"));
  EXPECT_THAT(shown.out, HasSubstr("warning  " + In("n1.key") + " does not belong to the certificate"));
  EXPECT_THAT(shown.out, HasSubstr("warning  everybody on this machine can read " + In("n1.key")));
}

TEST(CertificateReportTest, TimesBeforeAndBehindTheEnd) {
  const absl::Time now = absl::FromCivil(absl::CivilDay(2026, 6, 15), absl::UTCTimeZone());
  EXPECT_EQ(DaysLeft(now + kCertDay, now), 1);
  EXPECT_EQ(DaysLeft(now + absl::Hours(23), now), 0);
  EXPECT_EQ(DaysLeft(now - absl::Hours(1), now), -1);
  EXPECT_EQ(ExpiryText(now + absl::Hours(25), now), "expires on 2026-06-16, in 1 day");
  EXPECT_EQ(ExpiryText(now + absl::Hours(1), now), "expires on 2026-06-15, in less than a day");
  EXPECT_EQ(ExpiryText(now - 3 * kCertDay, now), "expired on 2026-06-12, 3 days ago");

  CertificateFile file{
      .file = "n1.crt",
      .certificates = {
          {.name = "n1", .not_before = now + kCertDay, .not_after = now + 99 * kCertDay, .is_server = true}}};
  EXPECT_THAT(WarningsOf(file, now), ::testing::ElementsAre(HasSubstr("n1 is valid from 2026-06-16 on only"),
                                                            HasSubstr("n1 is for no host name or address")));
}

}  // namespace
}  // namespace keel::ctl
