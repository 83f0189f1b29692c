#include "server/cluster/integrity/integrity_service.h"

#include <memory>
#include <string>

#include "proto/integrity.pb.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_method.h"

namespace keel::server {

void IntegrityService::AddTo(RpcMethods* methods) {
  constexpr char kIntegrity[] = "keel.integrity.Integrity";
  using integrity::HistoryHashRequest, integrity::HistoryHashResponse;
  using integrity::StateHashesRequest, integrity::StateHashesResponse;
  AddPeerMethod<StateHashesRequest, StateHashesResponse>(
      methods, kIntegrity, "StateHashes",
      [this](const StateHashesRequest& request, absl::Time, const PeerAnswer<StateHashesResponse>& answer) {
        absl::Status status = CheckCaller(request, cluster_id_, store_.beginning());
        if (status.ok()) status = check_side_(request.ancestry());
        if (!status.ok()) return answer(status);
        StateHashesResponse response;
        for (const storage::HashSample& sample : store_.hash_samples()) {
          auto* said = response.add_samples();
          said->set_index(sample.index);
          said->set_hash(sample.hash);
        }
        answer(std::move(response));
      });
  AddPeerMethod<HistoryHashRequest, HistoryHashResponse>(
      methods, kIntegrity, "HistoryHash",
      [this](const HistoryHashRequest& request, absl::Time, const PeerAnswer<HistoryHashResponse>& answer) {
        absl::Status status = CheckCaller(request, cluster_id_, store_.beginning());
        if (status.ok()) status = check_side_(request.ancestry());
        if (!status.ok()) return answer(status);
        worker_.Run([this, revision = request.revision(), answer] {
          const auto hash = store_.HashKv(storage::Revision(revision));
          if (!hash.ok()) return answer(hash.status());
          HistoryHashResponse response;
          response.set_hash(hash->hash);
          response.set_compact_revision(hash->compact_revision.value());
          answer(std::move(response));
        });
      });
}

}  // namespace keel::server
