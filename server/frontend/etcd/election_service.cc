#include "server/frontend/etcd/election_service.h"

#include <memory>
#include <utility>

#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/etcd/stream_handler.h"
#include "server/store/apply/request_check.h"

namespace keel::server {
namespace {

using v3electionpb::CampaignRequest;
using v3electionpb::CampaignResponse;
using v3electionpb::LeaderRequest;
using v3electionpb::LeaderResponse;
using v3electionpb::ProclaimRequest;
using v3electionpb::ProclaimResponse;
using v3electionpb::ResignRequest;
using v3electionpb::ResignResponse;

constexpr RpcName ElectionRpc(const char* method) { return {"v3electionpb.Election", method, /*hides_codes=*/true}; }

// Takes the next leader when the one before has left, so a slow client skips values instead of gathering them.
class ObserveHandler final : public StreamHandler {
 public:
  using StreamHandler::StreamHandler;

  void Start(ElectionApi* api, const LeaderRequest& request) {
    {
      absl::MutexLock lock(&mu_);
      if (ended_) return;
      observation_ = api->Observe(request);
    }
    OnRoom();
  }

 private:
  void OnRoom() override {
    const std::shared_ptr<Observation> observation = Observed();
    if (observation == nullptr) return;
    observation->Next([this, self = shared_from_this()](absl::StatusOr<LeaderResponse> leader) {
      if (!leader.ok()) return End(leader.status());
      if (Send(ToPayload(*leader))) OnRoom();
    });
  }
  void OnEnding() override {
    {
      absl::MutexLock lock(&mu_);
      ended_ = true;
    }
    if (const std::shared_ptr<Observation> observation = Observed()) observation->Cancel();
  }
  std::shared_ptr<Observation> Observed() {
    absl::MutexLock lock(&mu_);
    return observation_;
  }

  absl::Mutex mu_;
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  std::shared_ptr<Observation> observation_ ABSL_GUARDED_BY(mu_);  // Null: not admitted.
};

}  // namespace

void ElectionService::AddTo(RpcMethods* methods) {
  AddCampaign(methods);
  AddProclaim(methods);
  AddUnary<LeaderRequest, LeaderResponse>(methods, base_, ElectionRpc("Leader"),
                                          [this](const Call&, const LeaderRequest& request, LeaderResponse* response,
                                                 Done done) { api_.Leader(request, Fill(response, std::move(done))); });
  AddUnary<ResignRequest, ResignResponse>(
      methods, base_, ElectionRpc("Resign"),
      [this](const Call& call, const ResignRequest& request, ResignResponse* response, Done done) {
        api_.Resign(request, Fill(response, std::move(done)), call.caller());
      });
  AddServerStream<LeaderRequest, ObserveHandler>(
      methods, base_, ElectionRpc("Observe"), CallClass::kStream,
      [this](ObserveHandler& handler, const Call&, const LeaderRequest& request) { handler.Start(&api_, request); });
}

void ElectionService::AddCampaign(RpcMethods* methods) {
  AddPatient<CampaignRequest, CampaignResponse>(
      methods, base_, ElectionRpc("Campaign"),
      [this](const Call& call, const CampaignRequest& request, CampaignResponse* response,
             Done done) -> std::shared_ptr<PendingCall> {
        const int64_t cost = QueueCost(request.name(), request.value(), request.lease());
        if (const absl::Status status = base_->admission->AdmitBytes(cost); !status.ok()) {
          base_->admission->RefuseBytes(AsUnknown(status), std::move(done));
          return nullptr;
        }
        return api_.Campaign(request, Fill(response, std::move(done)), call.caller());
      });
}

void ElectionService::AddProclaim(RpcMethods* methods) {
  AddUnary<ProclaimRequest, ProclaimResponse>(
      methods, base_, ElectionRpc("Proclaim"),
      [this](const Call& call, const ProclaimRequest& request, ProclaimResponse* response, Done done) {
        etcdserverpb::PutRequest put;
        put.set_key(request.leader().key());
        put.set_value(request.value());
        if (const absl::Status status = base_->admission->AdmitBytes(QuotaCost(put)); !status.ok()) {
          return base_->admission->RefuseBytes(AsUnknown(status), std::move(done));
        }
        api_.Proclaim(request, Fill(response, std::move(done)), call.caller());
      });
}

}  // namespace keel::server
