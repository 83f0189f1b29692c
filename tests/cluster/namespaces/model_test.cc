// Applies random commands to two replicas and a naive model. One replica is on disk, applies commands singly, restarts,
// and installs its own snapshots. The other applies batches. Each compacts at its own pace.

#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/random.h"
#include "storage/state/namespace_errors.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/namespaces/replica.h"
#include "tests/support/seed.h"

namespace keel::server {
namespace {

using storage::IntervalOf;
using storage::Revision;

struct ModelPair {
  std::string value;
  int64_t lease = 0;
};
using ModelKeys = std::map<std::string, ModelPair>;

constexpr const char* kModelPrefixes[] = {"a/", "b/", "c/"};

std::string EndOfModelPrefix(const std::string& prefix) { return prefix.substr(0, 1) + "0"; }

// Keeps a copy of all keys for every revision, and recomputes usage for every query.
class NamespaceModel {
 public:
  struct Count {
    int64_t bytes = 0;
    int64_t keys = 0;
  };
  struct Change {
    int64_t revision;
    std::string key;
    bool is_delete;
  };

  static Count CountIn(const ModelKeys& keys, const std::string& prefix) {
    Count count;
    for (const auto& [key, pair] : keys) {
      if (!key.starts_with(prefix)) continue;
      count.bytes += static_cast<int64_t>(key.size() + pair.value.size());
      ++count.keys;
    }
    return count;
  }

  int64_t revision() const { return static_cast<int64_t>(states_.size()); }
  const ModelKeys& At(int64_t revision) const { return states_.at(static_cast<size_t>(revision - 1)); }
  const std::map<std::string, api::Namespace>& namespaces() const { return namespaces_; }
  const std::vector<Change>& changes() const { return changes_; }

  int64_t CompactRevision(const storage::KeyInterval& keys) const {
    int64_t revision = 0;
    for (const Compaction& each : compactions_) {
      if (IntervalOf(each.first, each.end).Overlaps(keys)) revision = std::max(revision, each.revision);
    }
    return revision;
  }

  // Applies `command`. Returns a substring of the expected error, or an empty string on success. `counting` lists the
  // namespaces whose usage is still being counted; their limits are not enforced yet.
  std::string Apply(const command::Command& command, const std::set<std::string>& counting) {
    ModelKeys next = states_.back();
    std::vector<Change> made;
    if (command.has_put()) Put(command.put(), &next, &made);
    if (command.has_delete_range()) Delete(command.delete_range(), &next, &made);
    if (command.has_txn()) Execute(command.txn(), &next, &made);
    if (command.has_lease_revoke()) Revoke(command.lease_revoke().id(), &next, &made);
    for (const auto& item : command.lease_expire().leases()) Revoke(item.id(), &next, &made);
    if (command.has_compaction()) Compact(command);
    if (command.has_namespace_change()) ChangeNamespace(command.namespace_change());
    for (const auto& [prefix, limits] : namespaces_) {
      if (counting.contains(prefix)) continue;
      const Count before = CountIn(states_.back(), prefix);
      const Count after = CountIn(next, prefix);
      if (limits.max_bytes() > 0 && after.bytes > std::max(before.bytes, limits.max_bytes())) {
        return Refusal(prefix, limits.max_bytes(), "bytes", after.bytes);
      }
      if (limits.max_keys() > 0 && after.keys > std::max(before.keys, limits.max_keys())) {
        return Refusal(prefix, limits.max_keys(), "keys", after.keys);
      }
    }
    if (!made.empty()) states_.push_back(std::move(next));
    changes_.insert(changes_.end(), made.begin(), made.end());
    return "";
  }

 private:
  struct Compaction {
    std::string first;
    std::string end;
    int64_t revision;
  };

  static std::string Refusal(const std::string& prefix, int64_t limit, const char* unit, int64_t use) {
    return absl::StrCat("\"", prefix, "\" would exceed its limit of ", limit, " ", unit, " by ", use - limit, ";");
  }

