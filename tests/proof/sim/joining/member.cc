#include "tests/proof/sim/joining/member.h"

#include <algorithm>
#include "base/check.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/joining/standing.h"
#include "server/cluster/membership/stored_membership.h"

namespace keel::sim::join {
namespace {

raft::InitialState InitialStateOf(const Data& data) {
  raft::InitialState initial{.hard_state = data.hard_state,
                             .snapshot = data.base,
                             .last = data.base.index + data.log.size(),
                             .applied = data.state.applied.index,
                             .membership = server::FromStored(data.state.members.membership())};
  initial.hard_state.commit = std::max(initial.hard_state.commit, initial.applied);
  initial.hard_state.term = std::max(initial.hard_state.term, data.base.term);
  for (const raft::Entry& entry : data.log) {
    if (initial.term_runs.empty() || initial.term_runs.back().term != entry.id.term)
      initial.term_runs.push_back({entry.id.index, entry.id.term});
    if (entry.type != raft::EntryType::kMembership) continue;
    const raft::MembershipEntry change = *raft::DecodeMembershipEntry(entry.payload.view());
    initial.memberships.push_back({entry.id.index, change.membership, raft::Payload(change.context)});
  }
  return initial;
}

}  // namespace

Data FoundAlone(uint64_t id, const std::string& peer_url) {
  const raft::EntryId first{raft::Term(1), raft::Index(1)};
  const storage::Founding founding{.cluster_id = id,
                                   .members = {{.id = id, .peer_urls = {peer_url}, .directory = {.id = id}}}};
  return {.cluster_id = id,
          .member_id = id,
          .directory_id = id,
          .founding_id = id,
          .base = first,
          .state = {.applied = first, .members = storage::MemberBook::Found(founding, 1, id)}};
}

void RecoverAlone(uint64_t founding_id, Data* data) {
  const raft::MemberId self(data->member_id);
  data->founding_id = founding_id;
  data->hard_state.term = std::max(data->hard_state.term, data->base.term) + 1;
  data->hard_state.vote = self;
  data->log.push_back({.id = {data->hard_state.term, data->base.index + data->log.size() + 1},
                       .type = raft::EntryType::kMembership,
                       .payload = raft::EncodeMembershipEntry({.voters = {self}}, "")});
}

Member::Member(Data* data, uint64_t seed)
    : data_(*data), core_({.id = raft::MemberId(data->member_id), .seed = seed}, InitialStateOf(*data)) {}

raft::Ready Member::Drain() {
  raft::Ready outgoing;
  while (core_.HasReady()) {
    const raft::Ready ready = core_.TakeReady();
    if (ready.append.has_value()) {
      data_.hard_state = ready.append->hard_state.value_or(data_.hard_state);
      for (const raft::Entry& entry : ready.append->entries) {
        data_.log.resize(entry.id.index.value() - data_.base.index.value() - 1);
        data_.log.push_back(entry);
      }
      core_.OnAppended(ready.append->ticket);
    }
    if (ready.apply.has_value()) {
      for (raft::Index index = ready.apply->first; index <= ready.apply->last; index = index + 1) Apply(EntryAt(index));
      core_.OnApplied(ready.apply->last);
    }
    if (ready.install.has_value()) {
      data_.state = offered_;
      data_.base = offered_.applied;
      data_.log.clear();
      core_.OnSnapshotInstalled(*ready.install);
    }
    for (const raft::FetchWork& fetch : ready.fetches)
      core_.OnFetched(fetch.follower, {&EntryAt(fetch.first), &EntryAt(fetch.last) + 1});
    for (const auto* const messages : {&ready.messages, &ready.messages_after_append, &ready.feeds})
      outgoing.messages.insert(outgoing.messages.end(), messages->begin(), messages->end());
    outgoing.snapshots.insert(outgoing.snapshots.end(), ready.snapshots.begin(), ready.snapshots.end());
  }
  return outgoing;
}

void Member::OfferSnapshot(raft::MemberId from, raft::Term term, const State& state) {
  if (core_.OfferSnapshot(from, term, {state.applied, server::FromStored(state.members.membership())}))
    offered_ = state;
}

void Member::Apply(const raft::Entry& entry) {
  State& state = data_.state;
  state.applied = entry.id;
  state.digest = state.digest * 1000003 + entry.id.term.value();
  std::vector<storage::MetaWrite> unused;
  if (entry.type == raft::EntryType::kMembership) {
    const raft::MembershipEntry change = *raft::DecodeMembershipEntry(entry.payload.view());
    command::MembershipContext context;
    KEEL_CHECK(context.ParseFromString(change.context));
    std::vector<storage::MemberRecord> described;
    for (const auto& member : context.members())
      described.push_back({.id = member.id(), .peer_urls = {member.peerurls(0)}});
    storage::StoredMembership membership = server::ToStored(change.membership);
    membership.index = entry.id.index.value();
    return state.members.SetMembership(membership, described, &unused);
  }
  command::Command command;
  KEEL_CHECK(command.ParseFromString(std::string(entry.payload.view())));
  if (command.has_put()) ++state.writes;
  if (const auto& said = command.member_attributes(); command.has_member_attributes()) {
    state.members.SetAttributes(said.member_id(), said.name(), {}, {said.directory_id(), said.starts()}, &unused)
        .IgnoreError();
  }
  if (joining::LayoutChange change; command.has_lease_checkpoint() && change.ParseFromString(command.layout_change())) {
    server::ChangeLayout(change, entry.id.index.value(), state.members.All(), &state.layout);
  }
}

joining::Standing Member::StandingFor(uint64_t caller) const {
  const State& state = data_.state;
  return server::StandingOf({.cluster_id = data_.cluster_id,
                             .founding_id = data_.founding_id,
                             .raft = core_.status(),
                             .membership_index = state.members.membership().index,
                             .members = state.members.All(),
                             .layout = state.layout,
                             .caller_is_removed = state.members.removed().contains(caller)});
}

}  // namespace keel::sim::join
