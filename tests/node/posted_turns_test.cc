#include "raft/posted_turns.h"

#include <gtest/gtest.h>

#include "tests/node/manual_event_loop.h"

namespace keel::raft {
namespace {

class PostedTurnsTest : public testing::Test {
 protected:
  ManualEventLoop loop_;
  std::vector<ProducerThread> taken_;
  std::shared_ptr<PostedTurns> turns_ =
      std::make_shared<PostedTurns>([this](ProducerThread producer) { taken_.push_back(producer); });
};

TEST_F(PostedTurnsTest, OneTurnServesAllRequestsBeforeIt) {
  for (size_t pass = 0; pass < 3; ++pass) {
    turns_->Request(&loop_, ProducerThread::kMustNotWait);
    turns_->Request(&loop_, ProducerThread::kMayWait);
    EXPECT_EQ(taken_.size(), pass);
    loop_.RunPosted();
    EXPECT_EQ(taken_, std::vector(pass + 1, ProducerThread::kMayWait));
  }
}

TEST_F(PostedTurnsTest, ALoopOfClientsNeitherReliesOnTheLoopOfPeersNorWaitsForADisk) {
  ManualEventLoop peers;
  turns_->Request(&peers, ProducerThread::kMayWait);
  turns_->Request(&loop_, ProducerThread::kMustNotWait);
  loop_.RunPosted();
  EXPECT_EQ(taken_, std::vector{ProducerThread::kMustNotWait});
}

TEST_F(PostedTurnsTest, LoopsWhoseRequestsAlternateTakeOneTurnEach) {
  ManualEventLoop other;
  for (int request = 0; request < 3; ++request) {
    turns_->Request(&loop_, ProducerThread::kMayWait);
    turns_->Request(&other, ProducerThread::kMayWait);
  }
  EXPECT_EQ(loop_.RunPosted(), 1u);
  EXPECT_EQ(other.RunPosted(), 1u);
  EXPECT_EQ(taken_, std::vector(2, ProducerThread::kMayWait));
}

TEST_F(PostedTurnsTest, ALoopMayOutliveTheNode) {
  turns_->Request(&loop_, ProducerThread::kMayWait);
  turns_->Close();
  turns_.reset();
  EXPECT_EQ(loop_.RunPosted(), 1u);
  EXPECT_TRUE(taken_.empty());
}

}  // namespace
}  // namespace keel::raft
