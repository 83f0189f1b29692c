#include "keel/config_watcher.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <stop_token>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/timed_wait.h"
#include "client/src/config_reporter.h"
#include "records/config_stage.h"
#include "client/src/retry_policy.h"
#include "keel/client.h"

namespace keel::client {
namespace {

// What servers allow in each list of a transaction.
constexpr size_t kTxnOpsMax = 128;
constexpr absl::Duration kStageReadPause = absl::Milliseconds(500);

}  // namespace

// Thread-safe.
class ConfigCore::State {
 public:
  State(Client& client, std::string_view prefix, Parse parse, OnChange on_change, const ConfigOptions& options)
      : client_(client),
        prefix_(prefix),
        parse_(std::move(parse)),
        on_change_(std::move(on_change)),
        options_(options) {}

  ~State() {
    stop_.request_stop();
    absl::MutexLock lock(&mu_);
    closing_ = true;
  }

  absl::Status Start() {
    if (options_.report) KEEL_RETURN_IF_ERROR(StartReporter());
    KEEL_ASSIGN_OR_RETURN(
        cache_,
        CachedPrefix::Open(client_, prefix_, {.on_update = [this](const auto& update) { TakeReleased(update); }}));
    if (follows_stages()) {
      KEEL_ASSIGN_OR_RETURN(stage_cache_,
                            CachedPrefix::Open(client_, records::StagedKey(prefix_),
                                               {.on_update = [this](const auto& update) { TakeStaged(update); }}));
      absl::MutexLock lock(&merge_mu_);
      KEEL_RETURN_IF_ERROR(TryReadBoth());
    }
    absl::MutexLock lock(&mu_);
    return value_ == nullptr ? rejected_ : absl::OkStatus();
  }

  Value value() const {
    absl::MutexLock lock(&mu_);
    return value_;
  }
  int64_t revision() const {
    absl::MutexLock lock(&mu_);
    return revision_;
  }
  absl::Status rejected() const {
    absl::MutexLock lock(&mu_);
    return rejected_;
  }
  std::vector<ConfigVersion> history() const {
    absl::MutexLock lock(&mu_);
    return {history_.begin(), history_.end()};
  }
  bool is_staged() const {
    absl::MutexLock lock(&mu_);
    return is_staged_;
  }
  absl::Status report_status() const {
    absl::MutexLock lock(&mu_);
    return report_status_;
  }
  absl::Status WaitUntil(int64_t revision, absl::Time deadline) {
    KEEL_RETURN_IF_ERROR(cache_->WaitUntil(revision, deadline));
    return stage_cache_ == nullptr ? absl::OkStatus() : stage_cache_->WaitUntil(revision, deadline);
  }
  Watcher::Connection connection() const {
    const Watcher::Connection released = cache_->connection();
    return stage_cache_ == nullptr || !released.status.ok() ? released : stage_cache_->connection();
  }

  absl::StatusOr<int64_t> Rollback(int64_t revision) {
    Kv& kv = client_.kv();
    KEEL_ASSIGN_OR_RETURN(RangeResponse then, kv.Get(prefix_, {.prefix = true, .revision = revision}));
    KEEL_ASSIGN_OR_RETURN(const RangeResponse now, kv.Get(prefix_, {.prefix = true}));
    const PrefixView target(std::move(then.kvs), revision);
    if (const absl::StatusOr<Value> good = ParseFiles(target); !good.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("what was there at revision ", revision, " is refused: ", good.status().message()));
    }
    Txn txn;
    // Nothing has come or changed since it was read, and nothing has gone.
    txn.If((ModRevisionOf(prefix_) < now.header.revision + 1).ForPrefix());
    size_t changes = 0;
    for (const KeyValue& kv_now : now.kvs) {
      txn.If(ModRevisionOf(kv_now.key) == kv_now.mod_revision);
      if (target.Find(kv_now.key) == nullptr) {
        txn.Then(Delete(kv_now.key));
        ++changes;
      }
    }
    const PrefixView present(std::vector<KeyValue>(now.kvs), now.header.revision);
    for (const KeyValue& kv_then : target) {
      const KeyValue* is = present.Find(kv_then.key);
      if (is != nullptr && is->value == kv_then.value) continue;
      txn.Then(Put(kv_then.key, kv_then.value));
      ++changes;
    }
    if (changes == 0) return now.header.revision;
    if (now.kvs.size() + 1 > kTxnOpsMax || changes > kTxnOpsMax) {
      return absl::ResourceExhaustedError(absl::StrCat("going back to revision ", revision, " of '", prefix_,
                                                       "' compares ", now.kvs.size() + 1, " and changes ", changes,
                                                       " keys; a transaction may have ", kTxnOpsMax, " of each"));
    }
    KEEL_ASSIGN_OR_RETURN(const TxnResponse done, kv.Commit(txn));
    if (done.succeeded) return done.header.revision;
    return absl::AbortedError(absl::StrCat("keys below '", prefix_, "' have been changed meanwhile; nothing was done"));
  }

