#include "tools/keelctl/cli.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "tests/unit/storage/import/bbolt_writer.h"

namespace keel::ctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

struct Answer {
  int code = 0;
  std::string out;
  std::string err;
};

Answer RunLine(const std::vector<std::string>& args) {
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  const int code = Run({.args = args}, in, out, err);
  return {.code = code, .out = out.str(), .err = err.str()};
}

TEST(CliTest, MoveLeaderSaysThatNobodyAnswers) {
  const Answer answer = RunLine({"--endpoints=127.0.0.1:1", "move-leader", "1"});
  EXPECT_EQ(answer.code, kExitError);
  EXPECT_THAT(answer.err, HasSubstr("127.0.0.1:1"));
  EXPECT_THAT(answer.err, Not(HasSubstr("no leader endpoint")));
}

TEST(CliTest, SaysWhatAMistypedWordWasMeantToBe) {
  const struct Case {
    std::vector<std::string> args;
    const char* want;
  } kCases[] = {
      {{"pt", "k", "v"},
       "Error: unknown command \"pt\" for \"keelctl\" (did you mean \"put\"?); 'keelctl help' lists the commands\n"},
      {{"help", "member", "lsit"},
       "Error: unknown command \"lsit\" for \"keelctl member\" (did you mean \"list\"?); 'keelctl help' lists the "
       "commands\n"},
      {{"nonsense"}, "Error: unknown command \"nonsense\" for \"keelctl\"; 'keelctl help' lists the commands\n"},
      {{"get", "a", "--perfix"},
       "Error: unknown flag: --perfix (did you mean \"--prefix\"?); see 'keelctl help get'\n"},
      {{"get", "a", "--nosuch"}, "Error: unknown flag: --nosuch; see 'keelctl help get'\n"},
      // A flag's value is not taken for a command.
      {{"--endpoint", "127.0.0.1:1", "get", "a"},
       "Error: unknown flag: --endpoint (did you mean \"--endpoints\"?); see 'keelctl help'\n"},
      {{"--version"}, "Error: unknown flag: --version (did you mean \"version\"?); see 'keelctl help'\n"},
      {{"member", "--lst"}, "Error: unknown flag: --lst; see 'keelctl help member'\n"},
      {{"--prefix", "get", "a"}, "Error: unknown flag: --prefix (it goes after \"get\"); see 'keelctl help get'\n"},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(testing::PrintToString(c.args));
    const Answer answer = RunLine(c.args);
    EXPECT_EQ(answer.code, kExitError);
    EXPECT_EQ(answer.out, "");
    EXPECT_EQ(answer.err, c.want);
  }
}

TEST(CliTest, AdvisesWhoeverNamesNoEndpoint) {
  const std::string error = "endpoint 127.0.0.1:2379: connection refused";
  EXPECT_EQ(EndpointsAdvice({}, error), "; start keeld there, or name the members with --endpoints");
  EXPECT_EQ(EndpointsAdvice({}, "endpoint 10.0.0.1:2379: connection refused"), "");
  EXPECT_EQ(EndpointsAdvice({.endpoints_given = true}, error), "");
  EXPECT_EQ(RunLine({"--endpoints=,", "get", "a"}).err, "Error: --endpoints: no endpoint given\n");
  EXPECT_THAT(RunLine({"--endpoints=127.0.0.1:1", "get", "a"}).err, HasSubstr(":1: connection refused\n"));
}

TEST(CliTest, HealthWaitsNoLongerThanItIsTold) {
  const Answer bad = RunLine({"endpoint", "health", "--wait=soon"});
  EXPECT_EQ(bad.code, kExitBadArguments);
  EXPECT_EQ(bad.err, "Error: --wait: 'soon' is not a duration, such as 30s\n");
  const Answer dead = RunLine({"--endpoints=127.0.0.1:1", "endpoint", "health", "--wait=200ms"});
  EXPECT_EQ(dead.code, kExitError);
  EXPECT_THAT(dead.err, HasSubstr("127.0.0.1:1 is unhealthy: "));
}

// Sets a variable for one test.
class Variable {
 public:
  Variable(const char* name, const char* value) : name_(name) { setenv(name, value, /*overwrite=*/1); }
  ~Variable() { unsetenv(name_); }
  Variable(const Variable&) = delete;
  Variable& operator=(const Variable&) = delete;

 private:
  const char* const name_;
};

// As `docker --env-file` hands on a line such as NAME="value".
TEST(CliTest, VariablesMayHaveQuotesAndBlanksAroundThem) {
  const Variable endpoints("KEELCTL_ENDPOINTS", "\"127.0.0.1:1, http://127.0.0.1:2 ,\"");
  const Variable format("ETCDCTL_WRITE_OUT", " 'json' ");
  const Variable hex("KEELCTL_HEX", "Yes");
  const Variable debug("KEELCTL_DEBUG", "on");
  const Answer answer = RunLine({"endpoint", "health"});
  EXPECT_THAT(answer.err, HasSubstr("KEELCTL_HEX=true\n"));
  EXPECT_THAT(answer.out, HasSubstr("\"endpoint\":\"127.0.0.1:1\""));
  EXPECT_THAT(answer.out, HasSubstr("\"endpoint\":\"http://127.0.0.1:2\""));
}

TEST(CliTest, AVariableThatIsNeitherTrueNorFalseIsNotTakenForFalse) {
  const Variable verify("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "ture");
  const Answer answer = RunLine({"get", "a"});
  EXPECT_EQ(answer.code, kExitError);
  EXPECT_THAT(answer.err, HasSubstr("INSECURE_SKIP_TLS_VERIFY=ture is neither true nor false"));
}

TEST(CliTest, SnapshotStatusReadsACopyOfEtcdsDatabase) {
  std::string revision;
  AppendBigEndian64(2, &revision);
  revision.push_back('_');
  AppendBigEndian64(0, &revision);
  storage::BboltWriter writer(4096);
  writer.AddBucket("key", {{revision, "\n\x01k\x10\x02\x18\x02 \x01*\x01v"}}, 1);  // A KeyValue: k = v.
  const std::string file = absl::StrCat(testing::TempDir(), "/etcd.db.", getpid());
  std::ofstream(file, std::ios::binary) << writer.Finish();
  const Answer answer = RunLine({"snapshot", "status", file});
  EXPECT_EQ(answer.code, kExitOk) << answer.err;
  EXPECT_THAT(answer.out, HasSubstr(", 2, 1, 20 kB, etcd\n"));
  std::filesystem::remove(file);
}

}  // namespace
}  // namespace keel::ctl
