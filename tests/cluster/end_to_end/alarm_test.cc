// Full members and members that differ, as operators see them.

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "storage/state/apply_batch.h"
#include "storage/state/state_store.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tools/local_cluster/metric.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;

constexpr char kNoSpace[] = "etcdserver: mvcc: database space exceeded";

class AlarmTest : public ClusterTest {
 protected:
  // The value of a metric without labels; -1: not there.
  double Metric(int member, const std::string& name) {
    return tools::ReadMetric(cluster_->endpoint(member), name).value_or(-1);
  }
};

TEST_F(AlarmTest, NoSpaceStopsPutsOnlyAndGoesByItselfWhenThereIsRoom) {
  StartCluster(3, {"--quota-backend-bytes=1000000"});
  auto client = Connect();
  const std::string value(20000, 'v');
  absl::Status status;
  int written = 0;
  for (; status.ok() && written < 100; ++written) status = client->kv().Put(absl::StrCat("k", written), value).status();
  EXPECT_EQ(status.message(), kNoSpace);
  EXPECT_GT(written, 40);
  ASSERT_FALSE(client->maintenance().Alarms()->alarms.empty()) << "who is refused finds the alarm";
  // Each as soon as it has applied that.
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(Eventually([&] { return HttpGet(i, "/health").first == 503; })) << i;

  EXPECT_EQ(client->leases().Grant(absl::Seconds(60)).status().message(), kNoSpace);
  EXPECT_EQ(client->kv().Put("small", "v").status().message(), kNoSpace);
  EXPECT_THAT(Etcdctl({"lock", "l", "--", "true"}).err, HasSubstr("database space exceeded"));
  EXPECT_EQ(client->kv().Get("k1")->kvs.size(), 1u);
  EXPECT_TRUE(client->kv().Commit(Txn().Then(Get("k1"), Delete("k2"))).ok());
  const auto deleted = client->kv().Delete("k", {.prefix = true});
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  EXPECT_GT(deleted->deleted, 40);
  ASSERT_TRUE(client->kv().Compact(deleted->header.revision, {.physical = true}).ok());

  EXPECT_TRUE(Eventually([&] {
    const auto alarms = client->maintenance().Alarms();
    return alarms.ok() && alarms->alarms.empty();
  })) << "nobody disarmed the alarm";
  const auto put = client->kv().Put("again", "v");
  EXPECT_TRUE(put.ok()) << put.status();
  WaitHealthy();
}

// Three members, some of which have small disks of their own.
class SmallDisksTest : public AlarmTest {
 protected:
  void TearDown() override {
    AlarmTest::TearDown();
    for (int member : mounted_) {
      cluster_->Kill(member);
      umount2(cluster_->data_dir(member).c_str(), MNT_DETACH);
    }
  }

  void StartWithSmallDisks(const std::vector<int>& members) {
    cluster_ = std::make_unique<tools::LocalCluster>(NewCluster({.dir = dir_.path(), .members = 3}));
    for (int member : members) {
      const char* const dir = cluster_->data_dir(member).c_str();
      ASSERT_EQ(mkdir(dir, 0700), 0);
      if (mount("keel-test", dir, "tmpfs", 0, "size=400m,mode=0700") != 0) {
        GTEST_SKIP() << "mounting a small file system needs root";
      }
      mounted_.push_back(member);
    }
    ASSERT_TRUE(cluster_->StartAll().ok());
    WaitHealthy();
  }
  std::string Filler(int member) const { return cluster_->data_dir(member) + "/filler"; }
  // Somebody else takes nearly all that is free, also what the member lets go for its own use, until `metric` is 1.
  void Fill(int member, const std::string& metric) {
    const int fd = open(Filler(member).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    ASSERT_GE(fd, 0);
    const std::string bytes(1 << 16, 'x');
    EXPECT_TRUE(Eventually([&] {
      while (std::filesystem::space(cluster_->data_dir(member)).available > (16u << 20)) {
        if (write(fd, bytes.data(), bytes.size()) <= 0) break;
      }
      return Metric(member, metric) == 1;
    }));
    close(fd);
  }

  std::vector<int> mounted_;
};

TEST_F(SmallDisksTest, OneWithoutRoomStopsNobodyAndComesBackByItself) {
  StartWithSmallDisks({0});
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "before").ok());
  // The worst place for it.
  MakeLeader(*client, 0);

  int written = 0;
  const std::string value(10000, 'v');
  const auto put = [&](int n) {
    for (int i = 0; i < n; ++i) {
      const absl::Status status = client->kv().Put(absl::StrCat("k", written), value).status();
      ASSERT_TRUE(status.ok()) << "after " << written << ": " << status;
      ++written;
    }
  };
  Fill(0, "keel_disk_low");
  put(200);
  {
    // Also what is asked of it at that very moment is answered.
    std::atomic<bool> is_full = false;
    std::thread writer([&] {
      while (!is_full) put(1);
    });
    Fill(0, "keel_member_spared");
    is_full = true;
    writer.join();
  }
  put(200);
  EXPECT_NE(Leader(), 0);
  EXPECT_TRUE(client->maintenance().Alarms()->alarms.empty());

  // Nor when it is dead.
  cluster_->Kill(0);
  put(200);
  EXPECT_TRUE(client->maintenance().Alarms()->alarms.empty());

  ASSERT_EQ(unlink(Filler(0).c_str()), 0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitHealthy();
  EXPECT_TRUE(Eventually([&] { return Metric(0, "keel_disk_low") == 0; }));
  ExpectEqualHashes();
}

