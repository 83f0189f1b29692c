#pragma once

// A node and a lease keeper that remember what they were told, and addresses to listen at.

#include <stdlib.h>

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/check.h"
#include "base/url.h"
#include "raft/node.h"
#include "server/store/lease/lease_keeper.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/server/member/free_port.h"
#include "tests/unit/server/member/null_lease_keeper.h"

namespace keel::server {
// Other folders of the same test program have classes with these names.
inline namespace peer_tests {

inline constexpr absl::Duration kGenerous = absl::Seconds(20);

// Thread-safe.
class FakeNode final : public raft::Node {
 public:
  struct SnapshotSent {
    raft::MemberId follower;
    absl::Status status;
    raft::EntryId last;
  };
  struct SnapshotOffer {
    raft::MemberId from;
    raft::Term term;
    raft::SnapshotMeta meta;
    std::function<void(bool)> decided;
  };

  absl::Status Propose(raft::Payload, absl::Time) override { return absl::OkStatus(); }
  void ReadIndex(absl::Time, raft::ReadDone) override {}
  void WaitApplied(raft::Index, absl::Time, raft::ReadDone) override {}

  void Deliver(std::vector<raft::Message> messages) override {
    std::function<void()> then;
    {
      absl::MutexLock lock(&mu_);
      for (raft::Message& message : messages) received_.push_back(std::move(message));
      then = std::exchange(when_delivered_, nullptr);
    }
    if (then) then();
  }
  // Runs `then` once, on the thread that delivers the next messages.
  void WhenDelivered(std::function<void()> then) {
    absl::MutexLock lock(&mu_);
    when_delivered_ = std::move(then);
  }
  void ReportUnreachable(raft::MemberId peer) override {
    absl::MutexLock lock(&mu_);
    unreachable_.push_back(peer);
  }
  void ReportReachable(raft::MemberId peer) override {
    absl::MutexLock lock(&mu_);
    reachable_.push_back(peer);
  }
  void ReportPeerDied(raft::MemberId peer) override {
    absl::MutexLock lock(&mu_);
    died_.push_back(peer);
  }
  void ReportRoom(raft::Room) override {}
  void ProposeMembership(raft::MembershipChange, raft::Payload, absl::Time, raft::ChangeDone done) override {
    done(absl::FailedPreconditionError(raft::kNotLeader));
  }
  void TransferLeadership(raft::MemberId, absl::Time, raft::ChangeDone done) override {
    done(absl::FailedPreconditionError(raft::kNotLeader));
  }
  void ReportSnapshotSent(raft::MemberId follower, const absl::Status& status, raft::EntryId last) override {
    std::function<void()> then;
    {
      absl::MutexLock lock(&mu_);
      sent_.push_back({follower, status, last});
      then = std::exchange(when_sent_, nullptr);
    }
    if (then) then();
  }
  // Once, on the thread that reports it, as a node that does its work there.
  void WhenSnapshotSent(std::function<void()> then) {
    absl::MutexLock lock(&mu_);
    when_sent_ = std::move(then);
  }
  void OfferSnapshot(raft::MemberId from, raft::Term term, const raft::SnapshotMeta& meta,
                     std::function<void(bool)> decided) override {
    absl::MutexLock lock(&mu_);
    offers_.push_back({from, term, meta, std::move(decided)});
  }

  raft::NodeStatus status() const override { return {}; }
  raft::Term term() const override { return raft::Term(1); }
  raft::MemberId leader() const override { return raft::kNobody; }
  raft::Index applied() const override { return raft::Index(0); }
  raft::Index commit() const override { return raft::Index(0); }
  absl::Duration raft_time() const override { return absl::ZeroDuration(); }
  void Stop() override {}

  // Each waits until `count` have come, and gives them all; what is there when the time is up, otherwise.
  std::vector<raft::Message> AwaitMessages(size_t count) { return Await(count, &FakeNode::received_); }
  std::vector<raft::MemberId> AwaitUnreachable(size_t count) { return Await(count, &FakeNode::unreachable_); }
  std::vector<raft::MemberId> AwaitReachable(size_t count) { return Await(count, &FakeNode::reachable_); }
  std::vector<raft::MemberId> AwaitDied(size_t count) { return Await(count, &FakeNode::died_); }
  std::vector<SnapshotSent> AwaitSnapshotSent(size_t count) { return Await(count, &FakeNode::sent_); }
  std::vector<SnapshotOffer> AwaitOffers(size_t count) { return Await(count, &FakeNode::offers_); }
  void DropOffers() {
    std::vector<SnapshotOffer> dropped;
    absl::MutexLock lock(&mu_);
    dropped.swap(offers_);
  }

 private:
  template <typename T>
  std::vector<T> Await(size_t count, std::vector<T> FakeNode::*list) {
    absl::MutexLock lock(&mu_);
    auto enough = [this, count, list] { return (this->*list).size() >= count; };
    mu_.AwaitWithTimeout(absl::Condition(&enough), kGenerous);
    return this->*list;
  }

  absl::Mutex mu_;
  std::vector<raft::Message> received_ ABSL_GUARDED_BY(mu_);
  std::vector<raft::MemberId> unreachable_ ABSL_GUARDED_BY(mu_);
  std::vector<raft::MemberId> reachable_ ABSL_GUARDED_BY(mu_);
  std::vector<raft::MemberId> died_ ABSL_GUARDED_BY(mu_);
  std::vector<SnapshotSent> sent_ ABSL_GUARDED_BY(mu_);
  std::function<void()> when_delivered_ ABSL_GUARDED_BY(mu_);
  std::function<void()> when_sent_ ABSL_GUARDED_BY(mu_);
  std::vector<SnapshotOffer> offers_ ABSL_GUARDED_BY(mu_);
};

// Leads, and knows the leases 1..9: TTL = 10 * id. Lease 99 is never answered.
class FakeLeaseKeeper final : public NullLeaseKeeper {
 public:
  void RenewAsLeader(std::vector<storage::LeaseId> ids, absl::Time deadline,
                     absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) override {
    last_deadline = deadline;
    if (!ids.empty() && ids[0].value() == 99) {
      never_answered = std::move(done);
      return;
    }
    if (!leads) return done(absl::UnavailableError("etcdserver: not leader"));
    std::vector<int64_t> ttls;
    for (storage::LeaseId id : ids) ttls.push_back(id.value() > 9 ? 0 : 10 * id.value());
    done(ttls);
  }
  void TimeToLiveAsLeader(storage::LeaseId id, absl::Time,
                          absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) override {
    if (id.value() > 9) return done(LeaseTimeToLive{});
    done(LeaseTimeToLive{.ttl = 10 * id.value() - 1, .granted_ttl = 10 * id.value()});
  }

  bool leads = true;
  absl::Time last_deadline;
  absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> never_answered;
};

inline Url FreeUrl() { return {.scheme = Url::Scheme::kHttp, .host = "127.0.0.1", .port = FreePort(), .path = ""}; }

}  // namespace peer_tests
}  // namespace keel::server