 private:
  bool follows_stages() const { return !options_.instance.empty() || !options_.labels.empty(); }

  // The list of modes is no part of the application's settings.
  absl::StatusOr<Value> ParseFiles(const PrefixView& keys) const {
    const std::string modes = absl::StrCat(prefix_, prefix_.ends_with('/') ? "" : "/", records::kModesFile);
    if (keys.Find(modes) == nullptr) return parse_(keys);
    std::vector<KeyValue> files;
    for (const KeyValue& kv : keys) {
      if (kv.key != modes) files.push_back(kv);
    }
    return parse_(PrefixView(std::move(files), keys.revision()));
  }

  absl::Status StartReporter() {
    KEEL_RETURN_IF_ERROR(records::CheckInstanceName(options_.instance));
    if (!prefix_.ends_with('/'))
      return absl::InvalidArgumentError(absl::StrCat("to report, the prefix '", prefix_, "' must end with a slash"));
    reporter_ = std::make_unique<ConfigReporter>(client_, prefix_, [this](const absl::Status& status) {
      absl::MutexLock lock(&mu_);
      report_status_ = status;
    });
    return absl::OkStatus();
  }

  void Report(const PrefixView& keys) ABSL_EXCLUSIVE_LOCKS_REQUIRED(merge_mu_) {
    if (reporter_ == nullptr) return;
    const std::string id = records::IdOfFiles(records::FilesBelow(prefix_, keys));
    const absl::Status parsed = rejected();
    if (parsed.ok()) running_id_ = id;
    reporter_->Set({.instance = options_.instance,
                    .labels = options_.labels,
                    .running = running_id_,
                    .refused = parsed.ok() ? "" : id,
                    .reason = std::string(parsed.message())});
  }

  void TakeReleased(const PrefixUpdate& update) {
    if (!follows_stages()) return Take(update.after, /*is_staged=*/false);
    absl::MutexLock lock(&merge_mu_);
    if (read_revision_ == 0 || update.after.revision() <= read_revision_) return;
    if (has_stage_) return ReadBoth();
    TakeIfChanged(update.after, /*is_staged=*/false);
  }

  void TakeStaged(const PrefixUpdate& update) {
    absl::MutexLock lock(&merge_mu_);
    if (read_revision_ != 0 && update.after.revision() > read_revision_) ReadBoth();
  }

  // The two watches are not in step, and a promotion changes both ranges at once. So while a stage exists, the watches
  // only say when to read both ranges at one revision.
  absl::Status TryReadBoth() ABSL_EXCLUSIVE_LOCKS_REQUIRED(merge_mu_) {
    const Txn read = Txn().Then(Get(prefix_, {.prefix = true}), Get(records::StagedKey(prefix_), {.prefix = true}));
    KEEL_ASSIGN_OR_RETURN(const TxnResponse both, client_.kv().Commit(read, {.cancel = stop_.get_token()}));
    std::vector<KeyValue> kvs = both.responses.front().range().kvs;
    const std::vector<KeyValue>& staged = both.responses.back().range().kvs;
    const bool is_staged = records::ApplyStage(staged, {options_.instance, options_.labels}, &kvs);
    read_revision_ = both.header.revision;
    has_stage_ = !staged.empty();
    TakeIfChanged(PrefixView(std::move(kvs), read_revision_), is_staged);
    return absl::OkStatus();
  }

  void ReadBoth() ABSL_EXCLUSIVE_LOCKS_REQUIRED(merge_mu_) {
    for (absl::Status status = TryReadBoth(); !status.ok(); status = TryReadBoth()) {
      absl::MutexLock lock(&mu_);
      if (!IsWorthAnotherTry(status)) {
        rejected_ = status;
        return;
      }
      if (AwaitFor(&mu_, absl::Condition(&closing_), kStageReadPause)) return;
    }
  }

