#include "keel/maintenance.h"

#include <utility>

#include "base/status_macros.h"
#include "client/src/convert.h"
#include "client/src/snapshot_file.h"
#include "client/src/stream_call.h"
#include "client/src/unary_call.h"

namespace keel {
namespace {

using client::Await;
using client::Connection;
using client::kRead;
using client::kWrite;
using etcdserverpb::AlarmRequest;
using etcdserverpb::DowngradeRequest;
using MaintenanceStub = etcdserverpb::Maintenance::Stub;

CallOptions At(std::string_view endpoint, const CallOptions& call) {
  CallOptions at = call;
  if (!endpoint.empty()) at.endpoint = std::string(endpoint);
  return at;
}

template <auto kRpc, typename Response, typename Fill, typename Convert>
void CallMaintenance(client::Core& core, const client::CallTraits& traits, const CallOptions& options, Fill fill,
                     Convert convert, Callback<Response> done) {
  client::StartCall<&Connection::maintenance, kRpc, Response>(
      core, traits, options,
      [&](auto* request) {
        fill(request);
        return absl::OkStatus();
      },
      convert, std::move(done));
}

void CallAlarm(client::Core& core, AlarmRequest::AlarmAction action, const Alarm& alarm, const CallOptions& call,
               Callback<AlarmResponse> done) {
  // Setting or clearing an alarm twice is the same as once, and the answer of the second tells too.
  CallMaintenance<&MaintenanceStub::AsyncAlarm, AlarmResponse>(
      core, action == AlarmRequest::GET ? kRead : client::kHarmlessWrite, call,
      [&](AlarmRequest* request) {
        request->set_action(action);
        request->set_memberid(alarm.member_id);
        request->set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
      },
      client::kByFromProto, std::move(done));
}

using SnapshotCall = client::StreamCall<etcdserverpb::SnapshotRequest, etcdserverpb::SnapshotResponse>;

// etcd and members of the first release ignore this metadata, and send the one format that they have.
constexpr char kSnapshotFormatKey[] = "keel-snapshot-format";
constexpr char kSnapshotMethod[] = "/etcdserverpb.Maintenance/Snapshot";

std::unique_ptr<SnapshotCall::Reader> OpenKeelSnapshot(const Connection& connection, grpc::ClientContext* context) {
  context->AddMetadata(kSnapshotFormatKey, "keel");
  return client::PrepareUnparsedStream<etcdserverpb::SnapshotRequest>(connection, context, kSnapshotMethod);
}

std::unique_ptr<SnapshotCall::Reader> OpenEtcdSnapshot(const Connection& connection, grpc::ClientContext* context) {
  context->AddMetadata(kSnapshotFormatKey, "etcd");
  return client::PrepareUnparsedStream<etcdserverpb::SnapshotRequest>(connection, context, kSnapshotMethod);
}

void StartSnapshot(client::Core& core, SnapshotCall::Method open, const CallOptions& call,
                   std::function<void(SnapshotChunk, Taken)> sink, std::function<void(absl::Status)> done) {
  auto stream = std::make_unique<SnapshotCall>(
      core.shared_from_this(), call, open,
      [sink = std::move(sink)](etcdserverpb::SnapshotResponse& piece, Taken taken) {
        sink(SnapshotChunk{.remaining_bytes = piece.remaining_bytes(),
                           .blob = std::move(*piece.mutable_blob()),
                           .version = piece.version()},
             std::move(taken));
      },
      [done = std::move(done)](absl::Status status, bool) { done(std::move(status)); });
  stream.release()->Start();  // It owns itself from here.
}

absl::Status AwaitSnapshot(client::Core& core, SnapshotCall::Method open, const CallOptions& call,
                           const std::function<absl::Status(const SnapshotChunk&)>& sink) {
  return client::AwaitStream<SnapshotChunk, absl::Status>(
      [&](auto async_sink, auto done) { StartSnapshot(core, open, call, std::move(async_sink), std::move(done)); },
      sink);
}

absl::StatusOr<SavedSnapshot> SaveSnapshotTo(client::Core& core, SnapshotCall::Method open, const CallOptions& call,
                                             const std::string& path, const Maintenance::SnapshotProgress& progress) {
  client::SnapshotFile file(path);
  KEEL_RETURN_IF_ERROR(file.Open());
  SavedSnapshot saved;
  KEEL_RETURN_IF_ERROR(AwaitSnapshot(core, open, call, [&](const SnapshotChunk& chunk) {
    if (!chunk.version.empty()) saved.version = chunk.version;
    // A bbolt file begins with the number of its first page, Keel's format with letters.
    if (file.bytes() == 0) saved.is_etcd_database = chunk.blob.starts_with('\0');
    const absl::Status appended = file.Append(chunk.blob);
    if (appended.ok() && progress) progress(file.bytes(), chunk.remaining_bytes);
    return appended;
  }));
  KEEL_RETURN_IF_ERROR(file.Finish());
  saved.bytes = file.bytes();
  return saved;
}

}  // namespace

void Maintenance::StatusAsync(std::string_view endpoint, const CallOptions& call, Callback<StatusResponse> done) {
  CallMaintenance<&MaintenanceStub::AsyncStatus, StatusResponse>(
      core_, kRead, At(endpoint, call), [](etcdserverpb::StatusRequest*) {}, client::kByFromProto, std::move(done));
}

void Maintenance::HashKvAsync(std::string_view endpoint, int64_t revision, const CallOptions& call,
                              Callback<HashKvResponse> done) {
  CallMaintenance<&MaintenanceStub::AsyncHashKV, HashKvResponse>(
      core_, kRead, At(endpoint, call), [&](etcdserverpb::HashKVRequest* request) { request->set_revision(revision); },
      [](etcdserverpb::HashKVResponse& r) {
        return HashKvResponse{.header = client::FromProto(r.header()),
                              .hash = r.hash(),
                              .compact_revision = r.compact_revision(),
                              .hash_revision = r.hash_revision()};
      },
      std::move(done));
}

void Maintenance::HashAsync(std::string_view endpoint, const CallOptions& call, Callback<HashResponse> done) {
  CallMaintenance<&MaintenanceStub::AsyncHash, HashResponse>(
      core_, kRead, At(endpoint, call), [](etcdserverpb::HashRequest*) {},
      [](etcdserverpb::HashResponse& r) {
        return HashResponse{.header = client::FromProto(r.header()), .hash = r.hash()};
      },
      std::move(done));
}

void Maintenance::DefragmentAsync(std::string_view endpoint, const CallOptions& call,
                                  Callback<DefragmentResponse> done) {
  CallMaintenance<&MaintenanceStub::AsyncDefragment, DefragmentResponse>(
      core_, kWrite, At(endpoint, call), [](etcdserverpb::DefragmentRequest*) {},
      [](etcdserverpb::DefragmentResponse& r) { return DefragmentResponse{.header = client::FromProto(r.header())}; },
      std::move(done));
}

void Maintenance::AlarmsAsync(const CallOptions& call, Callback<AlarmResponse> done) {
  CallAlarm(core_, AlarmRequest::GET, Alarm{}, call, std::move(done));
}

void Maintenance::ActivateAlarmAsync(const Alarm& alarm, const CallOptions& call, Callback<AlarmResponse> done) {
  CallAlarm(core_, AlarmRequest::ACTIVATE, alarm, call, std::move(done));
}

void Maintenance::DisarmAlarmAsync(const Alarm& alarm, const CallOptions& call, Callback<AlarmResponse> done) {
  CallAlarm(core_, AlarmRequest::DEACTIVATE, alarm, call, std::move(done));
}

void Maintenance::MoveLeaderAsync(std::string_view endpoint, uint64_t target_member, const CallOptions& call,
                                  Callback<MoveLeaderResponse> done) {
  CallMaintenance<&MaintenanceStub::AsyncMoveLeader, MoveLeaderResponse>(
      core_, client::kHarmlessWrite, At(endpoint, call),
      [&](etcdserverpb::MoveLeaderRequest* request) { request->set_targetid(target_member); },
      [](etcdserverpb::MoveLeaderResponse& r) { return MoveLeaderResponse{.header = client::FromProto(r.header())}; },
      std::move(done));
}

void Maintenance::DowngradeAsync(DowngradeAction action, std::string_view version, const CallOptions& call,
                                 Callback<DowngradeResponse> done) {
  CallMaintenance<&MaintenanceStub::AsyncDowngrade, DowngradeResponse>(
      core_, kWrite, call,
      [&](DowngradeRequest* request) {
        request->set_action(static_cast<DowngradeRequest::DowngradeAction>(action));
        request->set_version(std::string(version));
      },
      [](etcdserverpb::DowngradeResponse& r) {
        return DowngradeResponse{.header = client::FromProto(r.header()), .version = r.version()};
      },
      std::move(done));
}

void Maintenance::UpgradeStatusAsync(std::string_view endpoint, const CallOptions& call,
                                     Callback<UpgradeStatusResponse> done) {
  client::StartCall<&Connection::keel_cluster, &api::Cluster::Stub::AsyncUpgradeStatus, UpgradeStatusResponse>(
      core_, kRead, At(endpoint, call), [](api::UpgradeStatusRequest*) { return absl::OkStatus(); },
      [](api::UpgradeStatusResponse& r) {
        UpgradeStatusResponse status{.header = client::FromProto(r.header()),
                                     .cluster_version = r.cluster_version(),
                                     .downgrade_target = r.downgrade_target()};
        for (const auto& member : r.members()) {
          status.members.push_back({.id = member.id(),
                                    .name = member.name(),
                                    .version = member.version(),
                                    .answers = member.answers(),
                                    .ready_for_downgrade = member.ready_for_downgrade()});
        }
        for (const auto& feature : r.features()) {
          status.features.push_back(
              {.name = feature.name(), .since_version = feature.since_version(), .available = feature.available()});
        }
        return status;
      },
      std::move(done));
}

absl::StatusOr<UpgradeStatusResponse> Maintenance::UpgradeStatus(std::string_view endpoint, const CallOptions& call) {
  return Await<UpgradeStatusResponse>([&](auto done) { UpgradeStatusAsync(endpoint, call, std::move(done)); });
}

void Maintenance::ScrubAsync(std::string_view endpoint, const CallOptions& call, Callback<ScrubResponse> done) {
  client::StartCall<&Connection::keel_cluster, &api::Cluster::Stub::AsyncScrub, ScrubResponse>(
      core_, kWrite, At(endpoint, call), [](api::ScrubRequest*) { return absl::OkStatus(); },
      [](api::ScrubResponse& r) {
        return ScrubResponse{
            .header = client::FromProto(r.header()), .bytes_read = r.bytes_read(), .damage = r.damage()};
      },
      std::move(done));
}

absl::StatusOr<ScrubResponse> Maintenance::Scrub(std::string_view endpoint, const CallOptions& call) {
  return Await<ScrubResponse>([&](auto done) { ScrubAsync(endpoint, call, std::move(done)); });
}

absl::StatusOr<StatusResponse> Maintenance::Status(std::string_view endpoint, const CallOptions& call) {
  return Await<StatusResponse>([&](auto done) { StatusAsync(endpoint, call, std::move(done)); });
}

absl::StatusOr<HashKvResponse> Maintenance::HashKv(std::string_view endpoint, int64_t revision,
                                                   const CallOptions& call) {
  return Await<HashKvResponse>([&](auto done) { HashKvAsync(endpoint, revision, call, std::move(done)); });
}

absl::StatusOr<HashResponse> Maintenance::Hash(std::string_view endpoint, const CallOptions& call) {
  return Await<HashResponse>([&](auto done) { HashAsync(endpoint, call, std::move(done)); });
}

absl::StatusOr<DefragmentResponse> Maintenance::Defragment(std::string_view endpoint, const CallOptions& call) {
  return Await<DefragmentResponse>([&](auto done) { DefragmentAsync(endpoint, call, std::move(done)); });
}

absl::StatusOr<AlarmResponse> Maintenance::Alarms(const CallOptions& call) {
  return Await<AlarmResponse>([&](auto done) { AlarmsAsync(call, std::move(done)); });
}

absl::StatusOr<AlarmResponse> Maintenance::ActivateAlarm(const Alarm& alarm, const CallOptions& call) {
  return Await<AlarmResponse>([&](auto done) { ActivateAlarmAsync(alarm, call, std::move(done)); });
}

absl::StatusOr<AlarmResponse> Maintenance::DisarmAlarm(const Alarm& alarm, const CallOptions& call) {
  return Await<AlarmResponse>([&](auto done) { DisarmAlarmAsync(alarm, call, std::move(done)); });
}

absl::StatusOr<MoveLeaderResponse> Maintenance::MoveLeader(std::string_view endpoint, uint64_t target_member,
                                                           const CallOptions& call) {
  return Await<MoveLeaderResponse>([&](auto done) { MoveLeaderAsync(endpoint, target_member, call, std::move(done)); });
}

absl::StatusOr<DowngradeResponse> Maintenance::Downgrade(DowngradeAction action, std::string_view version,
                                                         const CallOptions& call) {
  return Await<DowngradeResponse>([&](auto done) { DowngradeAsync(action, version, call, std::move(done)); });
}

void Maintenance::SnapshotAsync(std::string_view endpoint, std::function<void(SnapshotChunk, Taken)> sink,
                                const CallOptions& call, std::function<void(absl::Status)> done) {
  StartSnapshot(core_, OpenKeelSnapshot, At(endpoint, call), std::move(sink), std::move(done));
}

absl::Status Maintenance::Snapshot(std::string_view endpoint,
                                   const std::function<absl::Status(const SnapshotChunk&)>& sink,
                                   const CallOptions& call) {
  return AwaitSnapshot(core_, OpenKeelSnapshot, At(endpoint, call), sink);
}

absl::StatusOr<SavedSnapshot> Maintenance::SaveSnapshot(std::string_view endpoint, const std::string& path,
                                                        const SnapshotProgress& progress, const CallOptions& call) {
  return SaveSnapshotTo(core_, OpenKeelSnapshot, At(endpoint, call), path, progress);
}

absl::StatusOr<SavedSnapshot> Maintenance::SaveEtcdSnapshot(std::string_view endpoint, const std::string& path,
                                                            const SnapshotProgress& progress, const CallOptions& call) {
  return SaveSnapshotTo(core_, OpenEtcdSnapshot, At(endpoint, call), path, progress);
}

}  // namespace keel
