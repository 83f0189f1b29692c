#include "server/store/guard/request_guard.h"

#include <algorithm>
#include <optional>
#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/migration_state.h"
#include "server/store/auth/audit_log.h"
#include "server/store/auth/tokens.h"
#include "server/store/guard/client_shares.h"
#include "server/store/guard/delayed_refusals.h"
#include "server/store/guard/history_shares.h"
#include "server/store/guard/history_trimmer.h"
#include "server/store/guard/namespace_rates.h"
#include "server/store/guard/rollback_gate.h"
#include "server/store/rights/authorize.h"
#include "server/store/store_parts.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

constexpr absl::Duration kGatePoll = absl::Milliseconds(50);

// Returns null if the caller has no token, no certificate and no user of its port.
absl::StatusOr<std::shared_ptr<const auth::Identity>> Identify(const StoreParts& parts, const Caller& caller,
                                                               const storage::AuthBook& book) {
  if (caller.port_user != nullptr) {
    auto identity = std::make_shared<auth::Identity>();
    identity->set_user(*caller.port_user);
    identity->set_revision(book.revision());  // No change of a password outdates it.
    return identity;
  }
  if (!caller.token.empty()) {
    if (!book.enabled()) return nullptr;
    std::shared_ptr<const auth::Identity> identity =
        parts.tokens->Identify(caller.token, book, [&] { return parts.member->state->beginning(); });
    if (identity == nullptr) return errors::kInvalidToken();
    return identity;
  }
  if (!parts.member->certificate_users || caller.origin == nullptr || caller.origin->common_name.empty())
    return nullptr;
  auto identity = std::make_shared<auth::Identity>();
  identity->set_user(caller.origin->common_name);
  identity->set_proof(auth::Identity::CERTIFICATE);
  return identity;
}

// Runs the checks and the work of one request. The methods below are in the order in which they run.
class RequestGuard : public std::enable_shared_from_this<RequestGuard> {
 public:
  RequestGuard(const StoreParts& parts, Caller caller, RequestTerms terms, RequestWork work, Done done)
      : parts_(parts),
        caller_(std::move(caller)),
        terms_(std::move(terms)),
        work_(std::move(work)),
        done_(std::move(done)) {}

  void Admit() {
    caller_.deadline = std::min(caller_.client_deadline, member_.clock->Now() + member_.limits.request_timeout);
    if (caller_.is_internal) return work_(caller_, std::move(done_));
    caller_.identity = nullptr;
    AwaitAdmission();
  }

 private:
  void AwaitAdmission() {
    const bool may_wait = terms_.call_class == CallClass::kOrdinary && parts_.admission->ExpectsState();
    if (absl::Status status = parts_.admission->Admit(caller_, terms_.call_class); !status.ok()) {
      if (!may_wait || caller_.port_user != nullptr) return done_(std::move(status));
      return Poll(std::move(status), &RequestGuard::AwaitAdmission, [this](const absl::Status& why) { done_(why); });
    }
    if (AwaitsCutover()) return done_(MigratingError());
    const absl::Status allowed = CheckRights();
    allowed.ok() ? AwaitGate() : ConfirmRefusal(allowed);
  }

  // Runs `again` after a pause. If the request cannot wait that long, `refuse` gets the reason instead.
  void Poll(absl::Status reason, void (RequestGuard::*again)(),
            const std::function<void(const absl::Status&)>& refuse) {
    const absl::Time due = member_.clock->Now() + kGatePoll;
    if (caller_.is_cancelled() || due + kGatePoll >= caller_.deadline) return refuse(reason);
    if (caller_.timeline != nullptr) caller_.timeline->was_delayed = true;
    parts_.refusals->Add(due, caller_.request_bytes, std::move(reason),
                         [this, due, again, refuse, self = shared_from_this()](const absl::Status& refusal) {
                           const bool has_left = caller_.has_left != nullptr && *caller_.has_left;
                           // The call comes early if too many requests wait, or the member stops.
                           has_left || member_.clock->Now() < due ? refuse(refusal) : (this->*again)();
                         });
  }

  bool AwaitsCutover() const { return terms_.uses_live_data && parts_.admission->IsClosed(); }

  absl::Status CheckRights() {
    if (needs_.who == Needs::Who::kAnybody) return absl::OkStatus();
    // Never skips the check before the member has caught up, because the member may still replay the entry that enables
    // authentication.
    const bool may_skip = member_.audit == nullptr && member_.HasCaughtUp();
    if (may_skip && !member_.state->may_have_rules()) return absl::OkStatus();
    book_ = member_.state->auth();
    if (may_skip && !book_->in_use()) return absl::OkStatus();
    KEEL_ASSIGN_OR_RETURN(caller_.identity, Identify(parts_, caller_, *book_));
    return Authorize(*book_, *member_.state, caller_.who(), needs_);
  }

