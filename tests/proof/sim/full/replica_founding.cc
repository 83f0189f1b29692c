// Simulates how a replica gets its data directory admitted to the cluster and publishes its attributes. This replaces
// the threads of server::FoundingService and server::AttributePublisher.

#include <utility>

#include "server/cluster/founding/sponsor.h"
#include "tests/proof/sim/full/replica_parts.h"

namespace keel::sim {

absl::Status Replica::OpenFounding(const raft::InitialState& log, Parts* parts) {
  KEEL_ASSIGN_OR_RETURN(server::FoundingFile file, server::FoundingFile::Open(&disk_, ".", parts->store.get(), log));
  if (!file.record().admitted() && parts->store->members().size() == 1) {
    KEEL_RETURN_IF_ERROR(file.FoundAlone(static_cast<uint64_t>(node_), directory_.id, random_.Next()));
  }
  founding_id_ = file.id();
  if (founding_id_ != 0) {
    foundings_.OnAdmitted(node_, directory_.id, founding_id_);
  } else {
    parts->founder = std::make_unique<server::Founder>(file.Complete({.cluster_id = kClusterId,
                                                                      .member_id = id().value(),
                                                                      .directory_id = directory_.id,
                                                                      .waits_for_all = options_.waits_for_all,
                                                                      .seed = random_.Next()}),
                                                       file.record());
  }
  parts->founding = std::make_unique<server::FoundingFile>(std::move(file));
  return absl::OkStatus();
}

bool Replica::SaveFounding() {
  constexpr uint64_t kOperationsOfOneSave = 8;
  const founding::Record& record = parts_->founder->record();
  if (record.SerializeAsString() == parts_->founding->record().SerializeAsString()) return true;
  const bool crashes = faults_ && random_.Chance(options_.founding_crashes);
  if (crashes) disk_.StopAfter(random_.Below(kOperationsOfOneSave));
  const absl::Status saved = parts_->founding->Save(record);
  if (!crashes) {
    if (!saved.ok()) Fail(saved);
    return true;
  }
  ++ledger_.faults["power-cut-while-founding"];
  PowerCut(static_cast<SimDisk::Loss>(random_.Below(4)));
  host_.restart();
  return false;
}

void Replica::BeginFoundingRound() {
  server::Founder::Round round = parts_->founder->Begin(clock_->Now());
  if (!SaveFounding()) return;
  if (round.to.empty()) round.to = host_.listed_peers();
  round.to.erase(id().value());
  if (round.to.empty()) return EndFoundingRound({});
  const auto responses = std::make_shared<std::vector<founding::Response>>();
  const auto pending = std::make_shared<size_t>(round.to.size());
  for (const uint64_t peer : round.to) {
    parts_->wire->Ask(raft::MemberId(peer), Frame::kFounding, round.request.SerializeAsString(),
                      clock_->Now() + absl::Seconds(1),
                      [this, responses, pending](const absl::StatusOr<std::string>& bytes) {
                        if (bytes.ok()) responses->push_back(Wire::Parsed<founding::Response>(*bytes));
                        if (--*pending == 0) After(0, [this, responses] { EndFoundingRound(*responses); });
                      });
  }
}

void Replica::EndFoundingRound(const std::vector<founding::Response>& responses) {
  server::Founder& founder = *parts_->founder;
  founder.End(responses, clock_->Now());
  if (!SaveFounding()) return;
  if (const auto& refusal = founder.refusal(); refusal.has_value()) {
    return refusal->is_removed ? Retire(refusal->reason) : GiveUp(refusal->reason);
  }
  if (!founder.record().admitted()) {
    return After(absl::ToInt64Microseconds(founder.pause()), [this] { BeginFoundingRound(); });
  }
  founding_id_ = parts_->founding->id();
  world_.Trace(node_, " is admitted to founding ", absl::Hex(founding_id_));
  enrolled_.Reached(founder.admission() == server::Founder::Admission::kRecorded);
  foundings_.OnAdmitted(node_, directory_.id, founding_id_);
  OnMembersApplied();
  parts_->identity->Admit(founding_id_);
}

void Replica::AnswerFounding(const founding::Request& request, const std::function<void(founding::Response)>& answer) {
  if (founding_id_ == 0) {
    founding::Response response = parts_->founder->Answer(request, clock_->Now());
    if (SaveFounding()) answer(std::move(response));
    return;
  }
  const server::Sponsor sponsor{.member_id = id().value(),
                                .founding_id = founding_id_,
                                .has_leader = raft().leader() != raft::kNobody,
                                .store = &store(),
                                .proposer = parts_->proposer.get()};
  server::AnswerAsSponsor(sponsor, request, clock_->Now() + absl::Seconds(1), answer);
}

void Replica::Announce() {
  command::Command command;
  command::MemberAttributes& attributes = *command.mutable_member_attributes();
  attributes.set_member_id(id().value());
  attributes.set_name(parts_->member.name);
  attributes.set_directory_id(directory_.id);
  attributes.set_starts(directory_.starts);
  parts_->proposer->Submit(std::move(command), clock_->Now() + request_timeout(),
                           [this](const absl::StatusOr<server::ApplyResult>& result) {
                             if (!result.ok()) return After(100 * kMillisecond, [this] { Announce(); });
                             if (result->status.ok()) return;
                             const std::string why = result->status.ToString();
                             absl::IsNotFound(result->status) ? Retire(why) : GiveUp(why);
                           });
}

}  // namespace keel::sim
