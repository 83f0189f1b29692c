#include "client/src/core.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/status_macros.h"

namespace keel::client {
namespace {

// Endpoints that calls have named and that are not in the list; beyond it their channels are made anew.
constexpr size_t kNamedEndpointsMax = 64;
// Of what a client asks the members by itself.
constexpr absl::Duration kShortestInterval = absl::Milliseconds(100);
constexpr absl::Duration kOverdueInterval = absl::Seconds(1);
// While calls are delayed it is found out anew about every second.
constexpr absl::Duration kNoLeaderIsNews = absl::Seconds(3);
// The endpoints have been asked for their status, and have answered or not, within that.
constexpr absl::Duration kReadOrderWaitMax = absl::Milliseconds(1500);

}  // namespace

absl::StatusOr<std::shared_ptr<Core>> Core::Create(const ClientOptions& options) {
  if (options.endpoints.empty()) return absl::InvalidArgumentError("a client needs at least one endpoint");
  if (options.connections_per_endpoint < 1 || options.io_threads < 1) {
    return absl::InvalidArgumentError("connections_per_endpoint and io_threads must be at least 1");
  }
  if (std::min(options.leader_refresh, options.sync_interval) < kShortestInterval) {
    return absl::InvalidArgumentError(
        absl::StrCat("leader_refresh and sync_interval must be at least ", absl::FormatDuration(kShortestInterval)));
  }
  if (options.in_flight_max < 1) return absl::InvalidArgumentError("in_flight_max must be at least 1");
  if (options.min_revision < 0) return absl::InvalidArgumentError("min_revision is negative");
  KEEL_RETURN_IF_ERROR(TokenSource::Check(options));
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<TlsCredentials> tls,
                        TlsCredentials::Create(options.tls.value_or(TlsOptions{})));
  std::shared_ptr<Core> core(new Core(options));
  core->tls_ = std::move(tls);
  if (absl::Status status = core->SetEndpoints(options.endpoints); !status.ok()) {
    core->Shutdown();
    return status;
  }
  return core;
}

Core::Core(const ClientOptions& options)
    : options_(options), key_prefix_(options.key_prefix), random_(Random::EntropySeed()) {
  for (int i = 0; i < options.io_threads; ++i) io_threads_.push_back(std::make_unique<IoThread>());
}

Core::~Core() { Shutdown(); }

void Core::Shutdown() {
  {
    absl::MutexLock lock(&registry_mu_);
    stopping_.store(true, std::memory_order_release);
    for (Activity* a = activities_; a != nullptr; a = a->next_) a->CancelFromCore();
  }
  timers_.Stop();  // Calls that wait for a retry end here.
  {
    absl::MutexLock lock(&registry_mu_);
    registry_mu_.Await(absl::Condition(this, &Core::NoActivity));
  }
  for (auto& io : io_threads_) io->Stop();
  recipe_thread_.Stop();
  callbacks_.Stop();
}

bool Core::Register(Activity* activity) {
  absl::MutexLock lock(&registry_mu_);
  if (stopping()) return false;
  activity->previous_ = nullptr;
  activity->next_ = activities_;
  if (activities_ != nullptr) activities_->previous_ = activity;
  activities_ = activity;
  if (!looks_for_overdue_) LookForOverdueLater();
  return true;
}

void Core::LookForOverdueLater() {
  looks_for_overdue_ = true;
  timers_.Schedule(kOverdueInterval, [this](TimerThread::Outcome outcome) {
    if (outcome == TimerThread::Outcome::kStopped) return;
    const absl::Time now = Clock::Real().Now();
    bool delayed = false;
    {
      absl::MutexLock lock(&registry_mu_);
      for (Activity* a = activities_; a != nullptr; a = a->next_) {
        a->CancelIfOverdue(now);
        delayed = delayed || a->IsDelayed(now);
      }
      looks_for_overdue_ = false;
      if (activities_ != nullptr) LookForOverdueLater();
    }
    if (delayed && on_delay_ != nullptr) on_delay_();
  });
}

void Core::Unregister(Activity* activity) {
  absl::MutexLock lock(&registry_mu_);
  if (activity->previous_ != nullptr) {
    activity->previous_->next_ = activity->next_;
  } else {
    KEEL_CHECK(activities_ == activity);
    activities_ = activity->next_;
  }
  if (activity->next_ != nullptr) activity->next_->previous_ = activity->previous_;
}

Route Core::Pick(std::span<const size_t> avoid, Purpose purpose) {
  Route route = PickKnown(avoid, purpose);
  while (IsOutdated(*route.connection)) {
    Renew(route);
    route = PickKnown(avoid, purpose);
  }
  return route;
}