  // Catches up with the leader and checks the rights again before refusing. The login or grant may just have been made
  // through another member.
  void ConfirmRefusal(const absl::Status& refusal) {
    if (caller_.port_user != nullptr) return Refuse(refusal);
    // A caller without credentials is refused at once, instead of waiting for an election.
    if (refusal == errors::kUserNameEmpty() && member_.node->leader() == raft::kNobody) return Refuse(Phrase(refusal));
    const Caller waiting{.client_deadline = caller_.client_deadline, .deadline = caller_.deadline};
    AwaitReadable(member_, waiting, [this, self = shared_from_this()](const absl::Status& readable) {
      if (!readable.ok()) return Refuse(readable);
      // Moves from Raft's thread to a reader thread, because verifying a signature is slow.
      parts_.readers->Run([this, self] {
        const absl::Status allowed = CheckRights();
        allowed.ok() ? AwaitGate() : Refuse(Phrase(allowed));
      });
    });
  }

  void AwaitGate() {
    if (member_.rollback == nullptr) return Limit();
    if (needs_.kind == Needs::Kind::kChange && !member_.HasCaughtUp() && RollbackGate::ConcernsLock(needs_)) {
      return AwaitReadable(member_, caller_, [this, self = shared_from_this()](const absl::Status& readable) {
        if (!readable.ok()) return Refuse(readable);
        parts_.readers->Run([this, self] { AwaitGate(); });
      });
    }
    absl::Status closed = member_.rollback->Check(terms_, *member_.state);
    if (closed.ok()) return Limit();
    const absl::Time due = member_.clock->Now() + kGatePoll;
    // A lock waits for as long as its client does, because many clients do not try again.
    if (!member_.rollback->is_due() && member_.node->leader() != raft::kNobody)
      caller_.deadline = std::min(caller_.client_deadline, due + member_.limits.request_timeout);
    const bool must_answer = (caller_.port_user != nullptr && needs_.kind == Needs::Kind::kRead) ||
                             (!caller_.waits_for_grace && !member_.rollback->is_due()) ||
                             member_.rollback->lacks_files();
    if (must_answer) return Refuse(closed);
    Poll(std::move(closed), &RequestGuard::AwaitGate, [this](const absl::Status& why) { Refuse(why); });
  }

  // A request that is over a limit of its namespace is refused after a delay.
  void Limit() {
    std::optional<NamespaceRates::Refusal> refusal = TakeToken();
    if (!refusal.has_value()) return Work();
    if (caller_.port_user != nullptr) return Refuse(refusal->status);
    if (caller_.timeline != nullptr) caller_.timeline->was_delayed = true;
    // Delays by at most half the client's remaining time, so that the refusal arrives before its deadline.
    const absl::Time now = member_.clock->Now();
    parts_.refusals->Add(std::min(refusal->due, now + (caller_.client_deadline - now) / 2), caller_.request_bytes,
                         std::move(refusal->status), std::bind_front(&RequestGuard::Refuse, shared_from_this()));
  }

  std::optional<NamespaceRates::Refusal> TakeToken() {
    if (caller_.is_renewal && needs_.kind == Needs::Kind::kRead) return std::nullopt;
    // Limits only key requests. Other requests name keys just for the audit log.
    if (needs_.who != Needs::Who::kKeyUser || !member_.state->may_have_rules()) return std::nullopt;
    const std::shared_ptr<const storage::NamespaceBook> namespaces = member_.state->namespaces();
    if (namespaces->empty()) return std::nullopt;
    const absl::Time now = member_.clock->Now();
    const std::optional<Needs> granted = GrantedNeeds();
    const Needs& charged = granted.has_value() ? *granted : needs_;
    if (auto refusal = parts_.rates->Admit(*namespaces, charged, now); refusal.has_value() || !needs_.stores)
      return refusal;
    const auto is_trimmed = [this](const Needs::Keys& keys) { return parts_.trimmer->Covers(keys.key); };
    if (terms_.may_write_private && std::ranges::all_of(charged.keys, is_trimmed)) return std::nullopt;
    auto admitted =
        parts_.histories->Admit(*member_.state, *namespaces, charged, static_cast<int64_t>(caller_.request_bytes));
    if (!admitted.ok()) {
      parts_.rates->CountAnswer(admitted.status(), now);
      return NamespaceRates::Refusal{.status = admitted.status(), .due = now + NamespaceRates::kRefusalSpacing};
    }
    write_in_flight_ = *std::move(admitted);
    return std::nullopt;
  }

