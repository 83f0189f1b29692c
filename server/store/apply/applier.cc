#include "server/store/apply/applier.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iterator>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/batch_scope.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "google/protobuf/arena.h"
#include "proto/arena.h"
#include "raft/membership.h"
#include "server/cluster/membership/stored_membership.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/command_name.h"
#include "server/store/apply/parse_command.h"
#include "server/store/apply/request_check.h"
#include "storage/state/apply_batch.h"

namespace keel::server {
namespace {

// Commands of one group are parsed into an arena whose first block is kept from group to group.
constexpr size_t kArenaBytes = 256 << 10;
// Puts that keep a value write it anew, so a few bytes of log may make many of state.
constexpr int64_t kBatchBytesMax = 64 << 20;

// For those who watch the applying, not for what it does.
using Stopwatch = std::chrono::steady_clock;

// Larger ones are not worth the look.
constexpr size_t kQuickBytesMax = 8u << 10;
constexpr int kQuickOpsMax = 8;

bool TouchesFewKeys(const google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>& ops) {
  return ops.size() <= kQuickOpsMax && std::all_of(ops.begin(), ops.end(), [](const etcdserverpb::RequestOp& op) {
           return op.has_request_put() || (op.has_request_range() && op.request_range().range_end().empty()) ||
                  (op.has_request_delete_range() && op.request_delete_range().range_end().empty());
         });
}

// Said by the request alone, whatever the state holds.
bool TouchesFewKeys(const command::Command& command) {
  if (command.has_delete_range()) return command.delete_range().range_end().empty();
  if (!command.has_txn()) return command.has_put();
  const etcdserverpb::TxnRequest& txn = command.txn();
  return txn.compare_size() <= kQuickOpsMax && TouchesFewKeys(txn.success()) && TouchesFewKeys(txn.failure()) &&
         std::all_of(txn.compare().begin(), txn.compare().end(),
                     [](const etcdserverpb::Compare& compare) { return compare.range_end().empty(); });
}

// False: applying it would stop every member, or leave a state that no member can open. The state keeps the names of
// roles and members, and URLs, in protobuf strings, which cannot be read back unless they are UTF-8.
bool IsSafeToApply(const command::Command& command, const Families& families) {
  if (command.has_auth()) {
    const auth::Change::Operation operation = command.auth().operation();
    return auth::Change::Operation_IsValid(operation) && operation != auth::Change::UNSPECIFIED &&
           IsUtf8(command.auth().role());
  }
  if (command.has_namespace_change()) {
    return command.namespace_change().change_case() != command::NamespaceChange::CHANGE_NOT_SET;
  }
  if (command.has_family()) return families.Understand(command.family());
  if (command.has_migration()) return command.migration().step_case() != api::MigrationStepRequest::STEP_NOT_SET;
  if (command.has_member_attributes()) {
    const command::MemberAttributes& member = command.member_attributes();
    return IsUtf8(member.name()) && std::all_of(member.client_urls().begin(), member.client_urls().end(), IsUtf8);
  }
  return command.body_case() != command::Command::BODY_NOT_SET;
}

class ApplierImpl final : public Applier {
 public:
  ApplierImpl(const Options& options, storage::StateStore* store, Proposer* proposer, WatchHub* watch,
              LeaseKeeper* leases)
      : options_(options),
        store_(store),
        proposer_(proposer),
        watch_(watch),
        leases_(leases),
        executor_({options.quota_bytes, options.answer_bytes_max, options.families, options.hidden}, store),
        arena_block_(kArenaBytes) {}

  void SetLeadershipListener(std::function<void(raft::Role, raft::Term, raft::MemberId)> listener) override {
    listener_ = std::move(listener);
  }

  void SetMemberEvents(MemberEvents events) override { member_events_ = std::move(events); }

  std::string IncomingSnapshotDir(const raft::SnapshotMeta& meta) const override {
    return absl::StrCat(options_.incoming_dir, "/snapshot-", meta.last.term.value(), "-", meta.last.index.value());
  }

  absl::Status Apply(std::span<const raft::Entry> entries) override {
    for (size_t first = 0, next = 1; next <= entries.size(); ++next) {
      if (next < entries.size() && entries[next].id.term == entries[first].id.term) continue;
      KEEL_RETURN_IF_ERROR(
          options_.on_committed(entries[first].id.index, entries[next - 1].id, entries.subspan(first, next - first)));
      first = next;
    }
    while (!entries.empty()) {
      KEEL_ASSIGN_OR_RETURN(const size_t applied, ApplyTogether(entries));
      entries = entries.subspan(applied);
    }
    return absl::OkStatus();
  }