TEST_F(SmallDisksTest, WhenNoMajorityHasRoomOnlyWhatMakesRoomGoesOn) {
  StartWithSmallDisks({0, 1});
  auto client = Connect();
  const std::string value(10000, 'v');
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(client->kv().Put(absl::StrCat("k", i), value).ok());
  for (int member : {0, 1}) Fill(member, "keel_disk_low");
  EXPECT_TRUE(Eventually([&] { return client->kv().Put("a", "v").status().message() == kNoSpace; }));
  EXPECT_EQ(client->kv().Get("k", {.prefix = true, .count_only = true})->count, 100);
  const auto deleted = client->kv().Delete("k", {.prefix = true});
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  EXPECT_EQ(deleted->deleted, 100);
  const absl::Status compacted = client->kv().Compact(deleted->header.revision).status();
  EXPECT_TRUE(compacted.ok()) << compacted;

  ASSERT_EQ(unlink(Filler(1).c_str()), 0);
  EXPECT_TRUE(Eventually([&] { return client->kv().Put("a", "v").ok(); })) << "two of three have room again";
  EXPECT_TRUE(client->maintenance().Alarms()->alarms.empty());
  ASSERT_EQ(unlink(Filler(0).c_str()), 0);
  WaitHealthy();
  ExpectEqualHashes();
}

TEST_F(AlarmTest, AnAlarmRaisedByHandStaysUntilAHandTakesItBack) {
  StartCluster(1);
  auto client = Connect();
  ASSERT_TRUE(client->maintenance().ActivateAlarm({.member_id = 123, .type = AlarmType::kNoSpace}).ok());
  const auto self = client->maintenance().Status(cluster_->endpoint(0));
  ASSERT_TRUE(self.ok());
  ASSERT_TRUE(
      client->maintenance().ActivateAlarm({.member_id = self->header.member_id, .type = AlarmType::kNoSpace}).ok());
  // As many polls of the housekeeping as it would need.
  absl::SleepFor(absl::Seconds(1));
  EXPECT_EQ(client->maintenance().Alarms()->alarms.size(), 2u);
  EXPECT_EQ(client->kv().Put("a", "v").status().message(), kNoSpace);
  EXPECT_EQ(EtcdctlOk({"alarm", "disarm"}).find("NOSPACE") != std::string::npos, true);
  EXPECT_TRUE(client->kv().Put("a", "v").ok());
}

TEST_F(AlarmTest, TheAlarmOfAMemberGoesWithTheMember) {
  StartCluster(3);
  auto client = Connect();
  const int full = (Leader() + 1) % 3;
  const auto status = client->maintenance().Status(cluster_->endpoint(full));
  ASSERT_TRUE(status.ok()) << status.status();
  const uint64_t id = status->header.member_id;
  cluster_->Kill(full);
  ASSERT_TRUE(client->maintenance().ActivateAlarm({.member_id = id, .type = AlarmType::kNoSpace}).ok());
  EXPECT_EQ(client->kv().Put("a", "v").status().message(), kNoSpace);
  EXPECT_TRUE(Eventually([&] {
    client->cluster().Remove(id).status().IgnoreError();
    return client->kv().Put("a", "v").ok();
  })) << "nobody disarmed the alarm";
}

