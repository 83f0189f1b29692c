#include "keel/service_registry.h"

#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/timed_wait.h"
#include "client/src/service_instances.h"
#include "client/src/service_keys.h"
#include "keel/cached_prefix.h"
#include "keel/client.h"
#include "keel/session.h"

namespace keel {
namespace client {
namespace {

// Between attempts to be listed again.
constexpr absl::Duration kRetryPause = absl::Milliseconds(500);
// The same while a later registration of the instance lives.
constexpr absl::Duration kReplacedPause = absl::Seconds(5);
// For taking an instance off the list.
constexpr absl::Duration kUnregisterTimeout = absl::Seconds(2);

}  // namespace

// Thread-safe. Its thread writes the instance's keys, and again with a new lease when the old one is lost.
class RegistrationCore {
 public:
  RegistrationCore(Client& client, std::string_view service, ServiceInstance instance, const RegisterOptions& options)
      : client_(client),
        options_(options),
        keys_(client, service, instance.address, options),
        instance_(std::move(instance)) {}

  ~RegistrationCore() {
    stop_.request_stop();
    {
      absl::MutexLock lock(&mu_);
      stopping_ = true;
    }
    if (!thread_.joinable()) return;
    thread_.join();
    const LeaseId lease = session_ != nullptr && session_->alive() ? session_->lease() : 0;
    keys_.Remove(Snapshot(), lease, {.timeout = kUnregisterTimeout, .fail_fast = true}).IgnoreError();
    if (session_ != nullptr) session_->Close().IgnoreError();
  }

  absl::Status Start() {
    KEEL_RETURN_IF_ERROR(List());
    thread_ = std::thread([this] { Run(); });
    return absl::OkStatus();
  }

  void Report(const HealthReport& report) {
    absl::MutexLock lock(&mu_);
    instance_.report = report;
    changed_ = true;
  }

  absl::Status status() const {
    absl::MutexLock lock(&mu_);
    if (lost_) return absl::UnavailableError("its lease was lost; it is being listed anew");
    return status_;
  }
  const std::string& key() const { return keys_.endpoint_key(); }
  std::string dns_name() const { return keys_.dns_name(); }

 private:
  // Listed anew, with a new lease.
  absl::Status List() {
    session_.reset();
    {
      absl::MutexLock lock(&mu_);
      lost_ = false;
    }
    auto session = Session::Open(client_, {.ttl = options_.ttl,
                                           .on_change =
                                               [this](SessionState state) {
                                                 if (state != SessionState::kLost) return;
                                                 absl::MutexLock lock(&mu_);
                                                 lost_ = true;
                                               },
                                           .timeout = kUnregisterTimeout,
                                           .cancel = stop_.get_token()});
    KEEL_RETURN_IF_ERROR(session.status());
    session_ = *std::move(session);
    return Write();
  }

  // What is to be written now.
  ServiceInstance Snapshot() {
    absl::MutexLock lock(&mu_);
    changed_ = false;
    return instance_;
  }

  absl::Status Write() {
    absl::Status status = keys_.Write(Snapshot(), session_->lease(), {.cancel = stop_.get_token()});
    absl::MutexLock lock(&mu_);
    status_ = status;
    return status;
  }

  void Run() {
    absl::Time next_check = Clock::Real().Now() + options_.check_interval;
    while (true) {
      absl::Duration pause = options_.check == nullptr ? absl::InfiniteDuration() : next_check - Clock::Real().Now();
      bool list = false;
      bool write = false;
      {
        absl::MutexLock lock(&mu_);
        const auto has_work = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
          return stopping_ || lost_ || changed_ || !status_.ok();
        };
        AwaitFor(&mu_, absl::Condition(&has_work), std::max(pause, absl::ZeroDuration()));
        if (stopping_) return;
        list = lost_ || absl::IsNotFound(status_);
        write = changed_ || !status_.ok();
      }
      if (options_.check != nullptr && Clock::Real().Now() >= next_check) {
        next_check = Clock::Real().Now() + options_.check_interval;
        const HealthReport now = options_.check();
        absl::MutexLock lock(&mu_);
        if (now.health != instance_.report.health || now.load != instance_.report.load ||
            now.output != instance_.report.output) {
          instance_.report = now;
          write = true;
        }
      }
      if (!list && !write) continue;
      const absl::Status status = list ? List() : Write();
      if (status.ok()) continue;
      absl::MutexLock lock(&mu_);
      status_ = status;
      const bool is_replaced = absl::IsAlreadyExists(status);
      if (list && !is_replaced) lost_ = true;
      AwaitFor(&mu_, absl::Condition(&stopping_), is_replaced ? kReplacedPause : kRetryPause);
    }
  }

  Client& client_;
  const RegisterOptions options_;
  ServiceKeys keys_;  // Written by the thread, while it runs.
  std::stop_source stop_;

