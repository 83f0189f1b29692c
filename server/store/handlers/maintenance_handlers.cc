#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/version.h"
#include "raft/membership.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/request_check.h"
#include "server/store/handlers.h"
#include "server/store/read/answered_hashes.h"
#include "server/store/read/snapshot_pager.h"
#include "server/store/store_parts.h"

namespace keel::server {
namespace {

// One line of StatusResponse.errors, as the protobuf text format of an AlarmMember has it: what is zero is left out.
std::string AlarmLine(const etcdserverpb::AlarmMember& alarm) {
  const std::string member = alarm.memberid() == 0 ? "" : absl::StrCat("memberID:", alarm.memberid(), " ");
  return absl::StrCat(member, "alarm:", etcdserverpb::AlarmType_Name(alarm.alarm()), " ");
}

// After a crash the stored revision may be far behind the member's own log, whose replay needs no quorum. Status waits
// this long for the replay, and then fails with its progress.
constexpr absl::Duration kReplayWaitMax = absl::Seconds(1);

healthpb::HealthCheckResponse::ServingStatus ServingStatusOf(const Member& member) {
  const bool serves = member.HasCaughtUp() && member.data_health().ok();
  return serves ? healthpb::HealthCheckResponse::SERVING : healthpb::HealthCheckResponse::NOT_SERVING;
}

}  // namespace

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::AlarmRequest& request,
            etcdserverpb::AlarmResponse* response, Done done) {
  if (auto status = CheckAlarm(request); !status.ok()) return done(std::move(status));
  if (request.action() != etcdserverpb::AlarmRequest::GET) {
    command::Command command;
    *command.mutable_alarm() = request;
    command.set_by_hand(request.action() == etcdserverpb::AlarmRequest::ACTIVATE);
    return Propose(*parts.member, caller, std::move(command), response, std::move(done));
  }
  auto list = [member = parts.member, wanted = request.alarm(), response,
               done = std::move(done)](absl::Status readable) mutable {
    if (!readable.ok()) return done(std::move(readable));
    for (etcdserverpb::AlarmMember& alarm : member->state->alarms()) {
      if (wanted == etcdserverpb::NONE || wanted == alarm.alarm()) *response->add_alarms() = std::move(alarm);
    }
    member->FillHeader(member->state->current_revision().value(), response->mutable_header());
    done(absl::OkStatus());
  };
  AwaitReadable(*parts.member, caller, std::move(list));
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::StatusRequest&,
            etcdserverpb::StatusResponse* response, Done done) {
  const Member& member = *parts.member;
  // Clients compute their compactions from the revision, and this member's may be far below what it has told them.
  if (!member.HasCaughtUp() && (!member.state->bootstrapped() || !member.data_health().ok()))
    return done(absl::UnavailableError("the member has yet to get its data from a leader; ask another one"));
  const raft::Index commit = member.node->commit();
  auto answer = [&member, response, commit, done = std::move(done)](const absl::Status& waited, raft::Index) mutable {
    if (!waited.ok()) {
      return done(absl::UnavailableError(absl::StrCat("the member is replaying its log, and has applied entry ",
                                                      member.node->applied().value(), " of ", commit.value(), "; ask again")));
    }
    FillStatus(member, response);
    done(absl::OkStatus());
  };
  if (member.HasCaughtUp() || member.node->applied() >= commit) return answer(absl::OkStatus(), commit);
  member.node->WaitApplied(commit, std::min(caller.deadline, member.clock->Now() + kReplayWaitMax), std::move(answer));
}

void FillStatus(const Member& member, etcdserverpb::StatusResponse* response) {
  const raft::CoreStatus core = member.node->status().core;
  const storage::StateSizes sizes = member.state->sizes();
  response->set_version(kProtocolVersion);
  // Clients take the difference for free space, which compression must not make negative.
  response->set_dbsize(std::max(sizes.allocated_bytes, sizes.in_use_bytes));
  response->set_dbsizeinuse(sizes.in_use_bytes);
  response->set_dbsizequota(member.SizeLimit(sizes.in_use_bytes));
  response->set_leader(core.leader.value());
  response->set_raftindex(core.commit.value());
  response->set_raftterm(core.term.value());
  response->set_raftappliedindex(core.applied.value());
  response->set_islearner(member.IsLearner());
  response->set_zone(member.zone);
  if (core.observes) {
    response->set_isobserver(true);
    response->set_feeder(core.feeder.value());
  }
  response->set_storageversion(kProtocolClusterVersion);
  etcdserverpb::DowngradeInfo* const downgrade = response->mutable_downgradeinfo();  // Always present.
  if (const uint32_t target = DowngradeTarget(member.state->members()); target != 0) {
    downgrade->set_enabled(true);
    downgrade->set_targetversion(FormatVersion(target) + ".0");
  }
  if (core.leader == raft::kNobody) response->add_errors(errors::kNoLeader.text);
  if (!member.HasCaughtUp()) {
    response->add_errors("the member is starting: it has yet to learn from a quorum how far its state has to go");
  }
  if (const absl::Status data = member.data_health(); !data.ok()) response->add_errors(std::string(data.message()));
  if (core.room != raft::Room::kEnough) response->add_errors(errors::kDiskNearlyFull.text);
  for (const auto& alarm : member.state->alarms()) response->add_errors(AlarmLine(alarm));
  member.FillHeader(member.state->current_revision().value(), response->mutable_header());
}