  absl::Status Install(const raft::SnapshotMeta& meta) override {
    if (options_.observer != nullptr) options_.observer->OnInstalling(true);
    const absl::Status installed = store_->Install(IncomingSnapshotDir(meta));
    if (options_.observer != nullptr) options_.observer->OnInstalling(false);
    KEEL_RETURN_IF_ERROR(installed);
    if (FromStored(store_->membership()) != meta.membership) {
      return absl::DataLossError(absl::StrCat("the snapshot at entry ", meta.last.index.value(),
                                              " holds another membership than was told with it; use "
                                              "`keelctl member replace`"));
    }
    KEEL_RETURN_IF_ERROR(options_.on_committed(meta.last.index, meta.last, {}));
    executor_.Reload();
    KEEL_LOG_INFO("installed a snapshot",
                  {{"index", meta.last.index}, {"term", meta.last.term}, {"revision", store_->current_revision()}});
    watch_->ReviewRights();
    watch_->OnStateReplaced();
    leases_->OnStateReplaced();
    if (member_events_.applied) member_events_.applied();
    return absl::OkStatus();
  }

  raft::Index DurableApplied() const override { return raft::Index{store_->durable_applied().index}; }

  bool Accepts(const raft::Payload& payload) const override {
    command::Command command;
    return ParseCommand(payload.view(), &command) && IsSafeToApply(command, *options_.families);
  }

  bool IsQuick(const raft::Entry& entry) const override {
    if (entry.type != raft::EntryType::kCommand || entry.payload.size() > kQuickBytesMax) return false;
    if (store_is_flushing_.load(std::memory_order_relaxed)) return false;
    if (IsBarePut(entry.payload.view())) return true;
    command::Command command;
    return ParseCommand(entry.payload.view(), &command) && TouchesFewKeys(command);
  }

  void OnMembershipAppended(const raft::Entry& entry) override {
    if (!member_events_.appended) return;
    // What cannot be read is left to Apply to refuse.
    auto change = raft::DecodeMembershipEntry(entry.payload.view());
    command::MembershipContext context;
    if (!change.ok() || !context.ParseFromString(change->context)) return;
    member_events_.appended(entry.id.index, MembersOf(context));
  }

  void OnCommandAppended(const raft::Entry& entry) override {
    const CommandOutline outline = OutlineOf(entry.payload.view());
    if (const CommandFamily* const family = options_.families->Find(outline.family)) {
      const std::string key = family->ends_lease_of(outline.family_request);
      if (!key.empty()) leases_->OnEndOfKeyAppended(key, entry.id.index);
    }
    if (!outline.ends_lease) return;
    command::Command command;
    if (!ParseCommand(entry.payload.view(), &command)) return;
    const int64_t lease = command.has_lease_revoke() ? command.lease_revoke().id() : command.lease_bar().id();
    leases_->OnEndAppended(storage::LeaseId(lease), entry.id.index);
  }

  void OnLeadership(raft::Role role, raft::Term term, raft::MemberId leader) override {
    proposer_->OnLeadership(role, term, leader);
    leases_->OnLeadership(role, term, leader);
    if (listener_) listener_(role, term, leader);
  }

 private:
  struct Completion {
    uint64_t request_id;
    ApplyResult result;
    bool is_clients_write = false;
  };