  mutable absl::Mutex mu_;
  ServiceInstance instance_ ABSL_GUARDED_BY(mu_);
  absl::Status status_ ABSL_GUARDED_BY(mu_) = absl::UnavailableError("not listed yet");
  bool changed_ ABSL_GUARDED_BY(mu_) = false;  // A report is to be written.
  bool lost_ ABSL_GUARDED_BY(mu_) = false;     // The session.
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::unique_ptr<Session> session_;  // Of the thread, while it runs; its end precedes that of what its callback uses.
  std::thread thread_;
};

// Thread-safe.
class PoolCore {
 public:
  PoolCore(std::string service, const DiscoverOptions& options)
      : service_(std::move(service)),
        options_(options),
        instances_(options.vanish_part_max, options.vanish_window, options.retain_max) {}

  absl::Status Start(Client& client) {
    // The members publish an instance of Consul or Eureka in lower case. A user may have the right to one spelling only.
    if (const std::string lower = records::PublishedName(service_); lower != service_) {
      const absl::Status followed = Follow(client, lower, Writers::kMembers);
      if (!absl::IsPermissionDenied(followed)) KEEL_RETURN_IF_ERROR(followed);
    }
    const absl::Status followed = Follow(client, service_, caches_.empty() ? Writers::kAll : Writers::kClients);
    if (caches_.empty() || !absl::IsPermissionDenied(followed)) KEEL_RETURN_IF_ERROR(followed);
    absl::MutexLock lock(&telling_);
    is_started_ = true;
    if (options_.on_change != nullptr) options_.on_change(List());
    return absl::OkStatus();
  }

  absl::StatusOr<ServiceInstance> Pick(PickPolicy policy) {
    absl::MutexLock lock(&mu_);
    std::optional<ServiceInstance> chosen = picker_.Pick(instances_.List(Clock::Real().Now()), policy);
    if (!chosen) return absl::UnavailableError(absl::StrCat("service '", service_, "' has no instance"));
    return *std::move(chosen);
  }
  std::vector<ServiceInstance> List() {
    absl::MutexLock lock(&mu_);
    return instances_.List(Clock::Real().Now());
  }
  bool is_protecting() {
    absl::MutexLock lock(&mu_);
    return instances_.is_protecting(Clock::Real().Now());
  }
  absl::Status WaitUntil(int64_t revision, absl::Time deadline) {
    for (const auto& cache : caches_) KEEL_RETURN_IF_ERROR(cache->WaitUntil(revision, deadline));
    return absl::OkStatus();
  }
  Watcher::Connection connection() const {
    const Watcher::Connection first = caches_.front()->connection();
    return first.status.ok() ? caches_.back()->connection() : first;
  }

 private:
  // Says whose keys count below a prefix.
  enum class Writers { kAll, kMembers, kClients };

  absl::Status Follow(Client& client, const std::string& name, Writers writers) {
    const auto take = [this, writers](const PrefixUpdate& update) { Take(update, writers); };
    KEEL_ASSIGN_OR_RETURN(auto cache, CachedPrefix::Open(client, records::EndpointPrefix(name), {.on_update = take}));
    caches_.push_back(std::move(cache));
    return absl::OkStatus();
  }

  void Take(const PrefixUpdate& update, Writers writers) {
    const auto counts = [writers](const KeyValue& kv) {
      return writers == Writers::kAll ||
             records::IsMembersEndpoint(kv.key, kv.value, kv.lease) == (writers == Writers::kMembers);
    };
    absl::MutexLock telling(&telling_);
    std::vector<ServiceInstance> instances;
    {
      absl::MutexLock lock(&mu_);
      const absl::Time now = Clock::Real().Now();
      for (const PrefixChange& change : update.changes) {
        const std::string& name = (change.after != nullptr ? change.after : change.before)->key;
        std::optional<ServiceInstance> instance;
        if (change.after != nullptr && counts(*change.after))
          instance = InstanceFromJson(name.substr(service_.size() + 1), change.after->value);
        if (instance) {
          picker_.Reported(instance->address);
          instances_.Put(name, *std::move(instance), now);
        } else {
          instances_.Remove(name, now);
        }
      }
      instances = instances_.List(now);
    }
    if (is_started_ && options_.on_change != nullptr) options_.on_change(instances);
  }

  const std::string service_;
  const DiscoverOptions options_;
  absl::Mutex telling_;  // It keeps the calls of on_change in order.
  bool is_started_ ABSL_GUARDED_BY(telling_) = false;
  absl::Mutex mu_;
  InstanceSet instances_ ABSL_GUARDED_BY(mu_);
  InstancePicker picker_ ABSL_GUARDED_BY(mu_);
  std::vector<std::unique_ptr<CachedPrefix>> caches_;  // Last: their threads use the others.
};

}  // namespace client

