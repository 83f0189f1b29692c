#include "server/store/store.h"

#include <algorithm>
#include <memory>

#include "server/frontend/etcd/cluster_service.h"
#include "server/frontend/etcd/election_service.h"
#include "server/frontend/etcd/health_service.h"
#include "server/frontend/etcd/kv_service.h"
#include "server/frontend/etcd/lease_service.h"
#include "server/frontend/etcd/lock_service.h"
#include "server/frontend/etcd/maintenance_service.h"
#include "server/frontend/etcd/trace/request_observer.h"
#include "server/frontend/etcd/watch_service.h"
#include "server/recipes/lock/ownership_queue.h"
#include "server/store/auth/tokens.h"
#include "server/store/guard/admission.h"
#include "server/store/guard/client_shares.h"
#include "server/store/guard/delayed_refusals.h"
#include "server/store/guard/history_shares.h"
#include "server/store/guard/namespace_rates.h"
#include "server/store/guard/stream_monitor.h"
#include "server/store/handlers/auth_handlers.h"
#include "server/store/handlers/namespace_handlers.h"
#include "server/store/store_parts.h"
#include "server/store/worker_pool.h"

namespace keel::server {
namespace {

class ApiServicesImpl final : public ApiServices {
 public:
  ApiServicesImpl(const Member* member, const Options& options)
      : observer_(options.trace, member->name, member->metrics),
        admission_(member, options.election_timeout),
        tokens_(options.auth.tokens, member->cluster_id),
        shares_(options.limits, member),
        readers_(std::max(1, options.read_threads)),
        hashes_(1),
        senders_(1),
        snapshots_(1),
        replies_(std::make_shared<ReplyBudget>(options.replies)),
        monitor_(member, options.election_timeout,
                 [this, member] {
                   admission_.Refresh();
                   replies_->Expire(member->clock->Now());
                   const storage::StateSizes sizes = member->store->sizes();
                   shares_.Refresh(sizes.leases);
                   histories_.Refresh(*member->store, sizes.in_use_bytes, member->SizeLimit(sizes.in_use_bytes));
                 }),
        refusals_({}, member->clock),
        queue_(OwnershipQueue::Create(member)),
        base_{.member = member,
              .admission = &admission_,
              .monitor = &monitor_,
              .points = &points_,
              .readers = &readers_,
              .hashes = &hashes_,
              .snapshots = &snapshots_,
              .replies = replies_.get(),
              .tokens = &tokens_,
              .observer = &observer_,
              .rates = &rates_,
              .refusals = &refusals_,
              .shares = &shares_,
              .histories = &histories_},
        kv_(&base_),
        watch_(&base_, &senders_),
        lease_(&base_),
        cluster_(&base_),
        maintenance_(&base_),
        auth_(&base_, options.auth),
        lock_(&base_, queue_.get()),
        election_(&base_, queue_.get()),
        namespaces_(&base_),
        health_(&base_) {
    kv_.AddTo(&methods_);
    watch_.AddTo(&methods_);
    lease_.AddTo(&methods_);
    cluster_.AddTo(&methods_);
    maintenance_.AddTo(&methods_);
    auth_.AddTo(&methods_);
    lock_.AddTo(&methods_);
    election_.AddTo(&methods_);
    namespaces_.AddTo(&methods_);
    health_.AddTo(&methods_);
    admission_.Refresh();
    monitor_.Start();
  }

  ~ApiServicesImpl() override {
    Stop();
    Join();
  }

  const RpcMethods* methods() const override { return &methods_; }

  void Stop() override {
    admission_.Stop();
    auth_.Stop();
    refusals_.Stop();
    queue_->Stop();
    replies_->Stop();
    monitor_.Stop();
  }

  void Join() override {
    readers_.Stop();
    auth_.Join();
    hashes_.Stop();
    senders_.Stop();
    snapshots_.Stop();
    observer_.Stop();
  }

  ReplyBudget::Stats reply_stats() const override { return replies_->stats(); }
  std::vector<api::NamespaceStatus> namespaces() const override { return namespaces_.Statuses(); }

 private:
  RequestObserver observer_;
  Admission admission_;
  Tokens tokens_;
  ClientShares shares_;
  HistoryShares histories_;
  PointReads points_;
  WorkerPool readers_;
  WorkerPool hashes_;
  WorkerPool senders_;  // One thread: a wake-up for each batch of streams that the hub calls, not for each stream.
  WorkerPool snapshots_;
  const std::shared_ptr<ReplyBudget> replies_;  // Outlived by what has not been sent yet.
  StreamMonitor monitor_;
  NamespaceRates rates_;
  DelayedRefusals refusals_;
  const std::shared_ptr<OwnershipQueue> queue_;
  const ApiBase base_;

  KvService kv_;
  WatchService watch_;
  LeaseService lease_;
  ClusterService cluster_;
  MaintenanceService maintenance_;
  AuthService auth_;
  LockService lock_;
  ElectionService election_;
  NamespaceService namespaces_;
  HealthService health_;
  RpcMethods methods_;
};

}  // namespace

std::unique_ptr<ApiServices> ApiServices::Start(const Member* member, const Options& options) {
  return std::make_unique<ApiServicesImpl>(member, options);
}

}  // namespace keel::server
