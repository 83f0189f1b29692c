#include "server/store/store.h"

#include <algorithm>
#include "base/random.h"
#include "base/status_macros.h"
#include "server/store/auth/login_handler.h"
#include "server/store/auth/tokens.h"
#include "server/store/guard/client_shares.h"
#include "server/store/guard/delayed_refusals.h"
#include "server/store/guard/history_shares.h"
#include "server/store/guard/history_trimmer.h"
#include "server/store/guard/namespace_rates.h"
#include "server/store/read/answered_hashes.h"
#include "server/store/read/snapshot_pager.h"
#include "server/store/store_parts.h"

namespace keel::server {

struct Store::Impl {
  void Refresh() {
    admission.Refresh();
    replies->Expire(member.clock->Now());
    const storage::StateSizes sizes = member.state->sizes();
    shares.Refresh(sizes.leases);
    histories.Refresh(*member.state, sizes.in_use_bytes, member.SizeLimit(sizes.in_use_bytes));
    // Skips sampling while the member is partitioned or catching up, because old revisions would be dated too late.
    if (!IsFollowing()) return;
    const int64_t revision = member.state->current_revision().value();
    revision_times.Sample(revision, member.clock->Now());
  }

  bool IsFollowing() const { return member.HasCaughtUp() && member.node->leader() != raft::kNobody; }

  void CompleteGrant(etcdserverpb::LeaseGrantRequest* grant) {
    absl::MutexLock lock(&random_mu);
    ChooseLease(member.leases->minimum_ttl(), &random, grant);
  }

  Impl(const Member* of, const Options& given) : member(*of), options(given) {}