  // Leaves out the keys to which the caller has no right at all, so that it cannot use up the limits of others. Private
  // keys stay, because a layer keeps them for every user. Returns nullopt if all keys count.
  std::optional<Needs> GrantedNeeds() const {
    if (!needs_.is_checked_later || book_ == nullptr || !book_->enabled()) return std::nullopt;
    const storage::Grants& grants = *book_->GrantsOf(caller_.who().user());
    Needs granted{.creates_watch = needs_.creates_watch};
    std::ranges::copy_if(needs_.keys, std::back_inserter(granted.keys), [&](const Needs::Keys& keys) {
      const storage::KeyInterval interval = storage::IntervalOf(keys.key, keys.range_end);
      return grants.root || (keys.access == Access::kRead ? grants.read : grants.write).Overlaps(interval) ||
             member_.families->private_prefixes().NamedBy(interval) != nullptr;
    });
    return granted;
  }

  void Refuse(const absl::Status& why) {
    absl::Status refusal = terms_.check_form ? terms_.check_form(member_.limits) : absl::OkStatus();
    refusal.Update(why);
    Answer(std::move(refusal), 0);
  }

  void Work() {
    EndStage(member_, caller_.timeline, RequestTimeline::Stage::kAdmit);
    Done end = [self = shared_from_this()](absl::Status status) { self->End(std::move(status)); };
    if (absl::Status status = CheckPrivateWrites(); !status.ok()) return end(std::move(status));
    if (absl::Status status = TakeWaiterShare(); !status.ok()) return end(std::move(status));
    if (const absl::Status status = parts_.admission->AdmitBytes(terms_.stored_bytes); !status.ok()) {
      return parts_.admission->RefuseBytes(Phrase(status), std::move(end));
    }
    work_(caller_, std::move(end));
  }

  // Apply cannot refuse such writes, because older versions would carry them out.
  absl::Status CheckPrivateWrites() const {
    // Other requests name keys only for the audit log.
    if (needs_.who != Needs::Who::kKeyUser || needs_.is_checked_later || terms_.may_write_private)
      return absl::OkStatus();
    for (const Needs::Keys& keys : needs_.keys) {
      if (keys.access != Access::kWrite) continue;
      const std::string* const prefix = member_.hidden->NamedBy(storage::IntervalOf(keys.key, keys.range_end));
      if (prefix == nullptr) continue;
      const CommandFamily& family =
          **std::ranges::find(member_.families->all(), *prefix, &CommandFamily::private_prefix);
      return absl::FailedPreconditionError(
          absl::StrCat("keel: only ", family.writers, " may change the keys below ", *prefix, "; ", family.advice));
    }
    return absl::OkStatus();
  }

  absl::Status TakeWaiterShare() {
    if (!caller_.waits) return absl::OkStatus();
    const std::string holder = parts_.shares->HolderOf(caller_.identity.get(), caller_.origin);
    if (terms_.makes_lease) KEEL_RETURN_IF_ERROR(parts_.shares->leases().Take(holder).status());
    KEEL_ASSIGN_OR_RETURN(waiter_, parts_.shares->waiters().Take(holder, UnitsFor(caller_.request_bytes)));
    return absl::OkStatus();
  }

  void End(absl::Status status) {
    if (caller_.timeline != nullptr && caller_.timeline->is_handling()) {
      EndStage(member_, caller_.timeline, RequestTimeline::Stage::kHandle);
    }
    // A member that was catching up may have learned of a migration while the read waited.
    if (needs_.kind == Needs::Kind::kRead && AwaitsCutover()) status = MigratingError();
    const size_t named = needs_.keys.size();
    const int64_t revision = status.ok() && terms_.examine ? terms_.examine(&needs_) : 0;
    if (needs_.keys.size() > named) book_ = nullptr;
    // Rights are checked for errors too, because an error may reveal something about the state.
    if (absl::Status allowed = CheckAgain(); !allowed.ok()) status = std::move(allowed);
    if (!status.ok()) parts_.rates->CountAnswer(status, member_.clock->Now());
    if (terms_.source != nullptr) GuardPieces();
    Answer(std::move(status), revision);
  }

  // Checks a read's rights again, since they may have changed while it waited. Writes are checked at apply instead, and
  // watchers by the watch hub.
  absl::Status CheckAgain() const {
    if (needs_.kind == Needs::Kind::kChange || needs_.creates_watch || needs_.who == Needs::Who::kAnybody)
      return absl::OkStatus();
    if (!member_.state->may_have_rules() || book_ == member_.state->auth()) return absl::OkStatus();
    return Phrase(AuthorizeRunning(parts_, caller_, needs_));
  }