TEST_F(AlarmTest, AMemberThatAppliedSomethingElseIsFoundOut) {
  StartCluster(3, {"--compact-hash-check-time=200ms", "--corrupt-check-time=1s"});
  auto client = Connect();
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(client->kv().Put(absl::StrCat("k", i), "v").ok());
  // A slow disk can make another the leader.
  ASSERT_TRUE(Eventually([&] { return Metric(Leader(), "keel_state_hash_comparisons_total") >= 8; }));
  const int leader = Leader();
  EXPECT_EQ(Metric(leader, "keel_state_hash_mismatches_total"), 0);

  const int victim = (leader + 1) % 3;
  cluster_->Signal(victim, SIGTERM);
  ASSERT_TRUE(cluster_->process(victim).Wait(absl::Seconds(30)).has_value());
  {
    // Where the others are about to write "real", this one has something else.
    auto store = storage::StateStore::Open({.dir = cluster_->data_dir(victim) + "/state"});
    ASSERT_TRUE(store.ok()) << store.status();
    etcdserverpb::PutRequest put;
    put.set_key("k1");
    put.set_value("different");
    {
      storage::ApplyBatch batch = (*store)->BeginBatch();
      const storage::AppliedPosition last = (*store)->applied();
      batch.BeginEntry({.index = last.index + 1, .term = last.term});
      ASSERT_TRUE(batch.Put(put, nullptr).ok());
      batch.EndEntry();
      ASSERT_TRUE(batch.Commit().ok());
    }
    ASSERT_TRUE((*store)->Close().ok());
  }
  ASSERT_TRUE(client->kv().Put("k1", "real").ok());
  ASSERT_TRUE(cluster_->Start(victim).ok());

  ASSERT_TRUE(Eventually([&] { return Metric(victim, "keel_repair_last_timestamp_seconds") > 0; }));
  EXPECT_TRUE(absl::StrContains(LogOf(victim), "the state of this member differs from the majority's"));
  EXPECT_TRUE(absl::StrContains(cluster_->LogTails(1 << 20), "members differ in their state; raising an alarm"));
  for (const int other : {leader, (leader + 2) % 3}) EXPECT_EQ(Metric(other, "keel_repair_set_aside_bytes"), 0);
  EXPECT_GT(Metric(Leader(), "keel_state_hash_mismatches_total"), 0);
  EXPECT_TRUE(Eventually([&] { return client->kv().Put("a", "v").ok(); })) << "the repaired member ends the alarm";
  EXPECT_EQ(Connect(cluster_->endpoint(victim))->kv().Get("k1")->kvs.at(0).value, "real");
  ExpectEqualHashes();

  // An operator's alarm stops all changes too, and starts no repair.
  const uint64_t id = client->maintenance().Status(cluster_->endpoint(leader))->header.member_id;
  ASSERT_TRUE(client->maintenance().ActivateAlarm({.member_id = id, .type = AlarmType::kCorrupt}).ok());
  constexpr char kCorrupt[] = "etcdserver: corrupt cluster";
  EXPECT_EQ(client->kv().Put("a", "v").status().message(), kCorrupt);
  EXPECT_EQ(client->kv().Delete("a").status().message(), kCorrupt);
  EXPECT_EQ(client->kv().Compact(5).status().message(), kCorrupt);
  EXPECT_EQ(client->leases().Grant(absl::Seconds(60)).status().message(), kCorrupt);
  EXPECT_EQ(client->kv().Get("k2")->kvs.size(), 1u);
  const double checks = Metric(Leader(), "keel_state_hash_checks_total");
  ASSERT_TRUE(Eventually([&] { return Metric(Leader(), "keel_state_hash_checks_total") >= checks + 3; }));
  EXPECT_EQ(Metric(leader, "keel_member_damaged"), 0);
  EXPECT_EQ(Metric(leader, "keel_repair_set_aside_bytes"), 0);
}

}  // namespace
}  // namespace keel::test
