#pragma once

// The Maintenance service, free of any transport (docs/protocol.md, "Maintenance").

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "proto/etcdserver_maintenance.pb.h"
#include "server/store/read/answered_hashes.h"
#include "server/store/read/snapshot_pager.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Thread-safe.
class MaintenanceHandlers {
 public:
  // `base` outlives it and every call.
  explicit MaintenanceHandlers(const ApiBase* base) : base_(base) {}

  // GET reads linearizably and leaves no entry in the log.
  void Alarm(const Call& call, const etcdserverpb::AlarmRequest& request, etcdserverpb::AlarmResponse* response,
             Done done) const;
  // Local: works without a leader. A member that is starting says so, and gives the revision that it has reached.
  void Status(const Call& call, const etcdserverpb::StatusRequest& request, etcdserverpb::StatusResponse* response,
              Done done) const;
  // Answers at once: space comes back by itself, nothing has to be defragmented.
  void Defragment(const Call& call, const etcdserverpb::DefragmentRequest& request,
                  etcdserverpb::DefragmentResponse* response, Done done) const;
  // Of everything up to the current revision; for tests.
  void Hash(const Call& call, const etcdserverpb::HashRequest& request, etcdserverpb::HashResponse* response,
            Done done) const;
  void HashKV(const Call& call, const etcdserverpb::HashKVRequest& request, etcdserverpb::HashKVResponse* response,
              Done done) const;

  // Of this member's state, whether or not there is a leader; but after a start only once there has been one. kResourceExhausted "etcdserver: too many requests" when
  // too many are being sent.
  absl::StatusOr<std::shared_ptr<SnapshotPager>> Snapshot(const Call& call, SnapshotFormat format) const;

  // On the leader only; a target that has no vote is refused.
  void MoveLeader(const Call& call, const etcdserverpb::MoveLeaderRequest& request,
                  etcdserverpb::MoveLeaderResponse* response, Done done) const;
  void Downgrade(const Call& call, const etcdserverpb::DowngradeRequest& request,
                 etcdserverpb::DowngradeResponse* response, Done done) const;

 private:
  // On the thread for it, once the member has caught up.
  void RunHash(const Call& call, Done done, absl::AnyInvocable<void(Done)> hash) const;

  const ApiBase* const base_;
  const std::shared_ptr<AnsweredHashes> answered_hashes_ = std::make_shared<AnsweredHashes>();
  const std::shared_ptr<SnapshotPager::Slots> snapshot_slots_ = std::make_shared<SnapshotPager::Slots>();
};

// Fills in the answer to Status as of now.
void FillStatus(const Member& member, etcdserverpb::StatusResponse* response);

}  // namespace keel::server
