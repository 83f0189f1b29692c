#include "server/store/handlers/maintenance_handlers.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/version.h"
#include "raft/membership.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/request_check.h"
#include "server/store/handlers/upgrade_handlers.h"

namespace keel::server {
namespace {

// One line of StatusResponse.errors, as the protobuf text format of an AlarmMember has it: what is zero is left out.
std::string AlarmLine(const etcdserverpb::AlarmMember& alarm) {
  const std::string member = alarm.memberid() == 0 ? "" : absl::StrCat("memberID:", alarm.memberid(), " ");
  return absl::StrCat(member, "alarm:", etcdserverpb::AlarmType_Name(alarm.alarm()), " ");
}

// One of StatusResponse.errors.
constexpr char kDiskFull[] = "etcdserver: the disk of this member is nearly full";

// After a crash the stored revision may be far behind the member's own log, whose replay needs no quorum. Status waits
// this long for the replay, and then answers anyway, so that an operator can look at a member that is stuck.
constexpr absl::Duration kReplayWaitMax = absl::Seconds(1);

absl::Status NotLeader() { return absl::FailedPreconditionError("etcdserver: not leader"); }

}  // namespace

void MaintenanceHandlers::Alarm(const Call& call, const etcdserverpb::AlarmRequest& request,
                                etcdserverpb::AlarmResponse* response, Done done) const {
  if (auto status = CheckAlarm(request); !status.ok()) return done(std::move(status));
  if (request.action() != etcdserverpb::AlarmRequest::GET) {
    command::Command command;
    *command.mutable_alarm() = request;
    command.set_by_hand(request.action() == etcdserverpb::AlarmRequest::ACTIVATE);
    return Propose(*base_->member, call, std::move(command), response, std::move(done));
  }
  auto list = [member = base_->member, wanted = request.alarm(), response,
               done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok()) return done(std::move(readable));
    for (etcdserverpb::AlarmMember& alarm : member->store->alarms()) {
      if (wanted == etcdserverpb::NONE || wanted == alarm.alarm()) *response->add_alarms() = std::move(alarm);
    }
    member->FillHeader(member->store->current_revision().value(), response->mutable_header());
    done(absl::OkStatus());
  };
  AwaitReadable(*base_->member, call, std::move(list));
}

void MaintenanceHandlers::Status(const Call& call, const etcdserverpb::StatusRequest&,
                                 etcdserverpb::StatusResponse* response, Done done) const {
  const Member& member = *base_->member;
  auto answer = [&member, response, done = std::move(done)](const absl::Status&, raft::Index) mutable {
    FillStatus(member, response);
    done(absl::OkStatus());
  };
  const raft::Index commit = member.node->commit();
  if (member.HasCaughtUp() || member.node->applied() >= commit) return answer(absl::OkStatus(), commit);
  member.node->WaitApplied(commit, std::min(call.deadline, member.clock->Now() + kReplayWaitMax), std::move(answer));
}

void FillStatus(const Member& member, etcdserverpb::StatusResponse* response) {
  const raft::CoreStatus core = member.node->status().core;
  const storage::StateSizes sizes = member.store->sizes();
  response->set_version(kProtocolVersion);
  response->set_dbsize(sizes.allocated_bytes);
  response->set_dbsizeinuse(sizes.in_use_bytes);
  response->set_dbsizequota(member.SizeLimit(sizes.in_use_bytes));
  response->set_leader(core.leader.value());
  response->set_raftindex(core.commit.value());
  response->set_raftterm(core.term.value());
  response->set_raftappliedindex(core.applied.value());
  response->set_islearner(member.IsLearner());
  if (core.observes) {
    response->set_isobserver(true);
    response->set_feeder(core.feeder.value());
  }
  response->set_storageversion(kProtocolClusterVersion);
  etcdserverpb::DowngradeInfo* const downgrade = response->mutable_downgradeinfo();  // Always present.
  if (const uint32_t target = DowngradeTarget(member.store->members()); target != 0) {
    downgrade->set_enabled(true);
    downgrade->set_targetversion(FormatVersion(target) + ".0");
  }
  if (core.leader == raft::kNobody) response->add_errors("etcdserver: no leader");
  if (!member.HasCaughtUp()) {
    response->add_errors("the member is starting: it has yet to learn from a quorum how far its state has to go");
  }
  if (const absl::Status data = member.data_health(); !data.ok()) response->add_errors(std::string(data.message()));
  if (core.room != raft::Room::kEnough) response->add_errors(kDiskFull);
  for (const auto& alarm : member.store->alarms()) response->add_errors(AlarmLine(alarm));
  member.FillHeader(member.store->current_revision().value(), response->mutable_header());
}

