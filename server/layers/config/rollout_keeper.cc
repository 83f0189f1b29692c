#include "server/layers/config/rollout_keeper.h"

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/recipes/blocking_store.h"

namespace keel::server::configs {
namespace {

constexpr absl::Duration kRolloutTick = absl::Milliseconds(250);
constexpr absl::Duration kRolloutRest = absl::Seconds(1);
// A driver holds its configuration in memory. Beyond this many bytes, further rollouts wait for the earlier ones.
constexpr size_t kDrivenBytesMax = 128U << 20U;
constexpr size_t kBytesPerDriver = 256U << 10U;

size_t BytesHeldBy(const release::RolloutDriver& driver) {
  size_t bytes = kBytesPerDriver;
  for (const auto* pairs : {&driver.stored().released, &driver.stored().staged}) {
    for (const records::Pair& kv : *pairs) bytes += 2 * (sizeof kv + kv.key.size() + kv.value.size());
  }
  return bytes;
}

// Returns an empty text unless the key is that of a rollout's record.
std::string PrefixOfRolloutKey(const std::string& key) {
  const size_t overhead = release::RolloutKey("").size();
  if (key.size() <= overhead) return "";
  const std::string prefix =
      release::ConfigPrefix(key.substr(release::kPreviousRoot.size(), key.size() - overhead)).value_or("");
  return release::RolloutKey(prefix) == key ? prefix : "";
}

}  // namespace

RolloutKeeper::RolloutKeeper(Store* store)
    : store_(*store), watch_(store, std::string(release::kPreviousRoot)), job_("rollouts", [this] { return Step(); }) {
  job_.Start(kRolloutRest);
}

void RolloutKeeper::Stop() {
  job_.Stop();
  watch_.Close();
}

absl::Duration RolloutKeeper::Step() {
  const auto changed = watch_.Poll();
  if (!changed.has_value()) {
    rollouts_.clear();
    return kRolloutRest;
  }
  for (const std::string& key : *changed) {
    if (const std::string prefix = PrefixOfRolloutKey(key); !prefix.empty()) rollouts_[prefix];
  }
  size_t bytes = 0;
  for (auto next = rollouts_.begin(); next != rollouts_.end() && store_.IsLeader();) {
    const auto each = next++;
    Tended& tended = each->second;
    if (bytes > kDrivenBytesMax) {
      tended.driver.reset();
    } else if (store_.clock().Now() >= tended.retry_at) {
      const absl::StatusOr<bool> goes_on = Tend(each->first, &tended);
      if (!goes_on.value_or(true)) {
        rollouts_.erase(each);
        continue;
      }
      if (!goes_on.ok()) tended.retry_at = store_.clock().Now() + kRolloutRest;
      if (std::exchange(tended.failure, goes_on.status()) != goes_on.status() && !goes_on.ok())
        KEEL_LOG_WARN("a rollout cannot take its next step",
                      {{"prefix", each->first}, {"error", goes_on.status().ToString()}});
    }
    if (tended.driver.has_value()) bytes += BytesHeldBy(*tended.driver);
  }
  return kRolloutTick;
}

absl::StatusOr<bool> RolloutKeeper::Tend(const std::string& prefix, Tended* tended) {
  const std::string key = release::RolloutKey(prefix);
  KEEL_ASSIGN_OR_RETURN(const records::TxnResult read, Commit({.ops = {records::Op::Get(key)}}));
  if (read.reads[0].empty()) return false;
  const records::Pair& record = read.reads[0][0];
  release::Rollout rollout =
      release::DecodeRollout(record.value).value_or(release::Rollout{.obstacle = "it is malformed"});
  if (!rollout.obstacle.empty()) return false;
  KEEL_ASSIGN_OR_RETURN(rollout.obstacle, FindObstacle(prefix, tended));
  if (!rollout.obstacle.empty()) {
    // The mark stays when the rights are corrected, because the record may be that user's work.
    KEEL_RETURN_IF_ERROR(
        Commit({.conditions = {records::Condition::ModifiedAt(key, record.mod_revision),
                               records::Condition::NonePutAfter(records::StagedKey(prefix), record.mod_revision)},
                .ops = {records::Op::Put(key, release::EncodeRollout(rollout))}})
            .status());
    return false;
  }
  release::RolloutDriver& driver = tended->driver.has_value()
                                       ? *tended->driver
                                       : tended->driver.emplace(std::bind_front(&RolloutKeeper::Commit, this), prefix);
  KEEL_RETURN_IF_ERROR(driver.Look(store_.clock().Now()));
  if (driver.stored().rollout_revision == record.mod_revision) KEEL_RETURN_IF_ERROR(driver.Act(absl::Now()));
  return true;
}

// The record is an ordinary key, and does not prove who wrote it. So the member lends its own rights only if everybody
// who could have written it could also take the steps.
absl::StatusOr<std::string> RolloutKeeper::FindObstacle(const std::string& prefix, Tended* tended) {
  const std::optional<uint64_t> revision = store_.facts().rights_revision();
  if (!revision.has_value() || revision == tended->rights_revision) return std::string();
  pb::AuthUserListResponse listed;
  KEEL_RETURN_IF_ERROR(BlockingStore(&store_, Caller::Internal()).Execute(pb::AuthUserListRequest(), &listed));
  for (const std::string& user : listed.users()) {
    const Caller caller{.port_user = &user};
    if (!store_.Authorize(caller, NeedsOfKey(Access::kWrite, release::RolloutKey(prefix))).ok()) continue;
    for (const std::string& keys : {prefix, records::StagedKey(prefix), release::PreviousKey(prefix)}) {
      for (const Access access : {Access::kRead, Access::kWrite}) {
        if (!store_.Authorize(caller, NeedsOfPrefix(access, keys)).ok())
          return absl::StrCat("the user ", user, " may write its record without having readwrite on ", keys);
      }
    }
  }
  tended->rights_revision = revision;
  return std::string();
}

absl::StatusOr<records::TxnResult> RolloutKeeper::Commit(const records::Txn& txn) {
  return BlockingStore(&store_, Caller::Internal()).Commit(txn);
}

}  // namespace keel::server::configs
