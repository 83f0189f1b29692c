#pragma once

// What everything in the client stands on: channels, the choice among them, and the threads.

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "base/random.h"
#include "client/src/callback_threads.h"
#include "client/src/connection.h"
#include "client/src/endpoint_picker.h"
#include "client/src/io_thread.h"
#include "client/src/key_prefix.h"
#include "client/src/renewal_streams.h"
#include "client/src/timer_thread.h"
#include "client/src/tls_credentials.h"
#include "client/src/token_source.h"
#include "keel/options.h"

namespace keel::client {

// Calls a method of its owner, for streams that have several operations under way at once.
template <typename Owner>
class MethodTag final : public QueueTag {
 public:
  MethodTag(Owner* owner, void (Owner::*handler)(bool)) : owner_(owner), handler_(handler) {}
  void Done(bool ok) override { (owner_->*handler_)(ok); }

 private:
  Owner* const owner_;
  void (Owner::*const handler_)(bool);
};

// Something that uses a completion queue and can be told to end. Linked into its Core while it is registered.
class Activity {
 public:
  virtual ~Activity() = default;
  // Called with the Core's registry locked, perhaps more than once: must only ask, not wait, and must not take a lock
  // under which Core::Register or Unregister is called.
  virtual void CancelFromCore() = 0;
  // Called now and then, in the same way: ends what should have ended by `now` (of Clock::Real()) and has not.
  virtual void CancelIfOverdue(absl::Time /*now*/) {}
  // In the same way: whether it has been without an answer for so long by `now` that the reason is worth knowing.
  virtual bool IsDelayed(absl::Time /*now*/) const { return false; }

 private:
  friend class Core;
  Activity* previous_ = nullptr;
  Activity* next_ = nullptr;
};

// The way an attempt takes.
struct Route {
  std::shared_ptr<Connection> connection;
  std::shared_ptr<const std::vector<Endpoint>> endpoints;  // The list that `endpoint` counts in.
  std::optional<size_t> endpoint;                          // Unset: the caller named it, not the picker.
};

// Thread-safe. Owned by its Client and by the watches and sessions made from it; after Shutdown() it is an empty shell
// for those that outlive the Client.
//
// Threads: `io_threads` that each serve one completion queue and run completions; one for timers; as many as it takes
// for callbacks of the application that may take their time. Lock order: registry_mu_ before the locks of activities;
// mu_ is innermost.
class Core : public std::enable_shared_from_this<Core> {
 public:
  static absl::StatusOr<std::shared_ptr<Core>> Create(const ClientOptions& options);
  ~Core();

  // Cancels all activities, waits until they are gone, and ends the threads. Not on one of these threads.
  void Shutdown();
  bool stopping() const { return stopping_.load(std::memory_order_acquire); }

  const ClientOptions& options() const { return options_; }
  const KeyPrefix& key_prefix() const { return key_prefix_; }
  // Where the rights of this client's user last allowed a helper key (see Ledger), so that few requests are refused.
  std::atomic<bool>& helper_keys_beside_name() { return helper_keys_beside_name_; }

  // False after Shutdown() began: the activity must then not touch a completion queue.
  bool Register(Activity* activity);
  void Unregister(Activity* activity);
  // Counts a call in; false if there are as many as ClientOptions::in_flight_max. Leave() counts it out.
  bool Enter() {
    if (in_flight_.fetch_add(1, std::memory_order_relaxed) < options_.in_flight_max) return true;
    Leave();
    return false;
  }
  void Leave() { in_flight_.fetch_sub(1, std::memory_order_relaxed); }
  int64_t in_flight() const { return in_flight_.load(std::memory_order_relaxed); }

  // Runs `change` unless Shutdown() has begun, such that CancelFromCore either sees its effect or does not run at all
  // until later. For replacing what CancelFromCore would cancel.
  template <typename Change>
  bool ChangeUnlessStopping(Change change) {
    absl::MutexLock lock(&registry_mu_);
    if (stopping()) return false;
    change();
    return true;
  }

  // The next endpoint to try, none of `avoid` if possible. See Tour.
  Route Pick(std::span<const size_t> avoid = {}, Purpose purpose = Purpose::kOther);
  // A route to exactly this endpoint. kInvalidArgument if it cannot be read.
  absl::StatusOr<Route> PickExactly(std::string_view endpoint);
  void Succeeded(const Route& route);
  void Failed(const Route& route);
  // Who leads, for Balance::kLeader; empty: not known.
  void SetLeader(std::string_view endpoint);
  // For ClientOptions::read_from, the best first.
  void SetReadOrder(std::vector<std::string> order);
  // By then the order is as good as it gets for `endpoints`.
  void SettleReadOrder(const std::vector<std::string>& endpoints, absl::Time at);
  // Whether a first read should wait for the order. A watch stays where it begins, so it also waits after a change of
  // the endpoints. Never for long.
  bool ReadAwaitsOrder(absl::Time now) const {
    return !has_read_order_.load(std::memory_order_relaxed) && WatchAwaitsOrder(now);
  }
  bool WatchAwaitsOrder(absl::Time now) const;
  static constexpr absl::Duration kReadOrderPoll = absl::Milliseconds(2);

