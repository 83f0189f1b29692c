#include "tests/proof/scenarios/group.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "raft/membership.h"
#include "raft/wire.h"
#include "tests/proof/scenarios/text.h"

namespace keel::raft::scenario {
namespace {

constexpr char kLogDir[] = "/log";
constexpr int kRoundsMax = 20000;

std::string OneLine(const absl::Status& status) {
  return std::string(status.message().data(), status.message().size());
}

bool HasEntriesToApply(const ManualNode& node) {
  return !node.apply_jobs().empty() && std::holds_alternative<ApplyWork>(node.apply_jobs().front());
}

}  // namespace

Entry StoredEntry(Index index, Term term) {
  return {.id = {term, index},
          .type = EntryType::kCommand,
          .payload = Payload(absl::StrCat("c", index.value(), ".", term.value()))};
}

// --- Members.

absl::Status Group::Add(const NewMember& options) {
  Member& member = members_[options.id];
  member.group = this;
  member.options = options;
  member.disk = std::make_unique<MemoryDisk>();
  if (!options.blank) member.durable_machine.membership = options.membership;
  std::vector<EntryId> committed;
  for (Index i(1); i <= options.base; ++i) committed.push_back({Term(1), i});
  if (options.base > Index(0) && !options.blank) {
    KEEL_RETURN_IF_ERROR(OpenLog(member));
    member.durable_machine.last = {Term(1), options.base};
    KEEL_RETURN_IF_ERROR(member.log->Append({.hard_state = HardState{.term = Term(1)}, .entries = {}}));
    KEEL_RETURN_IF_ERROR(member.log->ResetTo(member.durable_machine.last));
    member.log.reset();
  }
  if (!options.log.empty()) {
    KEEL_RETURN_IF_ERROR(OpenLog(member));
    StableBatch batch;
    Index index = options.base;
    for (uint64_t term : options.log) {
      ++index;
      batch.entries.push_back(StoredEntry(index, Term(term)));
      if (index > options.commit) continue;
      committed.push_back(batch.entries.back().id);
      member.durable_machine.last = batch.entries.back().id;
      member.durable_machine.commands.emplace_back(batch.entries.back().payload.view());
    }
    batch.hard_state = HardState{
        .term = options.term.value_or(batch.entries.back().id.term), .vote = options.vote, .commit = options.commit};
    KEEL_RETURN_IF_ERROR(member.log->Append(batch));
    member.log.reset();
  }
  oracle_.OnBeginning(committed);
  return Start(member);
}

std::vector<MemberId> Group::ids() const {
  std::vector<MemberId> ids;
  for (const auto& [id, member] : members_) ids.push_back(id);
  return ids;
}

bool Group::IsUp(MemberId id) const {
  const auto it = members_.find(id);
  return it != members_.end() && it->second.node != nullptr;
}

absl::Status Group::OpenLog(Member& member) {
  storage::RaftLogOptions options;
  options.dir = kLogDir;
  options.segment_bytes = options.hasty_segment_bytes = member.options.segment_bytes;
  options.spare_segments = 0;
  options.disk = member.disk.get();
  options.vote_path = "./VOTE";
  options.applied = member.durable_machine.last;
  options.on_damage = [](const storage::LogDamage& damage) {
    return damage.loss == storage::LogDamage::Loss::kVote ? absl::DataLossError(damage.what) : absl::OkStatus();
  };
  auto log = storage::RaftLog::Open(options);
  KEEL_RETURN_IF_ERROR(log.status());
  member.log = *std::move(log);
  return absl::OkStatus();
}

absl::Status Group::Start(Member& member) {
  KEEL_RETURN_IF_ERROR(OpenLog(member));
  const storage::RaftLog::Recovered& found = member.log->recovered();
  member.machine = member.durable_machine;
  if (member.machine.last.index > found.last) {
    return absl::DataLossError(absl::StrCat("the state machine stands at ", Text(member.machine.last.index),
                                            " but the log ends at ", Text(found.last)));
  }
  member.hard_state = found.hard_state;
  member.durable.Reset(found.start);
  if (found.last > found.start.index) {
    auto entries = member.log->Read(found.start.index + 1, found.last, SIZE_MAX);
    KEEL_RETURN_IF_ERROR(entries.status());
    member.durable.Write(*entries);
  }
  member.written = member.durable;
  member.offered.reset();
  member.held.clear();

  InitialState initial;
  initial.hard_state = found.hard_state;
  initial.snapshot = found.start;
  initial.term_runs = found.term_runs;
  initial.last = found.last;
  initial.applied = member.machine.last.index;
  initial.membership = member.machine.membership;
  initial.memberships = found.memberships;
  CoreOptions options = member.options.core;
  options.id = member.options.id;
  options.seed = 1000 * next_start_++;
  ++member.starts;
  oracle_.OnStart(member.options.id, found.hard_state);
  member.node = std::make_unique<ManualNode>(options, initial, &member);
  if (found.torn_bytes > 0) {
    Note(absl::StrCat(Text(member.options.id), " cuts ", found.torn_bytes, " torn bytes off its log"));
  }
  if (found.hard_state.abstains) Note(absl::StrCat(Text(member.options.id), " abstains"));
  Input(member.options.id, [](Core&) {});
  return absl::OkStatus();
}

void Group::Input(MemberId id, const std::function<void(Core&)>& input) {
  Member& member = members_.at(id);
  member.node->Inject(input);
  Check(member);
}

void Group::Tick(MemberId id) {
  Member& member = members_.at(id);
  member.node->Tick();
  Check(member);
}

void Group::Read(MemberId id, const std::string& name) {
  Member& member = members_.at(id);
  member.node->Read([this, id, name, committed = oracle_.CommittedNow()](const absl::Status& status, Index index) {
    KEEL_CHECK_OK(status);  // The read has no deadline.
    oracle_.OnRead(id, committed, index);
    Note(absl::StrCat(Text(id), " answers read ", name, " at index ", Text(index)));
  });
  Check(member);
}

void Group::Check(Member& member) {
  std::map<MemberId, const LogImage*> all;
  for (const auto& [id, other] : members_) all[id] = &other.durable;
  oracle_.OnStep(ViewOf(member), all);
  NoteChange(member);
}

void Group::Member::Send(std::vector<Message> messages) {
  for (const Message& message : messages) {
    group->oracle_.OnSend(message, group->ViewOf(*this));
    group->network_.push_back({group->next_parcel_++, message.from, message.to, message});
    if (group->show_messages_) group->Note(Text(message));
  }
}

void Group::Member::SendSnapshot(MemberId follower, Term term) {
  group->network_.push_back({group->next_parcel_++, options.id, follower, Snapshot{term, machine}});
  if (group->show_messages_) group->Note(Text(group->network_.back()));
}

View Group::ViewOf(const Member& member) const {
  return {.status = member.node->core().status(),
          .written = &member.written,
          .durable = &member.durable,
          .membership = &member.machine.membership,
          .hard_state = member.hard_state,
          .is_installing = member.offered.has_value(),
          .followers = member.node->core().followers()};
}

void Group::NoteChange(Member& member) {
  const CoreStatus status = member.node->core().status();
  // Of several changes within one command only the last is of interest.
  const auto note = [&](std::string* last, const std::string& verb, const std::string& now) {
    if (now == *last) return;
    *last = now;
    const std::string prefix = absl::StrCat(Text(member.options.id), " ", verb, " ");
    std::erase_if(notes_, [&](const std::string& earlier) { return earlier.rfind(prefix, 0) == 0; });
    Note(prefix + now);
  };
  note(&member.summary, "is", Text(status));
  note(&member.membership, "counts", Text(status.membership));
}

// --- Disk and state machine.

void Group::Member::OnWriteQueued(const StableBatch& batch) {
  group->oracle_.OnWrite(options.id, written, batch.hard_state, batch.entries);
  written.Write(batch.entries);
}

absl::Status Group::Member::Append(const StableBatch& batch) {
  KEEL_RETURN_IF_ERROR(log->Append(batch));
  if (batch.hard_state) hard_state = *batch.hard_state;
  durable.Write(batch.entries);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Entry>> Group::Member::Read(Index first, Index last, size_t bytes_max) const {
  return log->Read(first, last, bytes_max);
}

absl::Status Group::Member::TruncatePrefix(Index through) {
  durable.TruncatePrefix(through);
  written.TruncatePrefix(through);
  return log->TruncatePrefix(through);
}

absl::Status Group::Member::ResetTo(EntryId last) {
  durable.Reset(last);
  written.Reset(last);
  offered.reset();
  return log->ResetTo(last);
}

absl::Status Group::Member::Apply(std::span<const Entry> entries) {
  for (const Entry& entry : entries) {
    KEEL_CHECK(durable.At(entry.id.index) == entry) << "handed another entry";
    KEEL_CHECK_EQ(entry.id.index, machine.last.index + 1) << "apply has a gap or a repeat";
    group->oracle_.OnApply(options.id, entry);
    machine.last = entry.id;
    if (entry.type == EntryType::kCommand) machine.commands.emplace_back(entry.payload.view());
    if (entry.type == EntryType::kMembership)
      machine.membership = DecodeMembershipEntry(entry.payload.view())->membership;
  }
  return absl::OkStatus();
}

absl::Status Group::Member::Install(const SnapshotMeta& meta) {
  KEEL_CHECK(offered.has_value() && offered->last == meta.last) << "an install nobody offered";
  machine = durable_machine = *offered;
  group->Note(absl::StrCat(Text(options.id), " installs the snapshot ", Text(meta.last)));
  return absl::OkStatus();
}

bool Group::Sync(MemberId id, size_t n) {
  Member& member = members_.at(id);
  for (; n > 0 && queued_writes(id) > 0; --n) {
    if (const absl::Status status = member.node->RunLogJob(); !status.ok()) {
      // What the disk holds is unknown from here on; the process ends.
      Note(absl::StrCat(Text(id), " stops: ", OneLine(status)));
      Crash(id);
      return false;
    }
    Check(member);
  }
  return true;
}

void Group::Apply(MemberId id) {
  Member& member = members_.at(id);
  while (HasEntriesToApply(*member.node)) {
    member.node->RunApplyJob();
    Check(member);
  }
}

void Group::Install(MemberId id) {
  Member& member = members_.at(id);
  if (!member.offered) return;
  Apply(id);
  member.node->RunApplyJob();
  if (Sync(id, queued_writes(id))) ReportSnapshot(member.offered_by, id, absl::OkStatus(), member.machine.last);
}

void Group::Fetch(MemberId id) {
  Member& member = members_.at(id);
  while (member.node->has_fetch()) {
    member.node->RunFetch();
    Check(member);
  }
}

void Group::Flush(MemberId id) {
  Member& member = members_.at(id);
  member.durable_machine = member.machine;
}

void Group::Truncate(MemberId id, Index through) {
  Member& member = members_.at(id);
  KEEL_CHECK_OK(member.TruncatePrefix(through));
  member.node->Post(LogTruncated{through});
  Check(member);
}

void Group::Crash(MemberId id, std::optional<size_t> torn) {
  Member& member = members_.at(id);
  if (torn && queued_writes(id) > 0) {
    member.disk->TearNextWrite(*torn);
    (void)member.log->Append(std::get<LogAppend>(member.node->log_jobs().front()).batch).ok();
  }
  member.node.reset();
  member.log.reset();
  member.disk->Crash();
  member.summary.clear();
  member.membership.clear();
  if (member.offered) {
    ReportSnapshot(member.offered_by, id, absl::UnavailableError("the receiver went away"), {});
    member.offered.reset();
  }
}

absl::Status Group::Restart(MemberId id) { return Start(members_.at(id)); }

void Group::Wipe(MemberId id) {
  Member& member = members_.at(id);
  if (member.node != nullptr) Crash(id);
  member.disk->Wipe();
  oracle_.OnWipe(id);
  member.durable = member.written = LogImage();
  member.hard_state = {};
  member.durable_machine = {};
}

// --- Network.

std::optional<Parcel> Group::Take(uint64_t number) {
  const auto it = std::find_if(network_.begin(), network_.end(), [&](const Parcel& p) { return p.number == number; });
  if (it == network_.end()) return std::nullopt;
  Parcel parcel = std::move(*it);
  network_.erase(it);
  return parcel;
}

void Group::Duplicate(const Parcel& parcel) {
  network_.push_back(parcel);
  network_.back().number = next_parcel_++;
}

void Group::SetLink(MemberId from, MemberId to, bool up) {
  if (up) {
    cut_.erase({from, to});
  } else {
    cut_.insert({from, to});
  }
}

void Group::Deliver(Parcel parcel) {
  const bool lost = cut_.contains({parcel.from, parcel.to}) || !IsUp(parcel.to);
  if (Snapshot* snapshot = std::get_if<Snapshot>(&parcel.what)) {
    if (lost) return ReportSnapshot(parcel.from, parcel.to, absl::UnavailableError("not reached"), {});
    return DeliverSnapshot(members_.at(parcel.to), parcel.from, std::move(*snapshot));
  }
  if (lost) return;
  raftpb::Message pb;
  EncodeMessage(std::get<Message>(parcel.what), &pb);
  absl::StatusOr<Message> message = DecodeMessage(std::move(pb));
  KEEL_CHECK_OK(message.status());
  Member& receiver = members_.at(parcel.to);
  const absl::Status status = receiver.node->Deliver(*std::move(message));
  Check(receiver);
  if (!status.ok()) Note(absl::StrCat(Text(parcel.to), " refuses: ", OneLine(status)));
}

void Group::DeliverSnapshot(Member& to, MemberId from, Snapshot snapshot) {
  const SnapshotMeta meta{.last = snapshot.state.last, .membership = snapshot.state.membership};
  bool is_news = false;
  const auto decided = [&](bool accepted) {
    is_news = accepted;
    if (!is_news) return;
    KEEL_CHECK(!to.offered.has_value()) << "a second snapshot was accepted during an install";
    to.offered = std::move(snapshot.state);
    to.offered_by = from;
  };
  to.node->Post(SnapshotOffer{from, snapshot.term, meta, decided});
  Check(to);
  if (is_news) return;
  Note(absl::StrCat(Text(to.options.id), " ignores the snapshot ", Text(meta.last), " of ", Text(from)));
  const bool has_it = to.node->core().status().commit >= meta.last.index;
  ReportSnapshot(from, to.options.id, has_it ? absl::OkStatus() : absl::UnavailableError("not wanted"), meta.last);
}

void Group::ReportSnapshot(MemberId sender, MemberId to, const absl::Status& status, EntryId last) {
  if (!IsUp(sender)) return;
  Member& member = members_.at(sender);
  member.node->Post(SnapshotSent{to, status, last});
  Check(member);
}

// --- A healthy world.

bool Group::WorkOn(Member& member) {
  if (member.node == nullptr || member.held.contains(Held::kAll)) return false;
  const MemberId id = member.options.id;
  bool worked = false;
  if (!member.held.contains(Held::kDisk)) {
    worked |= queued_writes(id) > 0 || member.node->has_fetch();
    if (!Sync(id)) return true;
    Fetch(id);
    if (member.offered) {
      worked = true;
      Install(id);
    }
  }
  if (!member.held.contains(Held::kApply) && IsUp(id) && HasEntriesToApply(*member.node)) {
    worked = true;
    Apply(id);
  }
  return worked;
}

void Group::Stabilize(const std::set<MemberId>& only) {
  const auto takes_part = [&](MemberId id) {
    const auto it = members_.find(id);
    return (only.empty() || only.contains(id)) && !(it != members_.end() && it->second.held.contains(Held::kAll));
  };
  for (int rounds = 0;; ++rounds) {
    KEEL_CHECK_LT(rounds, kRoundsMax) << "the group never settles";
    bool worked = false;
    for (auto& [id, member] : members_) {
      if (takes_part(id)) worked |= WorkOn(member);
    }
    const auto next = std::find_if(network_.begin(), network_.end(),
                                   [&](const Parcel& p) { return takes_part(p.from) && takes_part(p.to); });
    if (next != network_.end()) {
      worked = true;
      Deliver(*Take(next->number));
    }
    if (!worked || !oracle_.violation().empty()) return;
  }
}

void Group::Run(int rounds) {
  for (; rounds > 0 && oracle_.violation().empty(); --rounds) {
    for (auto& [id, member] : members_) {
      if (member.node == nullptr || member.held.contains(Held::kTicks) || member.held.contains(Held::kAll)) continue;
      Tick(id);
    }
    Stabilize();
  }
}

MemberId Group::leader() const {
  MemberId leader = kNobody;
  Term newest;
  for (const auto& [id, member] : members_) {
    if (member.node == nullptr) continue;
    const CoreStatus status = member.node->core().status();
    if (status.role != Role::kLeader || status.term <= newest) continue;
    leader = id;
    newest = status.term;
  }
  return leader;
}

std::vector<std::string> Group::TakeNotes() { return std::exchange(notes_, {}); }

}  // namespace keel::raft::scenario
