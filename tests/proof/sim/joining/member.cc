#include "tests/proof/sim/joining/member.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "server/cluster/healing/standing.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/membership/stored_membership.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::sim::join {
namespace {

raft::InitialState InitialStateOf(const Data& data, const joining::Ancestry& ancestry = {}) {
  raft::InitialState initial{.hard_state = data.hard_state,
                             .snapshot = data.base,
                             .last = data.base.index + data.log.size(),
                             .applied = data.state.applied.index,
                             .membership = server::FromStored(data.state.members.membership())};
  initial.hard_state.commit = std::max(std::min(initial.hard_state.commit, initial.last), initial.applied);
  initial.hard_state.term = std::max(initial.hard_state.term, data.base.term);
  for (const raft::Entry& entry : data.log) {
    if (initial.term_runs.empty() || initial.term_runs.back().term != entry.id.term)
      initial.term_runs.push_back({entry.id.index, entry.id.term});
    if (entry.type != raft::EntryType::kMembership) continue;
    const raft::MembershipEntry change = *raft::DecodeMembershipEntry(entry.payload.view());
    initial.memberships.push_back({entry.id.index, change.membership, raft::Payload(change.context)});
  }
  server::RecallCommit(ancestry, &initial);
  return initial;
}

joining::Standing Identify(const Data& data) {
  joining::Standing standing;
  standing.set_cluster_id(data.cluster_id);
  standing.set_member_id(data.member_id);
  standing.set_directory_id(data.directory_id);
  standing.set_founding_id(data.founding_id);
  standing.set_is_outside(data.founding_id == 0);
  standing.set_is_outdated(data.is_marked_outdated);
  const State& state = data.state;
  server::DescribeState(
      {state.applied.index.value(), state.members.membership().index, state.members.All(), state.layout}, &standing);
  return standing;
}

joining::Standing WithLossToken(const Data& data, joining::Standing standing) {
  if (standing.log() == joining::Standing::DOUBTFUL && standing.membership_index() == 0 &&
      standing.state() == joining::Standing::SOUND)
    standing.set_state(joining::Standing::MISSING);
  if (standing.log() != joining::Standing::SOUND)
    standing.set_loss_token(absl::StrCat("loss-", data.directory_id, "-", data.incidents, "-", standing.log()));
  return standing;
}

}  // namespace

void Reconcile(Data* data) {
  const raft::EntryId applied = data->state.applied;
  if (applied == data->base || std::ranges::count(data->log, applied, &raft::Entry::id) > 0) return;
  data->log.clear();
  data->base = applied;
  if (data->hard_state.term < applied.term)
    data->hard_state = {.term = applied.term, .abstains = data->hard_state.abstains};
  data->hard_state.commit = applied.index;
}

std::vector<int64_t> WritesInLog(const Data& data) {
  std::vector<int64_t> writes;
  for (const raft::Entry& entry : data.log) {
    command::Command command;
    if (entry.type == raft::EntryType::kCommand && command.ParseFromString(std::string(entry.payload.view())) &&
        command.has_put())
      writes.push_back(command.put().lease());
  }
  return writes;
}

joining::Standing StandingAtRest(Data data, bool has_log_volume, bool has_state_volume) {
  const raft::Index synced = data.base.index + data.log.size();
  if (!has_log_volume) {
    data.log.clear();
    data.base = {};
  }
  if (data.state.applied.index < data.base.index) has_state_volume = false;
  if (has_state_volume && !data.state_is_damaged) {
    Reconcile(&data);
  } else {
    data.state = {};
  }
  joining::Standing standing = Identify(data);
  const raft::InitialState initial = InitialStateOf(data);
  const raft::Membership& newest =
      initial.memberships.empty() ? initial.membership : initial.memberships.back().membership;
  server::DescribeLog(data.base.index, data.log.empty() ? data.base : data.log.back().id, newest, &standing);
  const raft::EntryId applied = data.state.applied;
  *standing.mutable_ancestry() = data.log_is_damaged || data.log.empty() || applied.index == raft::Index(0)
                                     ? server::AncestryOfLog({{{applied.index, applied.term}}}, applied.index)
                                     : server::AncestryOfLog(initial.term_runs, initial.hard_state.commit);
  standing.set_waits(true);
  standing.set_synced_index(synced.value());
  if (data.state_is_damaged) standing.set_state(joining::Standing::DAMAGED);
  if (!has_state_volume) standing.set_state(joining::Standing::MISSING);
  if (data.hard_state.abstains && !newest.IsObserver(raft::MemberId(data.member_id)))
    standing.set_log(joining::Standing::DOUBTFUL);
  if (data.log_is_damaged) standing.set_log(joining::Standing::DAMAGED);
  if (!has_log_volume) standing.set_log(joining::Standing::MISSING);
  return WithLossToken(data, standing);
}

Data FoundAlone(uint64_t id, const std::string& peer_url) {
  const raft::EntryId first{raft::Term(1), raft::Index(1)};
  const storage::Founding founding{.cluster_id = id,
                                   .members = {{.id = id, .peer_urls = {peer_url}, .directory = {.id = id}}}};
  const State state{.applied = first, .members = storage::MemberBook::Found(founding, 1, id)};
  return {.cluster_id = id,
          .member_id = id,
          .directory_id = id,
          .founding_id = id,
          .base = first,
          .state = state,
          .flushed = state};
}

void RecoverAlone(Data* data) {
  const raft::MemberId self(data->member_id);
  data->hard_state.term = std::max(data->hard_state.term, data->base.term) + 1;
  data->hard_state.vote = self;
  data->log.push_back({.id = {data->hard_state.term, data->base.index + data->log.size() + 1},
                       .type = raft::EntryType::kMembership,
                       .payload = raft::EncodeMembershipEntry({.voters = {self}}, "")});
}

Member::Member(Data* data, joining::Record* record, uint64_t seed)
    : data_(*data),
      record_(*record),
      core_({.id = raft::MemberId(data->member_id), .seed = seed, .awaits_all_voters = true},
            InitialStateOf(*data, record->ancestry())) {}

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
      data_.state = data_.flushed = offered_;
      data_.base = offered_.applied;
      NoteCommitted(offered_.applied);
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
  NoteCommitted(entry.id);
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
  if (command.has_put()) state.writes.push_back(command.put().lease());
  if (const auto& said = command.member_attributes(); command.has_member_attributes()) {
    state.members.SetAttributes(said.member_id(), said.name(), {}, {said.directory_id(), said.starts()}, &unused)
        .IgnoreError();
  }
  if (joining::LayoutChange change; command.has_lease_checkpoint() && change.ParseFromString(command.layout_change())) {
    server::ChangeLayout(change, entry.id.index.value(), state.members.All(), &state.layout);
  }
}

void Member::NoteCommitted(raft::EntryId id) {
  server::ExtendAncestry(server::AncestryOfLog({{{id.index, id.term}}}, id.index).terms(0), record_.mutable_ancestry());
}

joining::Standing Member::StandingFor(uint64_t caller) const {
  joining::Standing standing = Identify(data_);
  server::DescribeRaft(core_.status(), &standing);
  standing.set_caller_is_removed(data_.state.members.removed().contains(caller));
  return WithLossToken(data_, standing);
}

}  // namespace keel::sim::join