  void GuardPieces() {
    terms_.source->next = [self = shared_from_this(),
                           next = std::move(terms_.source->next)](PieceSource::PieceDone take) {
      next([self, take = std::move(take)](absl::StatusOr<PieceSource::Piece> piece) mutable {
        const absl::Status allowed = piece.ok() ? self->CheckAgain() : absl::OkStatus();
        if (allowed.ok()) return take(std::move(piece));
        self->Audit(allowed, 0);
        take(allowed);
      });
    };
  }

  void Answer(absl::Status status, int64_t revision) {
    Audit(status, revision);
    if (caller_.timeline != nullptr) {
      caller_.timeline->identity = caller_.identity;
      caller_.timeline->revision = revision;
    }
    std::exchange(done_, nullptr)(std::move(status));
  }

  void Audit(const absl::Status& outcome, int64_t revision) const {
    AuditLog* const log = member_.audit;
    if (log == nullptr || !log->Wants(needs_, outcome)) return;
    AuditLog::Decision decision{.caller = caller_.who(),
                                .address = caller_.origin == nullptr ? "" : caller_.origin->address,
                                .service = caller_.name.service,
                                .method = caller_.name.method,
                                .revision = revision,
                                .status = outcome};
    // Such a port has its own logins, and names them in the place of a certificate's user.
    if (caller_.port_user != nullptr && caller_.origin != nullptr) decision.identity = caller_.origin->common_name;
    if (outcome.ok() && terms_.audit_parts && AuditInParts(decision)) return;
    if (needs_.who != Needs::Who::kAnybody) return log->Record(std::move(decision), needs_);
    // This is a login. An unknown name is not recorded, because it may be a password in the wrong field.
    decision.caller.set_proof(auth::Identity::PASSWORD);
    if (member_.state->auth()->FindUser(needs_.user) != nullptr) decision.caller.set_user(std::string(needs_.user));
    log->Record(std::move(decision), {});
  }

  // Returns false if the request has succeeded as a whole.
  bool AuditInParts(const AuditLog::Decision& whole) const {
    const std::vector<AuditPart> parts = terms_.audit_parts();
    std::span<const Needs::Keys> rest(needs_.keys);
    for (const AuditPart& part : parts) {
      const std::span<const Needs::Keys> own = rest.first(std::min(part.keys, rest.size()));
      rest = rest.subspan(own.size());
      AuditLog::Decision decision = whole;
      decision.status = part.outcome;
      if (!part.outcome.ok()) decision.revision = 0;
      member_.audit->Record(std::move(decision), {.keys = {own.begin(), own.end()}});
    }
    return !parts.empty();
  }

  absl::Status Phrase(const absl::Status& status) const {
    return caller_.name.hides_codes ? AsUnknown(status) : status;
  }

  const StoreParts& parts_;
  const Member& member_ = *parts_.member;
  Caller caller_;
  RequestTerms terms_;
  Needs& needs_ = terms_.needs;
  RequestWork work_;
  Done done_;
  std::shared_ptr<const storage::AuthBook> book_;  // The users and roles of the last check. Null if none was needed.
  std::shared_ptr<void> write_in_flight_;          // Counts this write as namespace history while it runs.
  FairShare::Ticket waiter_;
};

}  // namespace

void RunGuarded(const StoreParts& parts, const Caller& caller, RequestTerms terms, RequestWork work, Done done) {
  std::make_shared<RequestGuard>(parts, caller, std::move(terms), std::move(work), std::move(done))->Admit();
}

std::string HolderOfCall(const StoreParts& parts, const Caller& caller) {
  return parts.shares->HolderOf(Identify(parts, caller, *parts.member->state->auth()).value_or(nullptr).get(),
                                caller.origin);
}

absl::Status AuthorizeRunning(const StoreParts& parts, const Caller& caller, const Needs& needs) {
  if (caller.is_internal) return absl::OkStatus();
  const storage::StateStore& state = *parts.member->state;
  const std::shared_ptr<const storage::AuthBook> book = state.auth();
  if (!book->enabled()) return absl::OkStatus();
  if (caller.identity != nullptr) return Authorize(*book, state, *caller.identity, needs, CallStage::kRunning);
  Caller identified;
  KEEL_ASSIGN_OR_RETURN(identified.identity, Identify(parts, caller, *book));
  return Authorize(*book, state, identified.who(), needs);
}

absl::Status AsUnknown(const absl::Status& status) {
  if (status.ok() || storage::IsOverLimit(status)) return status;
  absl::Status unknown = absl::UnknownError(status.message());
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) { unknown.SetPayload(url, payload); });
  return unknown;
}

}  // namespace keel::server
