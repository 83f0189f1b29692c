#include "server/member/start/pause_check.h"

#include <gtest/gtest.h>

namespace keel::server {
namespace {

class PauseCheckTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kOwn = 1;
  static constexpr uint64_t kFormer = 2;

  // The member has paused for ten seconds from `second`, and has gone on with the next entry.
  void Pause(int second, uint64_t held_index) {
    BeginPause(absl::FromUnixSeconds(second), held_index, &record_);
    EndPause(absl::FromUnixSeconds(second + 10), {held_index + 1, 1, 1}, &record_);
  }
  void Archive(uint64_t directory, int second, uint64_t index, int64_t revision, uint64_t process = 0) {
    const archive::FileHeader header{.origin = {.directory_id = directory, .member_directories = {kOwn, kFormer}},
                                     .last = {{index, 1, revision}, absl::FromUnixSeconds(second)},
                                     .writer_process = process};
    catalog_.histories.front().files.push_back(
        {.name = archive::FileName::Of(header), .checked = archive::Checked::kHeader, .header = header});
  }
  // Makes a look as the audit does. Returns the revision of the finding that stands afterwards, or zero.
  int64_t Look(uint64_t confirmed_index = 1000) {
    PauseCheck check(record_, {.origin = {.directory_id = kOwn, .member_directories = {kOwn}}, .consents = consents_});
    for (const archive::LossNote& note : check.MissingNotes(catalog_)) catalog_.losses.push_back(note);
    check.Confirm(confirmed_index, ancestry_);
    check.Conclude(catalog_, &record_);
    return LastFinding(record_).value_or(joining::PassedOver()).revision();
  }
  void Elect(int second, uint64_t first_index, uint64_t last_index) {
    joining::Ancestry::Term& term = *ancestry_.add_terms();
    term.set_term(ancestry_.terms_size());
    term.set_first_index(first_index);
    term.set_last_index(last_index);
    term.set_began_at(absl::ToUnixMicros(absl::FromUnixSeconds(second)));
  }
  void Recover(uint64_t index, int64_t revision) {
    consents_.emplace_back().set_index(index);
    consents_.back().set_revision(revision);
  }
  void AcceptLast() {
    catalog_.losses.push_back(OpenLosses(catalog_.losses).back());
    catalog_.losses.back().is_accepted = true;
  }

  joining::Record record_;
  std::vector<joining::Rollback> consents_;
  joining::Ancestry ancestry_;
  archive::Catalog catalog_{.histories = {{}}};
};

TEST_F(PauseCheckTest, EachLossHasItsNoteBeforeAnyIsAccepted) {
  Pause(100, 10);
  Pause(200, 20);
  Archive(kOwn, 105, 15, 5);
  Archive(kOwn, 205, 25, 7);
  EXPECT_EQ(Look(), 7);
  EXPECT_EQ(Look(), 7);
  EXPECT_EQ(OpenLosses(catalog_.losses).size(), 2u);
  AcceptLast();
  EXPECT_EQ(Look(), 5);
  AcceptLast();
  EXPECT_EQ(Look(), 0);
}

TEST_F(PauseCheckTest, AnElectionSeparatesTwoLossesWithinOnePause) {
  Elect(1, 1, 10);
  Elect(104, 11, 11);
  Pause(100, 10);
  Archive(kOwn, 103, 15, 5);
  Archive(kOwn, 106, 25, 7);
  for (const int64_t revision : {7, 5}) {
    EXPECT_EQ(Look(), revision);
    Look();
    AcceptLast();
  }
  EXPECT_EQ(Look(), 0);
}

TEST_F(PauseCheckTest, ARecoveryIsTheConsentForItsOwnOutageAlone) {
  Elect(1, 1, 10);
  Elect(109, 11, 20);
  Elect(209, 21, 30);
  Pause(100, 10);
  Pause(200, 20);
  Archive(kFormer, 105, 15, 5);
  Recover(23, 2'000'000);
  ForgetPauseOf(consents_.back(), ancestry_, &record_);
  EXPECT_EQ(record_.pauses_size(), 1);
  EXPECT_EQ(Look(), 5);
}

TEST_F(PauseCheckTest, LaterWritesOfAnAcceptedLossNeedTheirOwnConsent) {
  Pause(100, 10);
  for (const int more : {0, 1}) {
    Archive(kOwn, 105 + more, 15 + more, 5 + more);
    EXPECT_EQ(Look(), 5 + more);
    Look();
    AcceptLast();
    EXPECT_EQ(Look(), 0);
  }
}

TEST_F(PauseCheckTest, AConsentWithAFastClockCoversNoLossOfAnotherProcess) {
  Pause(100, 10);
  Archive(kOwn, 109, 19, 9, /*process=*/7);
  EXPECT_EQ(Look(), 9);
  Look();
  AcceptLast();
  Archive(kOwn, 105, 15, 5, /*process=*/8);
  EXPECT_EQ(Look(), 5);
}

TEST_F(PauseCheckTest, APauseOutlastsACleanLook) {
  Pause(100, 10);
  EXPECT_EQ(Look(), 0);
  Archive(kOwn, 105, 15, 5);
  EXPECT_EQ(Look(), 5);
}

TEST_F(PauseCheckTest, AFindingOutlastsItsFilesAndGetsItsNoteAgain) {
  Pause(100, 10);
  Archive(kOwn, 105, 15, 5);
  EXPECT_EQ(Look(), 5);
  catalog_ = {};
  EXPECT_EQ(Look(), 5);
  EXPECT_TRUE(HasOpenLoss(catalog_.losses, 0));
}

TEST_F(PauseCheckTest, AFastClockOfAMemberThatARecoveryHasGivenUpRaisesNoAlarm) {
  Elect(1, 1, 5);
  Elect(0, 6, 7);  // The recovery has written these entries without an election.
  Elect(90, 8, 14);
  Recover(9, 2'000'000);
  Pause(100, 10);
  Archive(kFormer, 105, 15, 5);
  EXPECT_EQ(Look(14), 0);
  consents_.clear();
  EXPECT_EQ(Look(14), 5);
}

TEST_F(PauseCheckTest, ASecondRecoveryDoesNotReportWhatTheFirstHasGivenUp) {
  Elect(1, 1, 10);
  Elect(109, 11, 20);
  Elect(209, 21, 30);
  Pause(100, 10);
  Archive(kFormer, 105, 15, 5);
  Recover(12, 2'000'000);
  Recover(23, 4'000'000);
  EXPECT_EQ(Look(), 0);
  consents_.erase(consents_.begin());
  EXPECT_EQ(Look(), 5);
}

TEST_F(PauseCheckTest, ALaterReadDecidesAboutAFormerMembersFileWhateverItsClockSays) {
  for (const int second : {105, 140}) {
    for (const uint64_t confirmed_index : {14, 15}) {
      record_ = {};
      catalog_ = {.histories = {{}}};
      Pause(100, 10);
      Archive(kFormer, second, 15, 5);
      EXPECT_EQ(Look(confirmed_index), confirmed_index < 15 ? 5 : 0);
    }
  }
}

}  // namespace
}  // namespace keel::server