  const Member& member;
  const Options options;
  absl::Mutex random_mu;
  Random random{options.seed.has_value() ? *options.seed : Random::EntropySeed()};
  Admission admission{&member, options.election_timeout};
  Tokens tokens{options.auth.tokens, member.cluster_id};
  ClientShares shares{options.limits, &member};
  HistoryShares histories;
  PointReads points;
  AnsweredHashes answered_hashes;
  RevisionTimes revision_times;
  RunQueue readers{"reader", options.scheduler, std::max(1, options.read_threads)};
  RunQueue renewals{"renewals", options.scheduler};
  RunQueue hashes{"hashes", options.scheduler};
  RunQueue snapshots{"backup", options.scheduler};
  RunQueue auth_changes{"auth-changes", options.scheduler};
  // Outlived by what has not been sent yet.
  const std::shared_ptr<ReplyBudget> replies = std::make_shared<ReplyBudget>(options.replies);
  StreamMonitor monitor{&member, options.election_timeout, [this] { Refresh(); }};
  HistoryTrimmer trimmer{&member, &monitor};
  NamespaceRates rates;
  DelayedRefusals refusals{{}, member.clock};
  const StoreParts parts{.member = &member,
                         .admission = &admission,
                         .monitor = &monitor,
                         .points = &points,
                         .readers = &readers,
                         .renewals = &renewals,
                         .hashes = &hashes,
                         .snapshots = &snapshots,
                         .replies = replies.get(),
                         .tokens = &tokens,
                         .rates = &rates,
                         .refusals = &refusals,
                         .shares = &shares,
                         .histories = &histories,
                         .trimmer = &trimmer,
                         .auth = &options.auth,
                         .logins = &logins,
                         .auth_changes = &auth_changes,
                         .answered_hashes = &answered_hashes,
                         .revision_times = &revision_times,
                         .snapshot_slots = std::make_shared<SnapshotSlots>(),
                         .complete_grant = std::bind_front(&Impl::CompleteGrant, this)};
  LoginHandler logins{&parts, options.auth.bcrypt_cost};
};

Store::Store(const Member* member, const Options& options)
    : impl_(std::make_unique<Impl>(member, options)), parts_(impl_->parts), clock_(*member->clock) {}

Store::~Store() {
  Stop();
  Join();
}

void Store::Execute(const Caller& caller, FamilyRequest request, absl::AnyInvocable<void(absl::StatusOr<FamilyReply>)> done) {
  const auto reply = std::make_shared<FamilyReply>();
  const auto examine = [reply](Needs* audited) {
    for (const std::string& key : reply->changed_keys) audited->keys.push_back({Access::kWrite, key});
    return reply->revision;
  };
  RequestTerms terms{.needs = request.needs, .stored_bytes = request.command.stored_bytes(), .uses_live_data = true,
                     .examine = examine, .may_write_private = true};
  if (request.audit_parts != nullptr && impl_->member.audit != nullptr) {
    terms.audit_parts = [reply, find = std::move(request.audit_parts)] { return find(reply->bytes); };
  }
  auto work = [this, request = std::move(request), reply](const Caller& checked, Done end) {
    Handle(parts_, checked, request, reply.get(), std::move(end));
  };
  Guard(caller, std::move(terms), std::move(work), [reply, done = std::move(done)](const absl::Status& status) mutable {
    status.ok() ? done(std::move(*reply)) : done(status);
  });
}

absl::StatusOr<std::shared_ptr<void>> Store::AdmitStream(const Caller& caller, CallClass call_class,
                                                         std::weak_ptr<OpenStream> stream) {
  KEEL_RETURN_IF_ERROR(impl_->admission.Admit(caller, call_class));
  KEEL_ASSIGN_OR_RETURN(FairShare::Ticket ticket,
                        impl_->shares.streams().Take(HolderOfCall(parts_, caller), UnitsFor(caller.request_bytes)));
  const StreamMonitor::Id id = impl_->monitor.Add(std::move(stream), caller.requires_leader);
  return std::shared_ptr<void>(&impl_->monitor, [id, ticket](StreamMonitor* monitor) { monitor->Remove(id); });
}

std::unique_ptr<CheckedWatch> Store::OpenWatch(const Caller& caller, CheckedWatch::Hooks hooks) {
  return std::make_unique<CheckedWatch>(parts_, caller, std::move(hooks));
}

void Store::Propose(const Caller& caller, command::Command command, Proposer::Done done) {
  // Apply checks the rights by these two fields.
  command.set_internal(caller.is_internal);
  command.clear_caller();
  if (!caller.who().user().empty()) *command.mutable_caller() = caller.who();
  const Member& member = impl_->member;
  member.proposer->Submit(std::move(command), clock_.Now() + member.limits.request_timeout, std::move(done));
}

absl::Status Store::Authorize(const Caller& caller, const Needs& needs) const {
  return AuthorizeRunning(parts_, caller, needs);
}

CheckedView Store::Look(const std::string& prefix) const { return {impl_->member.View(), prefix}; }

CheckedView Store::Confine(const storage::ReadView* view, const std::string& prefix, const Caller* caller) const {
  const auto may_read = [this, caller](std::string_view key, std::string_view range_end) {
    return Authorize(*caller, NeedsToRead(key, range_end)).ok();
  };
  // Everybody passes for root while authentication is off.
  return {view, Authorize(*caller, {.who = Needs::Who::kRoot}).ok() ? "" : prefix, may_read};
}

StateFacts Store::facts() const { return StateFacts(impl_->member.state); }

absl::StatusOr<const storage::StateStore*> Store::Read(const Caller& caller, const Needs& needs) const {
  KEEL_RETURN_IF_ERROR(AuthorizeRunning(parts_, caller, needs));
  return impl_->member.state;
}

void Store::View(Caller caller, Consistency consistency, ViewAttempt attempt, Done done) const {
  caller.deadline = clock_.Now() + impl_->member.limits.request_timeout;
  ReadInView(parts_, caller, consistency, std::move(attempt), std::move(done));
}

void Store::Barrier(Done done) const {
  const absl::Time deadline = clock_.Now() + impl_->member.limits.request_timeout;
  impl_->member.AwaitCurrent(deadline, [deadline, done = std::move(done)](const absl::Status& status) mutable {
    done(ReadError(status, {.deadline = deadline}));
  });
}

void Store::AwaitStarted(const Caller& caller, Done done) const { AwaitStart(impl_->member, caller, std::move(done)); }

void Store::SetExpiryHook(ExpiryHook* hook) { impl_->member.leases->SetExpiryHook(hook); }

void Store::CompleteGrant(etcdserverpb::LeaseGrantRequest* grant) const { impl_->CompleteGrant(grant); }

void Store::FillHeader(int64_t revision, etcdserverpb::ResponseHeader* header) const {
  impl_->member.FillHeader(revision, header);
}

bool Store::IsFollowing() const { return impl_->IsFollowing(); }

uint64_t Store::leader() const { return impl_->member.node->leader().value(); }

bool Store::IsLeader() const { return impl_->member.HasCaughtUp() && leader() == impl_->member.member_id; }

absl::Duration Store::TimeWithoutLeader() const { return impl_->admission.TimeWithoutLeader(); }

std::optional<LeaseTable::Facts> Store::FindLease(storage::LeaseId id) const { return impl_->member.leases->Find(id); }

const RevisionTimes& Store::revision_times() const { return impl_->revision_times; }

Scheduler* Store::scheduler() const { return impl_->options.scheduler; }

void Store::Start() {
  impl_->admission.Refresh();
  impl_->monitor.Start();
}

void Store::Stop() {
  impl_->admission.Stop();
  impl_->logins.Stop();
  impl_->refusals.Stop();
  impl_->replies->Stop();
  impl_->monitor.Stop();
}

void Store::Join() {
  impl_->readers.Stop();
  impl_->renewals.Stop();
  impl_->logins.Join();
  impl_->auth_changes.Stop();
  impl_->hashes.Stop();
  impl_->snapshots.Stop();
}

ReplyBudget::Stats Store::reply_stats() const { return impl_->replies->stats(); }

}  // namespace keel::server