Route Core::PickKnown(std::span<const size_t> avoid, Purpose purpose) {
  absl::MutexLock lock(&mu_);
  ++connection_turn_;
  // Only calls that have somewhere else to go look at the clock.
  const absl::Time now = picker_->size() > 1 ? Clock::Real().Now() : absl::InfiniteFuture();
  const size_t index = picker_->Pick(now, avoid, purpose);
  const auto& connections = (*endpoints_)[index].connections;
  // Divided, or endpoints and connections that both go round would meet in the same pairs for ever.
  return Route{.connection = connections[connection_turn_ / endpoints_->size() % connections.size()],
               .endpoints = endpoints_,
               .endpoint = index};
}

bool Core::IsOutdated(const Connection& connection) {
  if (!tls_->has_files() || connection.channel->GetState(false) == GRPC_CHANNEL_READY) return false;
  return connection.tls != tls_->Current();
}

bool Core::IsStuck(const Connection& connection) const {
  // A new channel looks the name up at once, where an old one may still be trying an address that is gone; and gRPC's
  // pauses between attempts go by the wall clock: when that is set back by an hour, they last an hour.
  return Clock::Real().Now() - connection.made_at > options_.dial_timeout &&
         connection.channel->GetState(false) != GRPC_CHANNEL_READY;
}

void Core::Renew(const Route& route) {
  const std::string& text = (*route.endpoints)[*route.endpoint].text;
  absl::StatusOr<Endpoint> made = MakeEndpoint(text, options_.connections_per_endpoint);
  KEEL_CHECK(made.ok()) << made.status();  // It was made before.
  const auto& before = (*route.endpoints)[*route.endpoint].connections;
  for (size_t i = 0; i < before.size(); ++i) {
    if (before[i]->channel->GetState(false) == GRPC_CHANNEL_READY) made->connections[i] = before[i];
  }
  absl::MutexLock lock(&mu_);
  if (endpoints_ != route.endpoints) return;  // By another thread, perhaps.
  auto changed = std::make_shared<std::vector<Endpoint>>(*endpoints_);
  (*changed)[*route.endpoint] = *std::move(made);
  endpoints_ = std::move(changed);
}

absl::StatusOr<Route> Core::PickExactly(std::string_view endpoint) {
  const std::string text(endpoint);
  std::shared_ptr<Connection> known;
  {
    absl::MutexLock lock(&mu_);
    for (const Endpoint& e : *endpoints_) {
      if (e.text == text) known = e.connections[0];
    }
    if (auto it = named_.find(text); it != named_.end()) known = it->second;
  }
  // A channel that has failed refuses calls until its own pause is over. Whoever names an endpoint wants to know about
  // now, so it gets a new one.
  if (known == nullptr || known->channel->GetState(false) == GRPC_CHANNEL_TRANSIENT_FAILURE || IsOutdated(*known)) {
    KEEL_ASSIGN_OR_RETURN(Endpoint made, MakeEndpoint(text, 1));
    known = made.connections[0];
    absl::MutexLock lock(&mu_);
    if (named_.size() >= kNamedEndpointsMax) named_.clear();
    named_[text] = known;
  }
  return Route{.connection = std::move(known), .endpoints = nullptr, .endpoint = std::nullopt};
}

void Core::Succeeded(const Route& route) {
  NoteConnected();
  if (!route.endpoint || !has_failures_.load(std::memory_order_relaxed)) return;
  absl::MutexLock lock(&mu_);
  if (route.endpoints == endpoints_) picker_->Succeeded(*route.endpoint);
  has_failures_.store(picker_->has_failures(), std::memory_order_relaxed);
}

void Core::Failed(const Route& route) {
  if (!route.endpoint) return;
  bool is_current = false;
  {
    absl::MutexLock lock(&mu_);
    is_current = route.endpoints == endpoints_;
    if (is_current) picker_->Failed(*route.endpoint, Clock::Real().Now());
    has_failures_.store(picker_->has_failures(), std::memory_order_relaxed);
  }
  if (is_current && IsStuck(*route.connection)) Renew(route);
  if (on_failure_ != nullptr) on_failure_();
}

void Core::SetLeader(std::string_view endpoint) {
  absl::MutexLock lock(&mu_);
  std::optional<size_t> leader;
  for (size_t i = 0; i < endpoints_->size(); ++i) {
    if ((*endpoints_)[i].text == endpoint) leader = i;
  }
  picker_->set_leader(leader);
}

void Core::SetReadOrder(std::vector<std::string> order) {
  absl::MutexLock lock(&mu_);
  read_order_ = std::move(order);
  ApplyReadOrder();
}

void Core::ApplyReadOrder() {
  std::vector<size_t> order;
  for (const std::string& text : read_order_) {
    const auto found = std::ranges::find(*endpoints_, text, &Endpoint::text);
    if (found != endpoints_->end()) order.push_back(static_cast<size_t>(found - endpoints_->begin()));
  }
  picker_->set_read_order(std::move(order));
}