ServiceRegistration::ServiceRegistration(std::unique_ptr<client::RegistrationCore> core) : core_(std::move(core)) {}
ServiceRegistration::~ServiceRegistration() = default;
void ServiceRegistration::Report(const HealthReport& report) { core_->Report(report); }
absl::Status ServiceRegistration::status() const { return core_->status(); }
const std::string& ServiceRegistration::key() const { return core_->key(); }
std::string ServiceRegistration::dns_name() const { return core_->dns_name(); }

ServicePool::ServicePool(std::unique_ptr<client::PoolCore> core) : core_(std::move(core)) {}
ServicePool::~ServicePool() = default;
absl::StatusOr<ServiceInstance> ServicePool::Pick(PickPolicy policy) { return core_->Pick(policy); }
std::vector<ServiceInstance> ServicePool::instances() const { return core_->List(); }
bool ServicePool::is_protecting() const { return core_->is_protecting(); }
absl::Status ServicePool::WaitUntil(int64_t revision, absl::Time deadline) {
  return core_->WaitUntil(revision, deadline);
}
Watcher::Connection ServicePool::connection() const { return core_->connection(); }

absl::StatusOr<std::unique_ptr<ServiceRegistration>> ServiceRegistry::Register(std::string_view service,
                                                                               const ServiceInstance& instance,
                                                                               const RegisterOptions& options) {
  if (service.empty() || instance.address.empty()) {
    return absl::InvalidArgumentError("an instance needs the name of its service and an address");
  }
  if (!(instance.weight > 0)) {
    return absl::InvalidArgumentError(absl::StrCat("weight ", instance.weight, " is not positive"));
  }
  KEEL_RETURN_IF_ERROR(client::CheckPublishOptions(options));
  auto core = std::make_unique<client::RegistrationCore>(client_, service, instance, options);
  KEEL_RETURN_IF_ERROR(core->Start());
  return std::make_unique<ServiceRegistration>(std::move(core));
}

absl::StatusOr<std::unique_ptr<ServicePool>> ServiceRegistry::Discover(std::string_view service,
                                                                       const DiscoverOptions& options) {
  if (service.empty()) return absl::InvalidArgumentError("the name of the service is empty");
  auto core = std::make_unique<client::PoolCore>(std::string(service), options);
  KEEL_RETURN_IF_ERROR(core->Start(client_));
  return std::make_unique<ServicePool>(std::move(core));
}

absl::StatusOr<std::map<std::string, std::vector<ServiceInstance>>> ServiceRegistry::List(std::string_view service) {
  const std::string endpoints = absl::StrCat(ToAbsl(service), "/");
  Txn read;
  const std::vector<std::string> catalogs = records::CatalogPrefixes(service);
  read.Then(Get(catalogs.back(), {.prefix = true}));
  if (!service.empty()) read.Then(Get(endpoints, {.prefix = true}));
  KEEL_ASSIGN_OR_RETURN(const TxnResponse found, client_.kv().Commit(read));
  std::map<std::string, std::map<std::string, ServiceInstance>> by_address;
  const auto add = [&](const RangeResponse& catalog, bool is_other_spelling) {
    for (const KeyValue& kv : catalog.kvs) {
      const std::optional<records::Instance> record = records::DecodeCatalogRecord(kv.key, kv.value);
      if (!record || (is_other_spelling && record->id.empty())) continue;
      // An address with several records passes if one of them does.
      const auto [listed, is_new] = by_address[is_other_spelling ? std::string(service) : record->service].try_emplace(record->address);
      if (is_new || record->health == records::Health::kPassing) listed->second = client::FromRecord(*record);
    }
  };
  add(found.responses.front().range(), /*is_other_spelling=*/false);
  if (catalogs.size() > 1) {
    // The members publish an instance of Consul or Eureka in lower case. A user may have the right to one spelling only.
    const absl::StatusOr<RangeResponse> published = client_.kv().Get(catalogs.front(), {.prefix = true});
    if (!absl::IsPermissionDenied(published.status())) KEEL_RETURN_IF_ERROR(published.status());
    if (published.ok()) add(*published, /*is_other_spelling=*/true);
  }
  if (!service.empty()) {
    for (const KeyValue& kv : found.responses.back().range().kvs) {
      const auto instance = client::InstanceFromJson(kv.key.substr(endpoints.size()), kv.value);
      if (!instance) continue;
      // The catalog does not follow the load.
      by_address[std::string(service)].try_emplace(instance->address, *instance).first->second.report.load =
          instance->report.load;
    }
  }
  std::map<std::string, std::vector<ServiceInstance>> services;
  for (auto& [name, instances] : by_address) {
    for (auto& [address, instance] : instances) services[name].push_back(std::move(instance));
  }
  return services;
}

}  // namespace keel