  // The first of `entries`, as one batch; returns how many.
  absl::StatusOr<size_t> ApplyTogether(std::span<const raft::Entry> entries) {
    ApplyEffects effects;
    std::vector<Completion> completions;
    std::vector<storage::RevisionEventsPtr> revisions;
    size_t applied = 0;
    const auto began = Stopwatch::now();
    {
      storage::ApplyBatch batch = store_->BeginBatch();
      store_is_flushing_.store(batch.StoreIsFlushing(), std::memory_order_relaxed);
      executor_.BeginBatch();
      google::protobuf::Arena arena(arena_block_.data(), arena_block_.size());
      // All commands first: the keys they are about are looked up together.
      std::vector<const command::Command*> commands;
      KEEL_RETURN_IF_ERROR(ParseCommands(entries, &arena, &commands));
      std::vector<std::string_view> keys;
      for (const command::Command* command : commands) {
        if (command != nullptr) AddKeysOf(*command, &keys);
      }
      batch.Expect(keys);
      for (; applied < entries.size() && batch.stored_bytes() < kBatchBytesMax && !executor_.HasAnsweredMuch();
           ++applied) {
        KEEL_RETURN_IF_ERROR(ApplyEntry(entries[applied], commands[applied], &batch, &completions, &effects));
      }
      const auto commit = Stopwatch::now();
      KEEL_ASSIGN_OR_RETURN(revisions, batch.Commit());
      const auto committed = Stopwatch::now();
      Observe(&effects, committed - commit);
      for (Completion& completion : completions) {
        ApplyTiming& timing = completion.result.timing;
        timing.batch_entries = applied;
        timing.batch_began = began;
        timing.store_began = commit;
        timing.store_ended = committed;
      }
    }
    if (effects.flush) KEEL_RETURN_IF_ERROR(store_->FlushForDowngrade());
    if (effects.rights) watch_->ReviewRights();
    if (effects.history_imported) watch_->OnStateReplaced();
    if (effects.members && member_events_.applied) member_events_.applied();
    // A client that watches its own write gets the event and the answer in one packet.
    const BatchScope answers;
    // Watchers first: whoever is told that a write is done may ask for the progress of a watch that must show it. Lease
    // deadlines before the calls, so that a lease can be renewed once its grant is answered.
    if (!revisions.empty()) watch_->Publish(revisions);
    for (const ApplyEffects::LeaseChange& change : effects.leases) {
      if (const auto* granted = std::get_if<storage::LeaseRecord>(&change)) {
        leases_->OnGranted(*granted);
      } else {
        leases_->OnRevoked(std::get<storage::LeaseId>(change));
      }
    }
    if (options_.observer != nullptr) options_.observer->OnBatchApplied(absl::FromChrono(Stopwatch::now() - began));
    LeaveUnstoredInDoubt(&completions);
    if (effects.over_quota) AnswerRefused(&completions);
    for (Completion& completion : completions) {
      proposer_->Complete(completion.request_id, std::move(completion.result));
    }
    return applied;
  }

  // The other members may have lost their logs too, so the outcome of such a write is unknown.
  void LeaveUnstoredInDoubt(std::vector<Completion>* completions) {
    if (std::ranges::none_of(*completions, &Completion::is_clients_write) || options_.keeps_writes()) return;
    for (const Completion& completion : *completions) {
      if (completion.is_clients_write) proposer_->Abandon(completion.request_id, errors::kTimedOut());
    }
    std::erase_if(*completions, [](const Completion& completion) { return completion.is_clients_write; });
  }

  // Whoever is told that there is no room finds the alarm that says so. Leaves the others in `completions`.
  void AnswerRefused(std::vector<Completion>* completions) {
    const absl::Status no_space = errors::kNoSpace();
    const auto refused =
        std::stable_partition(completions->begin(), completions->end(),
                              [&](const Completion& completion) { return completion.result.status != no_space; });
    std::vector<Completion> waiting(std::make_move_iterator(refused), std::make_move_iterator(completions->end()));
    completions->erase(refused, completions->end());
    if (waiting.empty()) return options_.on_full(nullptr);
    options_.on_full([proposer = proposer_, waiting = std::move(waiting)]() mutable {
      for (Completion& completion : waiting) proposer->Complete(completion.request_id, std::move(completion.result));
    });
  }

  // The command of each entry that holds one; null for the others.
  static absl::Status ParseCommands(std::span<const raft::Entry> entries, google::protobuf::Arena* arena,
                                    std::vector<const command::Command*>* commands) {
    commands->reserve(entries.size());
    for (const raft::Entry& entry : entries) {
      commands->push_back(nullptr);
      if (entry.type != raft::EntryType::kCommand) continue;
      auto* command = NewInArena<command::Command>(arena);
      if (!ParseCommand(entry.payload.view(), command)) {
        return absl::DataLossError(absl::StrCat("entry ", entry.id.index.value(), " does not hold a command"));
      }
      commands->back() = command;
    }
    return absl::OkStatus();
  }

  // The keys that it changes, one by one, whatever else it does. A transaction is expected to succeed.
  static void AddKeysOf(const command::Command& command, std::vector<std::string_view>* keys) {
    if (command.body_case() == command::Command::kPut) {
      keys->push_back(command.put().key());
    } else if (command.body_case() == command::Command::kDeleteRange && command.delete_range().range_end().empty()) {
      keys->push_back(command.delete_range().key());
    } else if (command.body_case() == command::Command::kTxn) {
      for (const etcdserverpb::RequestOp& op : command.txn().success()) {
        if (op.has_request_put()) keys->push_back(op.request_put().key());
      }
    }
  }

