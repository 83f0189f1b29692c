#include "server/store/space_alarm.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/errors.h"
#include "storage/state/apply_batch.h"
#include "tests/unit/server/store/fake_clock.h"
#include "tests/unit/server/store/one_member.h"
#include "tests/unit/server/store/recording_proposer.h"

namespace keel::server {
namespace {

using etcdserverpb::AlarmRequest;

// A member whose log the test writes.
class SpaceAlarmTest : public testing::Test {
 protected:
  SpaceAlarmTest() {
    auto opened = storage::StateStore::Open({.dir = dir_.path() + "/state"});
    KEEL_CHECK_OK(opened);
    store_ = std::move(*opened);
    KEEL_CHECK_OK(store_->Bootstrap({.cluster_id = 7, .members = {{.id = 1, .name = "m1"}}}));
    room_ = store_->sizes().in_use_bytes;
  }
  ~SpaceAlarmTest() override { KEEL_CHECK_OK(store_->Close()); }

  // Full at ten thousand bytes beyond what an empty store has in use.
  std::unique_ptr<SpaceAlarm> Start() {
    return std::make_unique<SpaceAlarm>(SpaceAlarm::Options{.member_id = 1,
                                                            .quota_bytes = 10 * (room_ + 1000),
                                                            .disk = [this] { return disk_; },
                                                            .spared = [this] { return spared_; },
                                                            .has_caught_up = [this] { return has_caught_up_; }},
                                        &clock_, store_.get(), &proposer_);
  }
  void Apply(const std::function<void(storage::ApplyBatch*)>& change) {
    storage::ApplyBatch batch = store_->BeginBatch();
    const storage::AppliedPosition last = store_->applied();
    batch.BeginEntry({.index = last.index + 1, .term = 1});
    change(&batch);
    batch.EndEntry();
    KEEL_CHECK_OK(batch.Commit());
  }
  void Fill() {
    Apply([&](storage::ApplyBatch* batch) {
      etcdserverpb::PutRequest put;
      put.set_key("big");
      put.set_value(std::string(10 * (room_ + 1000), 'x'));
      KEEL_CHECK_OK(batch->Put(put, nullptr));
    });
  }
  void Empty() {
    Apply([](storage::ApplyBatch* batch) {
      etcdserverpb::DeleteRangeRequest request;
      request.set_key("big");
      KEEL_CHECK_OK(batch->DeleteRange(request, nullptr));
    });
    Apply([&](storage::ApplyBatch* batch) { KEEL_CHECK_OK(batch->Compact(batch->revision())); });
    while (*store_->CompactStep(1000)) {
    }
  }
  void RaiseByHand() {
    Apply([](storage::ApplyBatch* batch) { batch->RaiseAlarm(1, etcdserverpb::NOSPACE, storage::RaisedBy::kHand); });
  }
  // By an entry that was proposed before this process was there.
  void RaiseLate() {
    Apply([](storage::ApplyBatch* batch) { batch->RaiseAlarm(1, etcdserverpb::NOSPACE); });
  }
  // What was proposed last comes to pass.
  void Happen() {
    const AlarmRequest& alarm = proposer_.submitted.back().alarm();
    Apply([&](storage::ApplyBatch* batch) {
      if (alarm.action() == AlarmRequest::ACTIVATE) {
        batch->RaiseAlarm(alarm.memberid(), alarm.alarm());
      } else {
        batch->DisarmAlarm(alarm.memberid(), alarm.alarm());
      }
    });
    proposer_.pending.back()(ApplyResult());
  }
  // Proposals so far, of which `action` must be the last.
  size_t Proposed(AlarmRequest::AlarmAction action) {
    if (proposer_.submitted.empty()) return 0;
    const AlarmRequest& alarm = proposer_.submitted.back().alarm();
    EXPECT_EQ(alarm.memberid(), 1u);
    EXPECT_EQ(alarm.alarm(), etcdserverpb::NOSPACE);
    EXPECT_EQ(alarm.action(), action);
    return proposer_.submitted.size();
  }

  TempDir dir_;
  FakeClock clock_;
  std::unique_ptr<storage::StateStore> store_;
  RecordingProposer proposer_;
  int64_t room_ = 0;
  bool has_caught_up_ = true;
  SpaceAlarm::DiskState disk_ = SpaceAlarm::DiskState::kHasRoom;
  std::optional<std::vector<uint64_t>> spared_;
};

TEST_F(SpaceAlarmTest, IsRaisedOnceAndGoesOnceThereIsRoomAgain) {
  const auto alarm = Start();
  Fill();
  alarm->Raise(nullptr);
  alarm->Raise(nullptr);
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 1u) << "the first is on its way";
  Happen();
  alarm->Raise(nullptr);
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 1u) << "it stands, and there is no room";
  Empty();
  alarm->Poll();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 2u);
  Happen();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 2u) << "gone";
  RaiseByHand();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 2u) << "this one is somebody else's";
}

