// Fails each file operation of a real start in turn. No failure may pass for damage, or cost anything once it is over.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <set>
#include "absl/strings/str_cat.h"
#include "server/member/start/lobby.h"
#include "storage/state/apply_batch.h"
#include "tests/proof/failing_files/failing_calls.h"
#include "tests/support/seed.h"
#include "tests/support/temp_dir.h"

namespace keel::failing {
namespace {

// Each operation gets the common errors, and KEEL_ERRORS of the others in rotation; 133 gives it all. ENOENT is left to
// the tests with missing volumes, because no system reports it for a file that is there.
std::set<int> ErrorsFor(int call) {
  std::set<int> errors = {EIO, EACCES, EMFILE};
  for (uint64_t i = NumberFromEnvironment("KEEL_ERRORS", 1); i > 0; --i)
    errors.insert(1 + static_cast<int>((TestSeed() + call + i) % EHWPOISON));
  errors.erase(ENOENT);
  return errors;
}

class FailingFilesTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(ConfigureLog({.level = LogLevel::kFatal}).ok());
    config_.data_dir = dir_ / "data";
    config_.log_segment_bytes = 64U << 10;
    ASSERT_TRUE(config_.Validate().ok());
    {
      const absl::StatusOr<server::Bootstrapped> member = server::Bootstrap(config_, nullptr);
      ASSERT_EQ(member.status(), absl::OkStatus());
      founding_id_ = member->founding->id();
      const raft::Entry entry{.id = {raft::Term(2), raft::Index(2)}, .type = raft::EntryType::kNoop};
      ASSERT_TRUE(member->log->Append({.hard_state = raft::HardState{.term = entry.id.term}, .entries = {entry}}).ok());
    }
    std::filesystem::rename(config_.data_dir, dir_ / "original");
  }

  void PutOriginalBack() {
    std::filesystem::remove_all(config_.data_dir);
    std::filesystem::copy(dir_ / "original", config_.data_dir, std::filesystem::copy_options::recursive);
  }

  // Returns false if a start makes fewer calls.
  bool StartWithFailure(int call, int error) {
    PutOriginalBack();
    FailCall(call, error);
    const absl::Status failure = server::Bootstrap(config_, nullptr).status();
    const char* const function = EndFailure();
    if (function == nullptr) return false;
    SCOPED_TRACE(absl::StrCat("call ", call, ", ", function, ", errno ", error, ": ", failure.ToString()));
    noticed_ += failure.ok() ? 0 : 1;
    EXPECT_THAT(
        failure.ToString(),
        testing::Not(testing::ContainsRegex(error == EIO ? "damaged|repair" : "damaged|repair|is missing|DATA_LOSS")));
    ExpectWhole();
    return true;
  }

  void ExpectWhole() {
    const absl::StatusOr<server::Bootstrapped> member = server::Bootstrap(config_, nullptr);
    ASSERT_EQ(member.status(), absl::OkStatus());
    EXPECT_EQ(member->store->beginning(), founding_id_);
    EXPECT_EQ(member->initial.last, raft::Index(2));
    EXPECT_FALSE(member->KnowsOfLoss());
    EXPECT_EQ(server::SetAsideBytes(config_.data_dir), 0);
  }

  const TempDir dir_{TempDir::Medium::kMemory};
  server::Config config_;
  uint64_t founding_id_ = 0;
  int noticed_ = 0;
};

TEST_F(FailingFilesTest, NoErrorOfTheSystemPassesForDamage) {
  bool is_reached = true;
  for (int call = 1; is_reached; ++call) {
    for (const int error : ErrorsFor(call)) is_reached = StartWithFailure(call, error);
  }
  EXPECT_GT(noticed_, 200);
}

TEST_F(FailingFilesTest, NoErrorOfTheSystemHidesALaterStateUnderAnUnpackedCopy) {
  namespace fs = std::filesystem;
  PutOriginalBack();
  {
    const absl::StatusOr<server::Bootstrapped> member = server::Bootstrap(config_, nullptr);
    ASSERT_EQ(member.status(), absl::OkStatus());
    storage::ApplyBatch batch = member->store->BeginBatch();
    for (const uint64_t index : {2, 3}) {
      batch.BeginEntry({.index = index, .term = 2});
      batch.EndEntry();
    }
    ASSERT_EQ(batch.Commit().status(), absl::OkStatus());
    ASSERT_EQ(member->store->Flush(), absl::OkStatus());
  }
  fs::rename(config_.data_dir + "/state/gen-1", dir_ / "original/state/gen-2");
  int call = 0;
  for (const char* function = ""; function != nullptr;) {
    PutOriginalBack();
    fs::last_write_time(config_.data_dir + "/state/gen-2", fs::file_time_type::clock::now() - std::chrono::hours(1));
    FailCall(++call, EMFILE);
    const absl::Status failure = server::Bootstrap(config_, nullptr).status();
    function = EndFailure();
    ASSERT_THAT(server::Bootstrap(config_, nullptr).status().ToString(), testing::HasSubstr("had reached entry 3"))
        << "call " << call << ", " << (function != nullptr ? function : "none") << ": " << failure;
  }
  EXPECT_GT(call, 50);
}

}  // namespace
}  // namespace keel::failing