// Space comes back by itself, so there is nothing to do.
void Handle(const StoreParts&, const Caller&, const etcdserverpb::DefragmentRequest&, etcdserverpb::DefragmentResponse*,
            Done done) {
  done(absl::OkStatus());
}

static void RunHash(const StoreParts& parts, const Caller& caller, Done done, absl::AnyInvocable<void(Done)> hash) {
  AwaitCaughtUp(
      *parts.member, caller,
      [parts = &parts, caller, done = std::move(done), hash = std::move(hash)](absl::Status caught_up) mutable {
        if (!caught_up.ok()) return done(std::move(caught_up));
        parts->hashes->Run([caller = std::move(caller), done = std::move(done), hash = std::move(hash)]() mutable {
          if (caller.is_cancelled()) return done(absl::CancelledError("context canceled"));
          hash(std::move(done));
        });
      });
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::HashRequest&,
            etcdserverpb::HashResponse* response, Done done) {
  RunHash(parts, caller, std::move(done), [member = parts.member, response](Done answer) {
    auto hash = member->state->HashKv(storage::Revision{0});
    if (!hash.ok()) return answer(std::move(hash).status());
    response->set_hash(hash->hash);
    member->FillHeader(member->state->current_revision().value(), response->mutable_header());
    answer(absl::OkStatus());
  });
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::HashKVRequest& request,
            etcdserverpb::HashKVResponse* response, Done done) {
  RunHash(parts, caller, std::move(done),
          [member = parts.member, answered = parts.answered_hashes, &request, response](Done answer) {
            const auto computed = member->state->HashKv(storage::Revision{request.revision()});
            if (!computed.ok()) return answer(computed.status());
            const storage::HashResult known = answered->Answer(*computed);
            // Who names no revision wants to know how the state is now.
            const storage::HashResult& hash = request.revision() > 0 ? known : *computed;
            response->set_hash(hash.hash);
            response->set_compact_revision(hash.compact_revision.value());
            response->set_hash_revision(hash.hash_revision.value());
            member->FillHeader(member->state->current_revision().value(), response->mutable_header());
            answer(absl::OkStatus());
          });
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::SnapshotRequest&, SnapshotSource* source,
            Done done) {
  auto pager = SnapshotPager::Create(&parts, caller, source->format, parts.snapshot_slots);
  if (!pager.ok()) return done(pager.status());
  source->next = [pager = *std::move(pager)](PieceSource::PieceDone take) {
    auto response = std::make_shared<etcdserverpb::SnapshotResponse>();
    pager->Next(response.get(), [response, take = std::move(take)](absl::StatusOr<bool> last) mutable {
      if (!last.ok()) return take(std::move(last).status());
      take(PieceSource::Piece{.message = Payload(response->SerializeAsString()), .last = *last});
    });
  };
  done(absl::OkStatus());
}

void Handle(const StoreParts& parts, const Caller& caller, const etcdserverpb::MoveLeaderRequest& request,
            etcdserverpb::MoveLeaderResponse*, Done done) {
  const Member& member = *parts.member;
  if (member.node->leader() != raft::MemberId(member.member_id)) return done(errors::kNotLeader());
  member.node->TransferLeadership(
      raft::MemberId(request.targetid()), caller.deadline,
      [done = std::move(done)](const absl::Status& status) mutable {
        if (status.ok()) return done(absl::OkStatus());
        if (status.message() == raft::kTargetIsObserver) {
          return done(errors::kBadTransferee(": the member is an observer and has no vote; promote it first"));
        }
        if (absl::IsNotFound(status)) {
          return done(errors::kBadTransferee());
        }
        if (absl::IsFailedPrecondition(status) && status.message() == raft::kNotLeader)
          return done(errors::kNotLeader());
        done(errors::kTransferTimedOut());
      });
}

void Handle(const StoreParts& parts, const Caller&, const api::ScrubRequest&, api::ScrubResponse* response, Done done) {
  const Member& member = *parts.member;
  member.scrub([&member, response, done = std::move(done)](const absl::StatusOr<ScrubResult>& result) mutable {
    if (!result.ok()) return done(result.status());
    member.FillHeader(0, response->mutable_header());
    response->set_bytes_read(result->bytes);
    response->set_damage(result->damage);
    done(absl::OkStatus());
  });
}

void Handle(const StoreParts& parts, const Caller&, const healthpb::HealthCheckRequest& request,
            healthpb::HealthCheckResponse* response, Done done) {
  if (!request.service().empty()) return done(absl::NotFoundError("unknown service"));
  response->set_status(ServingStatusOf(*parts.member));
  done(absl::OkStatus());
}

void Handle(const StoreParts& parts, const Caller&, const healthpb::HealthListRequest&,
            healthpb::HealthListResponse* response, Done done) {
  (*response->mutable_statuses())[""].set_status(ServingStatusOf(*parts.member));
  done(absl::OkStatus());
}

// The stream has one message, and then stays open. Until the member has caught up it says nothing, which clients take
// for a connection that is not ready.
void Handle(const StoreParts& parts, const Caller& caller, const healthpb::HealthCheckRequest& request,
            PieceSource* source, Done done) {
  using Response = healthpb::HealthCheckResponse;
  Response response;
  response.set_status(request.service().empty() ? Response::SERVING : Response::SERVICE_UNKNOWN);
  source->next = [response, is_sent = false](PieceSource::PieceDone take) mutable {
    if (!std::exchange(is_sent, true)) take(PieceSource::Piece{.message = Payload(response.SerializeAsString())});
  };
  AwaitStart(*parts.member, caller, std::move(done));
}

}  // namespace keel::server