TEST_F(SpaceAlarmTest, GoesWhenTheRoomCameBetweenTwoPolls) {
  const auto alarm = Start();
  alarm->Poll();
  Fill();
  alarm->Raise(nullptr);
  Happen();
  Empty();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 2u);
}

TEST_F(SpaceAlarmTest, ALostProposalIsRepeated) {
  const auto alarm = Start();
  Fill();
  alarm->Raise(nullptr);
  proposer_.pending.back()(errors::kTimedOut());
  alarm->Raise(nullptr);
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 2u);
  Happen();
  Empty();
  alarm->Poll();
  proposer_.pending.back()(errors::kTimedOut());
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 4u);
}

TEST_F(SpaceAlarmTest, OneThatTimedOutAndComesAllTheSameGoes) {
  const auto alarm = Start();
  Fill();
  alarm->Raise(nullptr);
  proposer_.pending.back()(errors::kTimedOut());
  Empty();
  alarm->Poll();
  RaiseLate();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 2u);
}

TEST_F(SpaceAlarmTest, OneRaisedByHandStaysWhateverTheRoom) {
  auto alarm = Start();
  RaiseByHand();
  alarm->Poll();
  Fill();
  alarm->Raise(nullptr);
  alarm->Poll();
  Empty();
  alarm->Poll();
  alarm = Start();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 0u);
}

TEST_F(SpaceAlarmTest, OneOfItsOwnIsAHandsOnceAHandRaisesIt) {
  const auto alarm = Start();
  RaiseLate();
  RaiseByHand();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 0u);
}

TEST_F(SpaceAlarmTest, OneFromBeforeTheStartGoes) {
  RaiseLate();
  const auto alarm = Start();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 1u);
}

TEST_F(SpaceAlarmTest, OneThatTheLogBringsAfterTheStartGoes) {
  const auto alarm = Start();
  alarm->Poll();
  RaiseLate();
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 1u);
}

TEST_F(SpaceAlarmTest, NothingFollowsFromThePast) {
  has_caught_up_ = false;
  RaiseLate();
  const auto alarm = Start();
  alarm->Poll();
  Apply([](storage::ApplyBatch* batch) { batch->DisarmAlarm(1, etcdserverpb::NOSPACE); });
  Fill();
  alarm->Raise(nullptr);
  Empty();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 0u) << "only the log was replayed";
  RaiseByHand();
  has_caught_up_ = true;
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 0u);
}

TEST_F(SpaceAlarmTest, WhoIsRefusedIsToldOnceTheAlarmStands) {
  const auto alarm = Start();
  Fill();
  int told = 0;
  const auto tell = [&] { ++told; };
  alarm->Raise(tell);
  alarm->Raise(tell);
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 1u);
  EXPECT_EQ(told, 0);
  Happen();
  EXPECT_EQ(told, 2);
  alarm->Raise(tell);
  EXPECT_EQ(told, 3) << "it stands already";
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 1u);
}

TEST_F(SpaceAlarmTest, WhoIsRefusedIsToldAlsoWhenTheAlarmCannotBeRaised) {
  const auto alarm = Start();
  Fill();
  int told = 0;
  alarm->Raise([&] { ++told; });
  proposer_.pending.back()(errors::kTimedOut());
  EXPECT_EQ(told, 1);
}

TEST_F(SpaceAlarmTest, AFullDiskCountsOnceThereIsAState) {
  TempDir dir;
  const auto joining = storage::StateStore::Open({.dir = dir.path() + "/state"});
  ASSERT_TRUE(joining.ok()) << joining.status();
  disk_ = SpaceAlarm::DiskState::kLowAndNeeded;
  for (storage::StateStore* store : {joining->get(), store_.get()}) {
    SpaceAlarm alarm({.member_id = 1, .disk = [this] { return disk_; }}, &clock_, store, &proposer_);
    alarm.Poll();
    EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), store->bootstrapped() ? 1u : 0u);
  }
  EXPECT_TRUE((*joining)->Close().ok());
}

TEST_F(SpaceAlarmTest, AFullDiskIsNoAlarmWhileTheOthersGoOnWithoutThisMember) {
  const auto alarm = Start();
  disk_ = SpaceAlarm::DiskState::kLow;
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 0u);
  disk_ = SpaceAlarm::DiskState::kLowAndNeeded;
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 1u);
  Happen();
  disk_ = SpaceAlarm::DiskState::kLow;
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::ACTIVATE), 1u) << "to take it back is the leader's business";
  disk_ = SpaceAlarm::DiskState::kHasRoom;
  alarm->Poll();
  EXPECT_EQ(Proposed(AlarmRequest::DEACTIVATE), 2u);
}