  void Put(const etcdserverpb::PutRequest& put, ModelKeys* keys, std::vector<Change>* made) const {
    ModelPair& pair = (*keys)[put.key()];
    pair = {put.ignore_value() ? pair.value : put.value(), put.lease()};
    made->push_back({revision() + 1, put.key(), false});
  }
  void DeleteIf(const std::function<bool(const ModelKeys::value_type&)>& goes, ModelKeys* keys,
                std::vector<Change>* made) const {
    for (const auto& pair : *keys) {
      if (goes(pair)) made->push_back({revision() + 1, pair.first, true});
    }
    std::erase_if(*keys, goes);
  }
  void Delete(const etcdserverpb::DeleteRangeRequest& range, ModelKeys* keys, std::vector<Change>* made) const {
    DeleteIf([&](const auto& pair) { return IntervalOf(range.key(), range.range_end()).Contains(pair.first); }, keys,
             made);
  }
  void Revoke(int64_t lease, ModelKeys* keys, std::vector<Change>* made) const {
    DeleteIf([lease](const auto& pair) { return pair.second.lease == lease; }, keys, made);
  }
  void Execute(const etcdserverpb::TxnRequest& txn, ModelKeys* keys, std::vector<Change>* made) const {
    for (const etcdserverpb::RequestOp& op : txn.compare().empty() ? txn.success() : txn.failure()) {
      if (op.has_request_put()) Put(op.request_put(), keys, made);
      if (op.has_request_delete_range()) Delete(op.request_delete_range(), keys, made);
      if (op.has_request_txn()) Execute(op.request_txn(), keys, made);
    }
  }

  void Compact(const command::Command& command) {
    std::string first(1, '\0');
    for (const auto& [prefix, limits] : namespaces_) {
      if (!command.internal() || limits.history_seconds() == 0) continue;
      compactions_.push_back({first, prefix, command.compaction().revision()});
      first = EndOfModelPrefix(prefix);
    }
    compactions_.push_back({first, std::string(1, '\0'), command.compaction().revision()});
  }

  void ChangeNamespace(const command::NamespaceChange& change) {
    if (change.has_set()) namespaces_[change.set().prefix()].MergeFrom(change.set());
    if (change.has_remove()) namespaces_.erase(change.remove());
    for (const auto& [prefix, limits] : namespaces_) {
      if (!change.has_compaction() || limits.history_seconds() != change.compaction().history_seconds()) continue;
      compactions_.push_back({prefix, EndOfModelPrefix(prefix), change.compaction().revision()});
    }
  }

  std::vector<ModelKeys> states_{1};
  std::vector<Change> changes_;
  std::map<std::string, api::Namespace> namespaces_;
  std::vector<Compaction> compactions_;
};

class NamespaceModelTest : public ::testing::Test {
 protected:
  int64_t Below(int64_t bound) { return static_cast<int64_t>(random_.Below(static_cast<uint64_t>(bound))); }
  std::string AnyKey() { return absl::StrCat(std::string(1, "abcd"[Below(4)]), Below(8) == 0 ? "" : "/", Below(7)); }
  int64_t RecentRevision() { return std::max<int64_t>(model_.revision() - Below(60), 1); }

  void FillPut(etcdserverpb::PutRequest* put) {
    put->set_key(AnyKey());
    // The sizes lie around the points where a value's encoded length takes another byte.
    const int64_t size = Below(50) == 0 ? 16380 + Below(8) : Below(4) == 0 ? 124 + Below(8) : Below(20);
    put->set_value(std::string(static_cast<size_t>(size), static_cast<char>('a' + Below(26))));
    if (lease_ != 0 && Below(4) == 0) put->set_lease(lease_);
  }
  void FillDelete(etcdserverpb::DeleteRangeRequest* range) {
    range->set_key(AnyKey());
    if (Below(3) == 0) range->set_range_end(range->key().substr(0, 2) + static_cast<char>('0' + Below(8)));
    if (Below(25) == 0) range->set_range_end(Below(2) == 0 ? AnyKey() : std::string(1, '\0'));
  }
  void FillTxn(etcdserverpb::TxnRequest* txn, int depth) {
    if (Below(4) == 0) {  // This adds a compare that is never true.
      txn->add_compare()->set_key("none");
      txn->mutable_compare(0)->set_result(etcdserverpb::Compare::NOT_EQUAL);
    }
    for (auto* branch : {txn->mutable_success(), txn->mutable_failure()}) {
      for (int64_t n = Below(5); n > 0; --n) {
        const int64_t kind = Below(10);
        if (kind < 6) FillPut(branch->Add()->mutable_request_put());
        if (kind >= 6 && kind < 9) FillDelete(branch->Add()->mutable_request_delete_range());
        if (kind == 9 && depth < 2) FillTxn(branch->Add()->mutable_request_txn(), depth + 1);
      }
    }
  }
  void FillLeaseCommand(command::Command* command) {
    if (lease_ == 0) {
      lease_ = granted_at_ = static_cast<int64_t>(single_.store().applied().index) + 1;
      command->mutable_lease_grant()->set_id(lease_);
      command->mutable_lease_grant()->set_ttl(60);
    } else if (Below(2) == 0) {
      command->mutable_lease_revoke()->set_id(std::exchange(lease_, 0));
    } else {
      command->mutable_lease_expire()->set_term(1);
      command::LeaseExpire::Item* const item = command->mutable_lease_expire()->add_leases();
      item->set_id(std::exchange(lease_, 0));
      item->set_grant_index(static_cast<uint64_t>(granted_at_));
    }
  }
  void FillNamespaceChange(command::NamespaceChange* change) {
    const std::string prefix = kModelPrefixes[Below(3)];
    change->set_count_keys(static_cast<uint32_t>(1 + Below(3)));
    const int64_t kind = Below(20);
    if (kind < 1) {
      change->set_remove(prefix);
    } else if (kind < 10) {
      change->set_count(prefix);
    } else if (kind < 15) {
      change->mutable_compaction()->set_history_seconds(1 + Below(2));
      change->mutable_compaction()->set_revision(RecentRevision());
    } else {
      change->mutable_set()->set_prefix(prefix);
      if (Below(2) == 0) change->mutable_set()->set_max_bytes(Below(2) * (100 + Below(400)));
      if (Below(2) == 0) change->mutable_set()->set_max_keys(Below(8));
      if (Below(2) == 0) change->mutable_set()->set_history_seconds(Below(3));
    }
  }

