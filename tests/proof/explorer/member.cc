#include "tests/proof/explorer/member.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "raft/fingerprint.h"
#include "raft/membership.h"
#include "raft/wire.h"
#include "tests/proof/scenarios/text.h"

namespace keel::explorer {
namespace {

constexpr int kElectionTicks = 3;

std::vector<raft::MembershipRecord> MembershipsIn(const LogImage& log) {
  std::vector<raft::MembershipRecord> records;
  for (const Entry& entry : log.entries()) {
    if (entry.type != EntryType::kMembership) continue;
    auto decoded = raft::DecodeMembershipEntry(entry.payload.view());
    KEEL_CHECK_OK(decoded);
    records.push_back({entry.id.index, std::move(decoded->membership), raft::Payload(std::move(decoded->context))});
  }
  return records;
}

std::string Bytes(const Parcel& parcel) {
  if (const auto* message = std::get_if<Message>(&parcel.what)) {
    raftpb::Message pb;
    raft::EncodeMessage(*message, &pb);
    return pb.SerializeAsString();
  }
  std::string bytes = "snapshot";
  raft::Fingerprint sink(&bytes);
  sink(parcel.from, parcel.to, parcel.term, std::get<SnapshotMeta>(parcel.what));
  return bytes;
}

}  // namespace

std::string Text(const Parcel& parcel) {
  if (const auto* message = std::get_if<Message>(&parcel.what)) return raft::scenario::Text(*message);
  const SnapshotMeta& meta = std::get<SnapshotMeta>(parcel.what);
  return absl::StrCat(parcel.from.value(), "->", parcel.to.value(), " term=", parcel.term.value(),
                      " Snapshot last=", raft::scenario::Text(meta.last),
                      " members=", raft::scenario::Text(meta.membership));
}

void Member::OnWriteQueued(const StableBatch& batch) { written.Write(batch.entries); }

absl::Status Member::Append(const StableBatch& batch) {
  if (batch.hard_state) hard_state = *batch.hard_state;
  durable.Write(batch.entries);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Entry>> Member::Read(Index first, Index /*last*/, size_t /*bytes_max*/) const {
  if (first <= durable.base().index || first > durable.last().index) return absl::NotFoundError("no such entry");
  return std::vector<Entry>{durable.At(first)};
}

absl::Status Member::TruncatePrefix(Index through) {
  durable.TruncatePrefix(through);
  written.TruncatePrefix(through);
  return absl::OkStatus();
}

absl::Status Member::ResetTo(EntryId last) {
  durable.Reset(last);
  written.Reset(last);
  return absl::OkStatus();
}

absl::Status Member::Apply(std::span<const Entry> entries) {
  for (const Entry& entry : entries) {
    KEEL_CHECK(durable.Covers(entry.id)) << "apply is ahead of the log";
    KEEL_CHECK_EQ(entry.id.index, machine.applied.index + 1) << "apply has a gap or a repeat";
    machine.applied = entry.id;
    if (entry.type == EntryType::kMembership)
      machine.membership = raft::DecodeMembershipEntry(entry.payload.view())->membership;
  }
  return absl::OkStatus();
}

absl::Status Member::Install(const SnapshotMeta& meta) {
  machine = durable_machine = {.applied = meta.last, .membership = meta.membership};
  return absl::OkStatus();
}

void Member::Send(std::vector<Message> messages) {
  for (Message& message : messages) outbox.push_back({message.from, message.to, message.term, std::move(message)});
}

void Member::SendSnapshot(MemberId follower, Term term) {
  outbox.push_back({node->core().status().id, follower, term, SnapshotMeta{machine.applied, machine.membership}});
}

Members::Members(const World& world) : world_(world) {}

void Members::Start(Member& member, MemberId id) const {
  raft::CoreOptions options;
  options.id = id;
  options.seed = 7;
  options.election_ticks = kElectionTicks;
  options.append_bytes_max = 1;  // One entry a message.
  options.cached_log_bytes_max = 1 << 20;
  raft::InitialState initial;
  initial.hard_state = member.hard_state;
  initial.snapshot = member.durable.base();
  initial.term_runs = member.durable.TermRuns();
  initial.last = member.durable.last().index;
  initial.applied = member.machine.applied.index;
  initial.membership = member.machine.membership;
  initial.memberships = MembershipsIn(member.durable);
  member.node = std::make_unique<ManualNode>(options, initial, &member);
  member.node->Inject([](Core&) {});
}

Number Members::First(MemberId id) {
  const World::Start& start = world_.members[id.value() - 1];
  auto member = std::make_unique<Member>();
  std::vector<Entry> entries;
  const bool is_founder = std::count(world_.voters.begin(), world_.voters.end(), id.value()) > 0;
  for (size_t i = 0; i < start.log.size(); ++i) {
    const EntryId entry{Term(start.log[i]), Index(i + 1)};
    entries.push_back({.id = entry,
                       .type = EntryType::kCommand,
                       .payload = raft::Payload(absl::StrCat("c", i + 1, ".", start.log[i]))});
    if (i < start.commit) member->machine.applied = entry;
  }
  member->hard_state = {.term = Term(start.term), .vote = MemberId(start.vote), .commit = Index(start.commit)};
  if (is_founder) {
    for (uint64_t voter : world_.voters) member->machine.membership.voters.emplace_back(voter);
    if (world_.base > 0) {
      member->machine.applied = {Term(1), Index(world_.base)};
      member->hard_state = {.term = Term(1)};
      member->durable.Reset(member->machine.applied);
    }
  }
  member->durable.Write(entries);
  member->written = member->durable;
  member->durable_machine = member->machine;
  Start(*member, id);
  std::vector<Number> sent;
  Settle(member.get(), &sent);
  KEEL_CHECK(sent.empty());
  return Keep(std::move(member));
}

std::unique_ptr<Member> Members::Copy(const Member& member) const {
  auto copy = std::make_unique<Member>();
  copy->node = std::make_unique<ManualNode>(*member.node, copy.get());
  copy->hard_state = member.hard_state;
  copy->durable = member.durable;
  copy->written = member.written;
  copy->machine = member.machine;
  copy->durable_machine = member.durable_machine;
  return copy;
}

const Members::Step& Members::Do(Number from, Input input, Number argument) {
  const uint64_t key = (uint64_t{from} << 32) | (uint64_t{static_cast<uint8_t>(input)} << 28) | argument;
  if (const auto known = steps_.find(key); known != steps_.end()) return known->second;
  ++executed_;
  std::unique_ptr<Member> member = Copy(at(from));
  const MemberId id = at(from).status.id;
  Step step;
  switch (input) {
    case Input::kDeliver: {
      const Parcel parcel = parcels_[argument];
      if (const auto* message = std::get_if<Message>(&parcel.what)) {
        (void)member->node->Deliver(*message).ok();  // What it refuses changes nothing.
      } else {
        member->node->Post(
            raft::SnapshotOffer{parcel.from, parcel.term, std::get<SnapshotMeta>(parcel.what), [](bool) {}});
      }
      break;
    }
    case Input::kTimeout:
      PassTime(member.get(), &step.sent);
      break;
    case Input::kBeat:
      member->node->Tick();
      break;
    case Input::kSync:
      KEEL_CHECK_OK(member->node->RunLogJob());
      break;
    case Input::kCrash:
      member->written = member->durable;
      member->machine = member->durable_machine;
      Start(*member, id);
      break;
    case Input::kPropose:
      member->node->Inject([&](Core& core) { (void)core.Propose({raft::Payload(absl::StrCat("x", argument))}).ok(); });
      break;
    case Input::kChange:
      member->node->Inject([&](Core& core) { (void)core.ProposeMembership(world_.change, raft::Payload()).ok(); });
      break;
    case Input::kSnapshot:
      member->durable_machine = member->machine;
      KEEL_CHECK_OK(member->TruncatePrefix(member->machine.applied.index));
      member->node->Post(raft::LogTruncated{member->machine.applied.index});
      break;
  }
  Settle(member.get(), &step.sent);
  step.member = Keep(std::move(member));
  return steps_.emplace(key, std::move(step)).first->second;
}

// Until it asks for votes or, a leader, gives up; what it says before that is lost on the way.
void Members::PassTime(Member* member, std::vector<Number>* sent) {
  const Role before = member->node->core().status().role;
  for (int i = 0; i < 10 * kElectionTicks; ++i) {
    member->node->Tick();
    std::vector<Number> said;
    Settle(member, &said);
    const bool asks = std::any_of(said.begin(), said.end(), [&](Number n) {
      const auto* message = std::get_if<Message>(&parcels_[n].what);
      return message != nullptr && std::holds_alternative<raft::VoteRequest>(message->body);
    });
    if (!asks && (before != Role::kLeader || member->node->core().status().role == Role::kLeader)) continue;
    if (before == Role::kLeader || !world_.quick_votes) {
      sent->insert(sent->end(), said.begin(), said.end());
      return;
    }
    const CoreStatus status = member->node->core().status();
    for (MemberId voter : status.membership.voters) {
      if (voter == status.id || member->node->core().status().role != Role::kPreCandidate) continue;
      (void)member->node
          ->Deliver({.from = voter,
                     .to = status.id,
                     .term = status.term + 1,
                     .body = raft::VoteResponse{.granted = true, .pre_vote = true}})
          .ok();
    }
    return;
  }
}

void Members::Settle(Member* member, std::vector<Number>* sent) {
  ManualNode& node = *member->node;
  // An install is one step: the writes before its reset of the log do not wait.
  const auto writes_at_once = [&] {
    return !world_.slow_disks || std::holds_alternative<raft::LogReset>(node.log_jobs().back());
  };
  for (int rounds = 0;; ++rounds) {
    KEEL_CHECK_LT(rounds, 1000) << "the jobs never end";
    if (!member->outbox.empty()) {
      for (const Parcel& parcel : std::exchange(member->outbox, {})) {
        sent->push_back(Keep(parcel));
        if (const auto* meta = std::get_if<SnapshotMeta>(&parcel.what))
          node.Post(raft::SnapshotSent{parcel.to, absl::OkStatus(), meta->last});
      }
    } else if (!node.apply_jobs().empty()) {
      node.RunApplyJob();
    } else if (node.has_fetch()) {
      node.RunFetch();
    } else if (!node.log_jobs().empty() && writes_at_once()) {
      KEEL_CHECK_OK(node.RunLogJob());
    } else {
      return;
    }
  }
}

Number Members::Keep(std::unique_ptr<Member> member) {
  member->status = member->node->core().status();
  member->followers = member->node->core().followers();
  std::string bytes;
  raft::Fingerprint sink(&bytes);
  sink(member->status.id);
  member->node->core().AppendFingerprint(&bytes);
  sink(member->hard_state, member->durable.base(), member->durable.entries(), member->written.base(),
       member->written.entries(), member->node->log_jobs().size());
  for (const raft::LogJob& job : member->node->log_jobs()) {
    const auto& write = std::get<raft::LogAppend>(job);
    sink(write.ticket.has_value(), write.batch.hard_state, write.batch.entries, write.after.size());
    if (write.ticket) sink(write.ticket->generation, write.ticket->last, write.ticket->term);
    for (const Message& message : write.after) sink(Keep({message.from, message.to, message.term, message}));
  }
  for (const Machine& machine : {member->machine, member->durable_machine}) sink(machine.applied, machine.membership);
  const auto [it, is_new] = numbers_.try_emplace(std::move(bytes), static_cast<Number>(members_.size()));
  if (is_new) members_.push_back(std::move(member));
  return it->second;
}

Number Members::Keep(Parcel parcel) {
  const auto [it, is_new] = parcel_numbers_.try_emplace(Bytes(parcel), static_cast<Number>(parcels_.size()));
  if (is_new) parcels_.push_back(std::move(parcel));
  return it->second;
}

}  // namespace keel::explorer