void MaintenanceHandlers::Defragment(const Call&, const etcdserverpb::DefragmentRequest&,
                                     etcdserverpb::DefragmentResponse*, Done done) const {
  done(absl::OkStatus());
}

void MaintenanceHandlers::RunHash(const Call& call, Done done, absl::AnyInvocable<void(Done)> hash) const {
  AwaitCaughtUp(*base_->member, call,
                [base = base_, call, done = std::move(done), hash = std::move(hash)](absl::Status caught_up) mutable {
                  if (!caught_up.ok()) return done(std::move(caught_up));
                  base->hashes->Run([call = std::move(call), done = std::move(done), hash = std::move(hash)]() mutable {
                    if (call.is_cancelled()) return done(absl::CancelledError("context canceled"));
                    hash(std::move(done));
                  });
                });
}

void MaintenanceHandlers::Hash(const Call& call, const etcdserverpb::HashRequest&, etcdserverpb::HashResponse* response,
                               Done done) const {
  RunHash(call, std::move(done), [member = base_->member, response](Done answer) {
    auto hash = member->store->HashKv(storage::Revision{0});
    if (!hash.ok()) return answer(std::move(hash).status());
    response->set_hash(hash->hash);
    member->FillHeader(member->store->current_revision().value(), response->mutable_header());
    answer(absl::OkStatus());
  });
}

void MaintenanceHandlers::HashKV(const Call& call, const etcdserverpb::HashKVRequest& request,
                                 etcdserverpb::HashKVResponse* response, Done done) const {
  RunHash(call, std::move(done),
          [member = base_->member, answered = answered_hashes_, &request, response](Done answer) {
            const auto computed = member->store->HashKv(storage::Revision{request.revision()});
            if (!computed.ok()) return answer(computed.status());
            const storage::HashResult known = answered->Answer(*computed);
            // Who names no revision wants to know how the state is now.
            const storage::HashResult& hash = request.revision() > 0 ? known : *computed;
            response->set_hash(hash.hash);
            response->set_compact_revision(hash.compact_revision.value());
            response->set_hash_revision(hash.hash_revision.value());
            member->FillHeader(member->store->current_revision().value(), response->mutable_header());
            answer(absl::OkStatus());
          });
}

absl::StatusOr<std::shared_ptr<SnapshotPager>> MaintenanceHandlers::Snapshot(const Call& call,
                                                                             SnapshotFormat format) const {
  return SnapshotPager::Create(base_, call, format, snapshot_slots_);
}

void MaintenanceHandlers::MoveLeader(const Call& call, const etcdserverpb::MoveLeaderRequest& request,
                                     etcdserverpb::MoveLeaderResponse*, Done done) const {
  const Member& member = *base_->member;
  if (member.node->leader() != raft::MemberId(member.member_id)) return done(NotLeader());
  member.node->TransferLeadership(
      raft::MemberId(request.targetid()), call.deadline, [done = std::move(done)](const absl::Status& status) mutable {
        if (status.ok()) return done(absl::OkStatus());
        if (status.message() == raft::kTargetIsObserver) {
          return done(absl::FailedPreconditionError(
              "etcdserver: bad leader transferee: the member is an observer and has no vote; promote it first"));
        }
        if (absl::IsNotFound(status)) {
          return done(absl::FailedPreconditionError("etcdserver: bad leader transferee"));
        }
        if (absl::IsFailedPrecondition(status) && status.message() == raft::kNotLeader) return done(NotLeader());
        done(absl::UnknownError("etcdserver: request timed out, leader transfer took too long"));
      });
}

void MaintenanceHandlers::Downgrade(const Call& call, const etcdserverpb::DowngradeRequest& request,
                                    etcdserverpb::DowngradeResponse* response, Done done) const {
  HandleDowngrade(*base_->member, call, request, response, std::move(done));
}

}  // namespace keel::server