  command::Command AnyCommand() {
    command::Command command;
    const int64_t kind = Below(100);
    if (kind < 40) {
      FillPut(command.mutable_put());
      if (Below(10) == 0 && model_.At(model_.revision()).contains(command.put().key())) {
        command.mutable_put()->clear_value();
        command.mutable_put()->set_ignore_value(true);
      }
    } else if (kind < 48) {
      FillDelete(command.mutable_delete_range());
    } else if (kind < 72) {
      FillTxn(command.mutable_txn(), 0);
    } else if (kind < 76) {
      FillLeaseCommand(&command);
    } else if (kind < 79) {
      command.set_internal(Below(5) != 0);
      command.mutable_compaction()->set_revision(RecentRevision());
    } else {
      FillNamespaceChange(command.mutable_namespace_change());
    }
    return command;
  }

  void Step() {
    const command::Command command = AnyCommand();
    SCOPED_TRACE(command.ShortDebugString().substr(0, 2000));
    std::set<std::string> counting;
    for (const char* prefix : kModelPrefixes) {
      if (single_.store().UseOf(prefix).value_or(storage::NamespaceUse()).is_counting()) counting.insert(prefix);
    }
    const std::string refusal = model_.Apply(command, counting);
    const ApplyResult result = single_.Apply({&command, 1})[0];
    ASSERT_EQ(storage::IsOverLimit(result.status), !refusal.empty()) << result.status << " / " << refusal;
    ASSERT_NE(result.status.message().find(refusal), std::string::npos) << result.status << " / " << refusal;
    ASSERT_EQ(result.revision, model_.revision()) << result.status;
    refusals_ += refusal.empty() ? 0 : 1;
    waiting_.push_back(command);
    expected_.push_back(result.status);
    for (const auto& [prefix, limits] : model_.namespaces()) {
      if (single_.store().UseOf(prefix).value_or(storage::NamespaceUse()).is_counting()) continue;
      const NamespaceModel::Count count = NamespaceModel::CountIn(model_.At(model_.revision()), prefix);
      ASSERT_EQ(single_.Use(prefix), absl::StrCat(count.bytes, "/", count.keys)) << prefix;
    }
  }

  void CatchUpAndCompare() {
    const std::vector<ApplyResult> results = grouped_.Apply(waiting_);
    for (size_t i = 0; i < results.size(); ++i) ASSERT_EQ(results[i].status, expected_[i]);
    waiting_.clear();
    expected_.clear();
    ASSERT_EQ(grouped_.store().hash_samples().back(), single_.store().hash_samples().back());
    const auto one = single_.store().HashKv(Revision(0));
    const auto other = grouped_.store().HashKv(Revision(0));
    ASSERT_TRUE(one.ok() && other.ok());
    ASSERT_EQ(one->hash, other->hash);
    ASSERT_EQ(one->compact_revision, other->compact_revision);
  }

  struct Read {
    etcdserverpb::RangeRequest request;
    std::string answer;
  };
  Read AnyRead() {
    Read read;
    read.request.set_key(AnyKey());
    if (Below(2) == 0) read.request.set_range_end(read.request.key() + "z");
    if (Below(3) == 0) read.request.set_range_end(std::max(read.request.key() + "z", AnyKey()));
    read.request.set_revision(RecentRevision());
    const storage::KeyInterval keys = IntervalOf(read.request.key(), read.request.range_end());
    for (const auto& [key, pair] : model_.At(read.request.revision())) {
      if (keys.Contains(key)) absl::StrAppend(&read.answer, key, "=", pair.value, " ");
    }
    if (read.request.revision() < model_.CompactRevision(keys)) {
      read.answer = errors::kCompacted.text;
    }
    return read;
  }
  static void ExpectRead(const storage::ReadView& view, const Read& read) {
    etcdserverpb::RangeResponse response;
    std::string answer(view.Range(read.request, &response).message());
    for (const auto& kv : response.kvs()) absl::StrAppend(&answer, kv.key(), "=", kv.value(), " ");
    ASSERT_EQ(answer, read.answer) << read.request.ShortDebugString();
  }

