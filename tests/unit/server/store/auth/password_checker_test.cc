#include "server/store/auth/password_checker.h"

#include <gtest/gtest.h>
#include <sys/prctl.h>

#include "server/store/auth/password.h"

namespace keel::server {
namespace {

class PasswordCheckerTest : public ::testing::Test {
 protected:
  void Ask(const std::string& password, const std::string& address = "here") {
    checker_.Check({.user = "ann",
                    .hash = hash_,
                    .address = address,
                    .password = &passwords_.emplace_back(password),
                    .done = [this](const absl::Status& status) { answers_ += status.ok() ? "+" : "-"; }});
  }
  // Runs all due work. Returns "+" for each success and "-" for each failure since the last call.
  std::string Answers() {
    while (scheduler_.RunReady()) {
    }
    return std::exchange(answers_, "");
  }

  std::string hash_ = *HashPassword("right", kBcryptCostMin);
  std::list<std::string> passwords_;
  std::string answers_;
  ManualClock clock_;
  SimulatedScheduler scheduler_{&clock_};
  PasswordChecker checker_{kBcryptCostMin, &clock_, &scheduler_};
};

TEST_F(PasswordCheckerTest, AVerifiedPasswordIsRememberedForAWhileAndForItsHash) {
  Ask("right");
  EXPECT_EQ(answers_, "");
  EXPECT_EQ(Answers(), "+");
  Ask("right", "elsewhere");
  EXPECT_EQ(answers_, "+");
  clock_.Advance(absl::Minutes(11));
  Answers();
  Ask("right");
  EXPECT_EQ(answers_, "");
  hash_ = *HashPassword("changed", kBcryptCostMin);
  Ask("right");
  EXPECT_EQ(Answers(), "+-");
}

TEST_F(PasswordCheckerTest, GuessesAreSlowedDownEvenWhenThePasswordIsRemembered) {
  for (const char* password : {"right", "1", "2", "3", "4", "5"}) Ask(password);
  EXPECT_EQ(Answers(), "+----");
  Ask("right");
  EXPECT_EQ(Answers(), "");
  Ask("right", "elsewhere");
  EXPECT_EQ(Answers(), "+");
  for (const char* next : {"-", "", "+"}) {
    clock_.Advance(absl::Milliseconds(125));
    EXPECT_EQ(Answers(), next);
  }
}

TEST_F(PasswordCheckerTest, AClientWithAnOldPasswordDelaysNobody) {
  for (int i = 0; i < 20; ++i) Ask("old");
  Ask("right");
  EXPECT_EQ(Answers(), std::string(20, '-') + "+");
}

TEST_F(PasswordCheckerTest, TheQueueIsBoundedAndAStopAnswersIt) {
  for (int i = 0; i < 20000; ++i) Ask("guess");
  EXPECT_EQ(answers_.size(), 20000u - 16384);
  checker_.Stop();
  EXPECT_EQ(answers_, std::string(20000, '-'));
}

TEST(PasswordTest, OnlyABcryptHashMatches) {
  for (const char* hash : {"", "*", "*0", "$2a$", "$2a$99$x"}) EXPECT_FALSE(MatchesHash("", hash)) << hash;
  EXPECT_FALSE(HashPassword({'a', '\0', 'b'}, kBcryptCostMin).ok());
}

TEST(PasswordDeathTest, CoreDumpsCanBeForbidden) {
  EXPECT_EXIT((ForbidCoreDumps(), _exit(prctl(PR_GET_DUMPABLE))), ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace keel::server