  // A stage for other instances, and the promotion of this instance's own, change nothing here.
  void TakeIfChanged(const PrefixView& keys, bool is_staged) ABSL_EXCLUSIVE_LOCKS_REQUIRED(merge_mu_) {
    const auto same = [](const KeyValue& a, const KeyValue& b) { return a.key == b.key && a.value == b.value; };
    if (!taken_.has_value() || !std::equal(keys.begin(), keys.end(), taken_->begin(), taken_->end(), same)) {
      taken_ = keys;
      Take(keys, is_staged);
      return Report(keys);
    }
    absl::MutexLock lock(&mu_);
    rejected_ = parse_status_;
    if (rejected_.ok()) is_staged_ = is_staged;
  }

  void Take(const PrefixView& keys, bool is_staged) {
    absl::StatusOr<Value> parsed = ParseFiles(keys);
    Value before;
    {
      absl::MutexLock lock(&mu_);
      history_.push_back({.revision = keys.revision(), .seen_at = absl::Now(), .status = parsed.status()});
      while (history_.size() > options_.history_max) history_.pop_front();
      rejected_ = parse_status_ = parsed.status();
      if (!parsed.ok()) return;
      before = std::exchange(value_, *parsed);
      revision_ = keys.revision();
      is_staged_ = is_staged;
    }
    if (on_change_ != nullptr && before != nullptr) on_change_(before, *parsed);
  }

  Client& client_;
  const std::string prefix_;
  const Parse parse_;
  const OnChange on_change_;
  const ConfigOptions options_;

  std::stop_source stop_;

  // Makes the two caches' threads take turns; held while `parse_` and `on_change_` run. Taken before `mu_`.
  absl::Mutex merge_mu_;
  int64_t read_revision_ ABSL_GUARDED_BY(merge_mu_) = 0;  // Of the last read of both ranges; 0 during Start().
  bool has_stage_ ABSL_GUARDED_BY(merge_mu_) = false;
  std::optional<PrefixView> taken_ ABSL_GUARDED_BY(merge_mu_);
  std::string running_id_ ABSL_GUARDED_BY(merge_mu_);

  mutable absl::Mutex mu_;
  bool closing_ ABSL_GUARDED_BY(mu_) = false;
  bool is_staged_ ABSL_GUARDED_BY(mu_) = false;
  absl::Status parse_status_ ABSL_GUARDED_BY(mu_);
  Value value_ ABSL_GUARDED_BY(mu_);
  int64_t revision_ ABSL_GUARDED_BY(mu_) = 0;
  absl::Status rejected_ ABSL_GUARDED_BY(mu_);
  std::deque<ConfigVersion> history_ ABSL_GUARDED_BY(mu_);
  absl::Status report_status_ ABSL_GUARDED_BY(mu_);
  // Last: their threads use the others.
  std::unique_ptr<ConfigReporter> reporter_;  // Null unless the options ask for reports.
  std::unique_ptr<CachedPrefix> cache_;
  std::unique_ptr<CachedPrefix> stage_cache_;  // Null unless follows_stages().
};

ConfigCore::ConfigCore(std::unique_ptr<State> state) : state_(std::move(state)) {}
ConfigCore::~ConfigCore() = default;

absl::StatusOr<std::unique_ptr<ConfigCore>> ConfigCore::Open(Client& client, std::string_view prefix, Parse parse,
                                                             OnChange on_change, const ConfigOptions& options) {
  if (prefix.empty()) return absl::InvalidArgumentError("a configuration needs a prefix of its own");
  auto state = std::make_unique<State>(client, prefix, std::move(parse), std::move(on_change), options);
  KEEL_RETURN_IF_ERROR(state->Start());
  return std::unique_ptr<ConfigCore>(new ConfigCore(std::move(state)));
}

ConfigCore::Value ConfigCore::value() const { return state_->value(); }
int64_t ConfigCore::revision() const { return state_->revision(); }
absl::Status ConfigCore::rejected() const { return state_->rejected(); }
bool ConfigCore::is_staged() const { return state_->is_staged(); }
absl::Status ConfigCore::report_status() const { return state_->report_status(); }
std::vector<ConfigVersion> ConfigCore::history() const { return state_->history(); }
absl::StatusOr<int64_t> ConfigCore::Rollback(int64_t revision) { return state_->Rollback(revision); }
absl::Status ConfigCore::WaitUntil(int64_t revision, absl::Time deadline) {
  return state_->WaitUntil(revision, deadline);
}
Watcher::Connection ConfigCore::connection() const { return state_->connection(); }

}  // namespace keel::client