  // Expects that each key's history has every change from the key's compact revision on. Of the older changes, only the
  // last may remain.
  void ExpectExactHistory(Replica* replica) {
    replica->CompactPhysically();
    const Revision first = std::max(replica->store().compact_revision(), Revision(1));
    const auto history = replica->store().History(first, Revision(model_.revision()), SIZE_MAX);
    ASSERT_TRUE(history.ok()) << history.status();
    std::set<std::pair<int64_t, std::string>> stored;
    for (const storage::RevisionEventsPtr& revision : *history) {
      for (const storage::Event& event : revision->events) stored.emplace(revision->revision.value(), event.key);
    }
    std::map<std::string, int64_t> last_below;  // Each key's last change below its compact revision.
    std::set<std::pair<int64_t, std::string>> may_stay;
    for (const NamespaceModel::Change& change : model_.changes()) {
      if (change.revision < model_.CompactRevision(IntervalOf(change.key, {}))) {
        last_below[change.key] = change.is_delete ? 0 : change.revision;
      } else {
        ASSERT_TRUE(stored.contains({change.revision, change.key})) << change.revision << " " << change.key;
        may_stay.emplace(change.revision, change.key);
      }
    }
    for (const auto& [key, revision] : last_below) may_stay.emplace(revision, key);
    for (const auto& change : stored) ASSERT_TRUE(may_stay.contains(change)) << change.first << " " << change.second;
  }

  // Installs the replica's own snapshot and expects `in_use_bytes` to stay the same. The store has to recount the bytes
  // by a scan, because a snapshot has no index file.
  void ReplaceBySnapshot(int round) {
    const int64_t in_use = single_.store().sizes().in_use_bytes;
    const std::string snapshot = absl::StrCat(dir_.path(), "/snapshot-", round);
    ASSERT_TRUE(single_.store().Checkpoint(snapshot).ok());
    ASSERT_TRUE(single_.store().Install(snapshot).ok());
    ASSERT_EQ(single_.store().sizes().in_use_bytes, in_use);
  }

  const uint64_t seed_ = TestSeed();
  Random random_{seed_};
  TempDir dir_;
  NamespaceModel model_;
  Replica single_{{.dir = dir_.path() + "/state",
                   .value_cache_bytes = 16u << 10,
                   .index_checkpoint_changes = 40,
                   .sweep_bytes = 1000}};
  Replica grouped_;
  // The commands that `grouped_` has yet to apply, and the answers that `single_` gave to them.
  std::vector<command::Command> waiting_;
  std::vector<absl::Status> expected_;
  int64_t lease_ = 0;  // The only existing lease.
  int64_t granted_at_ = 0;
  int refusals_ = 0;
};

TEST_F(NamespaceModelTest, UseLimitsAndHistoryFollowTheModelAcrossRestartsAndSnapshots) {
  SCOPED_TRACE(absl::StrCat("KEEL_SEED=", seed_));
  for (int round = 0; round < 24; ++round) {
    for (int part = 0; part < 10; ++part) {
      // A view must keep giving the same answers after later compactions.
      const storage::ReadView old_view = single_.store().View();
      const std::vector<Read> old_reads = {AnyRead(), AnyRead(), AnyRead()};
      for (int64_t n = 1 + Below(20); n > 0; --n) ASSERT_NO_FATAL_FAILURE(Step());
      for (int64_t n = Below(3); n > 0; --n) ASSERT_TRUE(single_.store().CompactStep(1 + Below(40)).ok());
      ASSERT_TRUE(single_.store().CheckpointIndexStep().ok());
      for (int64_t n = Below(4); n > 0; --n) ASSERT_TRUE(grouped_.store().CompactStep(1 + Below(10)).ok());
      ASSERT_NO_FATAL_FAILURE(CatchUpAndCompare());
      for (const Read& read : old_reads) ASSERT_NO_FATAL_FAILURE(ExpectRead(old_view, read));
      for (Replica* replica : {&single_, &grouped_, &single_, &grouped_}) {
        ASSERT_NO_FATAL_FAILURE(ExpectRead(replica->store().View(), AnyRead()));
      }
    }
    if (Below(2) == 0) ExpectExactHistory(Below(2) == 0 ? &single_ : &grouped_);
    if (round % 3 == 1) single_.Restart();
    if (round % 4 == 2) ReplaceBySnapshot(round);
    ASSERT_FALSE(HasFatalFailure()) << "round " << round;
  }
  EXPECT_GT(refusals_, 0);
}

}  // namespace
}  // namespace keel::server