void Core::SettleReadOrder(const std::vector<std::string>& endpoints, absl::Time at) {
  absl::MutexLock lock(&mu_);
  if (std::ranges::equal(*endpoints_, endpoints, {}, &Endpoint::text)) read_order_at_ = std::min(read_order_at_, at);
}

bool Core::WatchAwaitsOrder(absl::Time now) const {
  absl::MutexLock lock(&mu_);
  if (now < read_order_at_) return true;
  has_read_order_.store(true, std::memory_order_relaxed);
  return false;
}

void Core::NoteRevision(int64_t revision) {
  int64_t seen = seen_revision();
  while (seen < revision && !seen_revision_.compare_exchange_weak(seen, revision, std::memory_order_relaxed)) {
  }
}

int64_t Core::OldestAcceptable() const {
  const bool is_monotonic = options_.monotonic_reads || options_.read_from != ReadFrom::kAny;
  return std::max(options_.min_revision, is_monotonic ? seen_revision() : 0);
}

void Core::SetNoLeader(std::string why) {
  absl::MutexLock lock(&mu_);
  why_no_leader_ = std::move(why);
  no_leader_at_ = Clock::Real().Now();
}

std::string Core::why_no_leader() const {
  absl::MutexLock lock(&mu_);
  return Clock::Real().Now() - no_leader_at_ < kNoLeaderIsNews ? why_no_leader_ : "";
}

absl::Duration Core::Patience(const CallOptions& call) const {
  if (call.wait_for_ready) return absl::InfiniteDuration();
  if (call.fail_fast || !has_connected()) return absl::ZeroDuration();
  return options_.reconnect_patience;
}

std::vector<std::string> Core::endpoints() const {
  absl::MutexLock lock(&mu_);
  std::vector<std::string> texts;
  for (const Endpoint& e : *endpoints_) texts.push_back(e.text);
  return texts;
}

bool Core::HasEndpoints(const std::vector<std::string>& texts) const {
  absl::MutexLock lock(&mu_);
  return endpoints_ != nullptr && std::equal(endpoints_->begin(), endpoints_->end(), texts.begin(), texts.end(),
                                             [](const Endpoint& e, const std::string& text) { return e.text == text; });
}

absl::Status Core::SetEndpoints(const std::vector<std::string>& texts) {
  if (texts.empty()) return absl::InvalidArgumentError("a client needs at least one endpoint");
  if (HasEndpoints(texts)) return absl::OkStatus();  // What is known of them stays known.
  auto made = std::make_shared<std::vector<Endpoint>>();
  for (const std::string& text : texts) {
    std::optional<Endpoint> kept;  // Open connections stay.
    {
      absl::MutexLock lock(&mu_);
      if (endpoints_ != nullptr) {
        for (const Endpoint& e : *endpoints_) {
          if (e.text == text) kept = e;
        }
      }
    }
    if (!kept) {
      KEEL_ASSIGN_OR_RETURN(kept, MakeEndpoint(text, options_.connections_per_endpoint));
    }
    made->push_back(*std::move(kept));
  }
  absl::ReleasableMutexLock lock(&mu_);
  has_failures_.store(false, std::memory_order_relaxed);
  picker_.emplace(made->size(), options_.balance, random_.Next());
  endpoint_count_.store(made->size(), std::memory_order_relaxed);
  endpoints_ = std::move(made);
  if (options_.read_from == ReadFrom::kAny) return absl::OkStatus();
  ApplyReadOrder();
  if (texts.size() > 1) read_order_at_ = Clock::Real().Now() + kReadOrderWaitMax;
  lock.Release();
  if (on_failure_ != nullptr) on_failure_();
  return absl::OkStatus();
}

absl::StatusOr<Endpoint> Core::MakeEndpoint(const std::string& text, int connections) {
  KEEL_ASSIGN_OR_RETURN(const Url url, ParseEndpoint(text));
  Endpoint endpoint{.text = text, .connections = {}};
  // Making credentials can load the system's authorities, which takes longer than all the rest of a short program.
  const std::shared_ptr<grpc::ChannelCredentials> tls = url.is_tls() || tls_->has_files() ? tls_->Current() : nullptr;
  for (int i = 0; i < connections; ++i) {
    const uint64_t turn = next_queue_.fetch_add(1, std::memory_order_relaxed);
    grpc::CompletionQueue* queue = io_threads_[turn % io_threads_.size()]->queue();
    endpoint.connections.push_back(MakeConnection(text, url, options_, tls, queue));
  }
  return endpoint;
}

double Core::Jitter() {
  absl::MutexLock lock(&mu_);
  return static_cast<double>(random_.Below(1 << 20)) / (1 << 20);
}

}  // namespace keel::client