// Who else could: the one is gone for good, the other is away or gets no entries.
TEST_F(SpaceAlarmTest, TheLeaderTakesBackThoseOfRemovedAndSparedMembers) {
  Apply([](storage::ApplyBatch* batch) {
    batch->SetMembership({.voters = {1, 2, 4, 5}}, {{.id = 2}, {.id = 4}, {.id = 5}});
  });
  Apply([](storage::ApplyBatch* batch) { batch->SetMembership({.voters = {1, 4, 5}}, {}); });
  Apply([](storage::ApplyBatch* batch) {
    for (const uint64_t member : {2, 3, 4}) batch->RaiseAlarm(member, etcdserverpb::NOSPACE);  // 3 never was a member.
    batch->RaiseAlarm(5, etcdserverpb::NOSPACE, storage::RaisedBy::kHand);
    batch->RaiseAlarm(4, etcdserverpb::CORRUPT);
  });
  const auto alarm = Start();
  const auto disarmed = [&] {
    std::vector<uint64_t> members;
    for (const command::Command& command : proposer_.submitted) {
      EXPECT_EQ(command.alarm().action(), AlarmRequest::DEACTIVATE);
      EXPECT_EQ(command.alarm().alarm(), etcdserverpb::NOSPACE);
      members.push_back(command.alarm().memberid());
    }
    return members;
  };
  using Members = std::vector<uint64_t>;
  alarm->Poll();
  EXPECT_EQ(disarmed(), Members()) << "another leads";
  spared_.emplace();
  alarm->Poll();
  EXPECT_EQ(disarmed(), Members({2}));
  Happen();
  alarm->Poll();
  EXPECT_EQ(disarmed(), Members({2})) << "member 4 takes its own back";
  *spared_ = {4, 5};
  Fill();
  alarm->Poll();
  EXPECT_EQ(disarmed(), Members({2})) << "it may be about the quota, which is a matter of all";
  Empty();
  alarm->Poll();
  EXPECT_EQ(disarmed(), Members({2, 4}));
  Happen();
  alarm->Poll();
  EXPECT_EQ(disarmed(), Members({2, 4}));
}

TEST_F(SpaceAlarmTest, SaysWhatAnAlarmWouldRefuse) {
  const auto alarm = Start();
  command::Command put, txn, grant, remove, txn_that_removes, compact, revoke;
  put.mutable_put()->set_key("a");
  *txn.mutable_txn()->add_failure()->mutable_request_put() = put.put();
  grant.mutable_lease_grant()->set_ttl(60);
  remove.mutable_delete_range()->set_key("a");
  *txn_that_removes.mutable_txn()->add_success()->mutable_request_delete_range() = remove.delete_range();
  compact.mutable_compaction()->set_revision(1);
  revoke.mutable_lease_revoke()->set_id(1);
  const auto expect = [&](const absl::Status& refusal) {
    for (const auto* command : {&put, &txn, &grant}) {
      EXPECT_EQ(alarm->Refusal(*command), refusal) << command->ShortDebugString();
    }
    for (const auto* command : {&remove, &txn_that_removes, &compact, &revoke}) {
      EXPECT_EQ(alarm->Refusal(*command), absl::OkStatus()) << command->ShortDebugString();
    }
  };
  expect(absl::OkStatus());
  Apply([](storage::ApplyBatch* batch) { batch->RaiseAlarm(2, etcdserverpb::NOSPACE); });
  alarm->Poll();
  expect(errors::kNoSpace());
  Apply([](storage::ApplyBatch* batch) { batch->RaiseAlarm(3, etcdserverpb::CORRUPT); });
  expect(errors::kCorrupt());
  Apply([](storage::ApplyBatch* batch) {
    batch->DisarmAlarm(2, etcdserverpb::NOSPACE);
    batch->DisarmAlarm(3, etcdserverpb::CORRUPT);
  });
  expect(absl::OkStatus());
}

TEST_F(SpaceAlarmTest, WithoutAQuotaThereIsAlwaysRoomBelowIt) {
  const auto with = [&](int64_t quota) {
    return SpaceAlarm({.member_id = 1, .quota_bytes = quota}, &clock_, store_.get(), &proposer_).low_water_bytes();
  };
  EXPECT_EQ(with(1000), 900);
  EXPECT_EQ(with(0), std::numeric_limits<int64_t>::max());
  EXPECT_EQ(with(-1), std::numeric_limits<int64_t>::max());
}

}  // namespace
}  // namespace keel::server