  absl::Status ApplyEntry(const raft::Entry& entry, const command::Command* command, storage::ApplyBatch* batch,
                          std::vector<Completion>* completions, ApplyEffects* effects) {
    const storage::AppliedPosition position{.index = entry.id.index.value(), .term = entry.id.term.value()};
    batch->BeginEntry(position);
    switch (entry.type) {
      case raft::EntryType::kNoop:
        break;
      case raft::EntryType::kCommand: {
        const bool waiting = proposer_->IsWaiting(command->request_id(), entry.payload);
        ApplyResult result;
        const auto begin = Stopwatch::now();
        KEEL_RETURN_IF_ERROR(executor_.Execute(
            *command, position, waiting ? CommandExecutor::Response::kWanted : CommandExecutor::Response::kUnread,
            batch, &result, effects));
        const auto end = Stopwatch::now();
        if (options_.observer != nullptr) {
          options_.observer->OnExecuted(CommandName(command->body_case()), result.status.ok(),
                                        absl::FromChrono(end - begin));
        }
        result.timing = {.index = position.index, .execute_began = begin, .execute_ended = end};
        if (waiting) completions->push_back({command->request_id(), std::move(result), IsClientsWrite(*command)});
        break;
      }
      case raft::EntryType::kMembership:
        KEEL_RETURN_IF_ERROR(ApplyMembership(entry, batch, completions));
        effects->members = true;
        break;
      default:
        return absl::FailedPreconditionError(absl::StrCat("entry ", position.index, " is of a type (",
                                                          static_cast<int>(entry.type),
                                                          ") that this version does not know"));
    }
    batch->EndEntry();
    return absl::OkStatus();
  }

  void Observe(ApplyEffects* effects, Stopwatch::duration took) {
    if (options_.observer == nullptr) return;
    for (const ApplyEffects::LeaseChange& change : effects->leases) {
      if (std::holds_alternative<storage::LeaseRecord>(change)) {
        ++effects->operations.leases_granted;
        options_.observer->OnLeaseGranted(std::get<storage::LeaseRecord>(change).granted_ttl);
      } else {
        ++effects->operations.leases_revoked;
      }
    }
    options_.observer->OnCommitted(effects->operations, absl::FromChrono(took));
  }

  static std::vector<storage::MemberRecord> MembersOf(const command::MembershipContext& context) {
    std::vector<storage::MemberRecord> members;
    for (const etcdserverpb::Member& member : context.members()) {
      members.push_back({.id = member.id(),
                         .name = {},
                         .peer_urls = {member.peerurls().begin(), member.peerurls().end()},
                         .client_urls = {},
                         .learner = member.islearner()});
    }
    return members;
  }

  absl::Status ApplyMembership(const raft::Entry& entry, storage::ApplyBatch* batch,
                               std::vector<Completion>* completions) {
    const uint64_t index = entry.id.index.value();
    const absl::StatusOr<raft::MembershipEntry> decoded = raft::DecodeMembershipEntry(entry.payload.view());
    if (!decoded.ok()) {
      return absl::DataLossError(
          absl::StrCat("entry ", index, " does not hold a membership: ", decoded.status().message()));
    }
    const raft::MembershipEntry& change = *decoded;
    command::MembershipContext context;
    if (!context.ParseFromString(change.context)) {
      return absl::DataLossError(absl::StrCat("entry ", index, " does not hold a membership context"));
    }
    batch->SetMembership(ToStored(change.membership), MembersOf(context));
    KEEL_LOG_INFO("membership changed", {{"index", index},
                                         {"voters", change.membership.voters.size()},
                                         {"outgoing-voters", change.membership.outgoing_voters.size()},
                                         {"learners", change.membership.learners.size()},
                                         {"observers", change.membership.observers.size()}});
    // The entry that leaves a joint configuration may come without the context of the one that entered it.
    if (context.request_id() != 0) changing_ = context.request_id();
    if (change.membership.is_joint() || changing_ == 0) return absl::OkStatus();
    completions->push_back({std::exchange(changing_, 0), ApplyResult{.revision = batch->revision().value()}});
    return absl::OkStatus();
  }

  const Options options_;
  storage::StateStore* const store_;
  Proposer* const proposer_;
  WatchHub* const watch_;
  LeaseKeeper* const leases_;
  std::function<void(raft::Role, raft::Term, raft::MemberId)> listener_;
  MemberEvents member_events_;
  std::atomic<bool> store_is_flushing_ = false;  // As of the last batch.

  CommandExecutor executor_;
  uint64_t changing_ = 0;  // The request whose membership change is applied but for the leaving of its joint half.
  std::vector<char> arena_block_;
};

}  // namespace

std::unique_ptr<Applier> Applier::Create(const Options& options, storage::StateStore* store, Proposer* proposer,
                                         WatchHub* watch, LeaseKeeper* leases) {
  return std::make_unique<ApplierImpl>(options, store, proposer, watch, leases);
}

}  // namespace keel::server