  int64_t seen_revision() const { return seen_revision_.load(std::memory_order_relaxed); }
  void NoteRevision(int64_t revision);
  // A linearizable answer was older than what this client had seen: the cluster has been restored from a backup.
  void ResetRevision(int64_t revision) { seen_revision_.store(revision, std::memory_order_relaxed); }
  // The oldest revision that a read which begins now may show; 0: any.
  int64_t OldestAcceptable() const;

  // Called whenever an endpoint has failed or the endpoints have changed, on any thread. Set before the first call.
  void set_on_failure(std::function<void()> on_failure) { on_failure_ = std::move(on_failure); }
  // Called about once a second while a call is delayed, on the thread of the timers. Set before the first call.
  void set_on_delay(std::function<void()> on_delay) { on_delay_ = std::move(on_delay); }
  // Why the members have no leader, as they say themselves; empty: they have one.
  void SetNoLeader(std::string why);
  // The same, as long as it is news.
  std::string why_no_leader() const;
  // Some server has answered; see ClientOptions::reconnect_patience.
  void NoteConnected() {
    if (!has_connected_.load(std::memory_order_relaxed)) has_connected_.store(true, std::memory_order_relaxed);
  }
  bool has_connected() const { return has_connected_.load(std::memory_order_relaxed); }
  // How long a call with these options goes on while no endpoint can be connected to.
  absl::Duration Patience(const CallOptions& call) const;
  size_t endpoint_count() const { return endpoint_count_.load(std::memory_order_relaxed); }

  std::vector<std::string> endpoints() const;
  absl::Status SetEndpoints(const std::vector<std::string>& endpoints);

  // Concatenates the pieces for Hooks::log.
  template <typename... Pieces>
  void Log(absl::LogSeverity severity, const Pieces&... pieces) const {
    if (options_.hooks.log != nullptr) options_.hooks.log(severity, absl::StrCat(pieces...));
  }

  double Jitter();
  TokenSource& tokens() { return tokens_; }
  RenewalStreams& renewals() { return renewals_; }
  TimerThread& timers() { return timers_; }
  CallbackThreads& callbacks() { return callbacks_; }
  // Runs the recipes' own work, which never blocks. It is one thread however much is queued, and starts at first use.
  CallbackThreads& recipe_thread() { return recipe_thread_; }

  static absl::Status ClosedError() { return absl::CancelledError("the client is closed"); }

 private:
  explicit Core(const ClientOptions& options);
  bool HasEndpoints(const std::vector<std::string>& texts) const;
  absl::StatusOr<Endpoint> MakeEndpoint(const std::string& text, int connections);
  Route PickKnown(std::span<const size_t> avoid, Purpose purpose);
  void ApplyReadOrder() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // True if a handshake is due, for which our key pair has been replaced since the channel was made.
  bool IsOutdated(const Connection& connection);
  // Gives the endpoint of `route` new channels in place of those that are not connected.
  void Renew(const Route& route);
  // True if its channel has had time enough to connect, and is not connected.
  bool IsStuck(const Connection& connection) const;
  // gRPC's timers go by the wall clock; calls that they would end too late are ended here. Delayed ones are told.
  void LookForOverdueLater() ABSL_EXCLUSIVE_LOCKS_REQUIRED(registry_mu_);
  bool NoActivity() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(registry_mu_) { return activities_ == nullptr; }

  const ClientOptions options_;
  const KeyPrefix key_prefix_;
  std::unique_ptr<TlsCredentials> tls_;
  std::function<void()> on_failure_;  // May be null, like the next.
  std::function<void()> on_delay_;
  std::vector<std::unique_ptr<IoThread>> io_threads_;
  std::atomic<int64_t> in_flight_ = 0;
  std::atomic<uint64_t> next_queue_ = 0;
  std::atomic<size_t> endpoint_count_ = 1;
  std::atomic<bool> has_connected_ = false;
  std::atomic<int64_t> seen_revision_ = 0;
  mutable std::atomic<bool> has_read_order_ = false;  // Once, for whatever endpoints.
  std::atomic<bool> has_failures_ = false;  // picker_->has_failures(), so that most successes need no lock.

  absl::Mutex registry_mu_;
  Activity* activities_ ABSL_GUARDED_BY(registry_mu_) = nullptr;
  bool looks_for_overdue_ ABSL_GUARDED_BY(registry_mu_) = false;
  std::atomic<bool> stopping_ = false;  // Set with registry_mu_ held.
  std::atomic<bool> helper_keys_beside_name_ = false;

  mutable absl::Mutex mu_;
  Random random_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<const std::vector<Endpoint>> endpoints_ ABSL_GUARDED_BY(mu_);
  std::optional<EndpointPicker> picker_ ABSL_GUARDED_BY(mu_);
  uint64_t connection_turn_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<std::string> read_order_ ABSL_GUARDED_BY(mu_);
  absl::Time read_order_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  std::string why_no_leader_ ABSL_GUARDED_BY(mu_);
  absl::Time no_leader_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();  // When that was found out.
  // Of calls that named their endpoint, where endpoints_ has no usable one.
  absl::flat_hash_map<std::string, std::shared_ptr<Connection>> named_ ABSL_GUARDED_BY(mu_);

  TokenSource tokens_{this, options_};
  RenewalStreams renewals_{this};
  TimerThread timers_;
  CallbackThreads callbacks_{timers_};
  CallbackThreads recipe_thread_{timers_, /*threads_max=*/1};
};

}  // namespace keel::client
