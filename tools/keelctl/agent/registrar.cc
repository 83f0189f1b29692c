#include "tools/keelctl/agent/registrar.h"

#include <algorithm>
#include <future>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/transport/http/http_text.h"
#include "tools/keelctl/service/health_check.h"

namespace keel::ctl::agent {
namespace {

constexpr absl::Duration kChangePatience = absl::Seconds(10);
// Consul's agent answers at once, so programs have short timeouts.
constexpr std::chrono::seconds kCallerPatience(3);
constexpr std::chrono::milliseconds kDeferPeriod(200);
constexpr absl::Duration kChangeRetry = absl::Seconds(1);
constexpr absl::Duration kRepairPeriod = absl::Seconds(5);
constexpr absl::Duration kStraysTimeMax = absl::Seconds(1);
// A refusal may pass, as that of a rate does, but it must not hold up the later changes for long.
constexpr int kChangeFailuresMax = 5;
// No repair makes up for a lost removal.
constexpr int kRemovalFailuresMax = 60;

bool IsSameRequest(const server::HttpRequest& a, const server::HttpRequest& b) {
  return a.path == b.path && a.query == b.query && a.headers == b.headers && a.body == b.body;
}

bool Interferes(const HostChange& a, const HostChange& b) {
  return a.instance == b.instance ||
         std::ranges::any_of(a.checks, [&b](const std::string& check) { return b.checks.contains(check); });
}

bool FeedsSameCheck(const HostChange& a, const HostChange& b) {
  return a.is_heartbeat() && b.is_heartbeat() && a.checks == b.checks &&
         CredentialOf(a.request) == CredentialOf(b.request);
}

bool MayPassLater(const HostChange& change, int status) {
  if (change.is_heartbeat()) return status == 429;
  // The catalog may have lost an instance, which must then come back with its maintenance mode.
  return status >= 429 || (status == 404 && !change.removes);
}

server::HttpResponse UnlessUnsaved(server::HttpResponse answer, const absl::Status& saved) {
  if (answer.status != 200 || saved.ok()) return answer;
  return server::Text(500,
                      absl::StrCat("the agent has taken this change, but cannot store it, so a restart may undo it: ",
                                   saved.message()));
}

server::HttpRequest ListingRequest() {
  return {.method = "GET", .path = absl::StrCat(server::consul::kAgentRoutes, "state"), .query = "ids=1"};
}

bool AcceptsConnections(const std::string& endpoint) {
  const absl::StatusOr<HealthCheck> check = ParseCheckUrl("tcp://" + endpoint);
  return check.ok() && RunHealthCheck(*check, {.timeout = kStraysTimeMax}).ok();
}

}  // namespace

Registrar::Registrar(const std::string& node, const StoredChanges& stored, StateFile* file, MemberLink* link, Say say)
    : link_(*link),
      say_(std::move(say)),
      file_(*file),
      wanted_(file->is_open(), stored.rollback_revision),
      confirmed_(node, /*is_complete=*/file->is_open()) {
  for (const HostChange& change : stored.wanted) {
    wanted_.Note(change);
    confirmed_.Recall(change, std::min(change.at + 2 * kRepairPeriod, absl::Now()));  // Each repair stores the times.
  }
  last_outage_ = absl::Now();
  for (const HostChange& change : stored.waiting) waiting_.push_back({change, nullptr});
  confirmed_.set_self(stored.self);
  job_.Start();
}

bool Registrar::HasBacklog() const {
  return std::ranges::any_of(waiting_, [](const Waiting& each) { return each.done == nullptr; });
}

bool Registrar::IsQueueFull() const {
  size_t bytes = 0;
  for (const Waiting& each : waiting_) bytes += each.change.Bytes();
  return waiting_.size() >= kHostChangesMax || bytes >= kHostChangeBytesMax;
}

HostView& Registrar::Expected() {
  if (expected_.has_value()) return *expected_;
  HostView& view = expected_.emplace(confirmed_);
  for (const Waiting& each : waiting_) {
    if (each.done == nullptr) view.Anticipate(each.change);
  }
  return view;
}

absl::Status Registrar::Save() {
  if (!file_.is_open()) return absl::OkStatus();
  absl::MutexLock file_lock(&file_mu_);
  std::string lines;
  {
    absl::MutexLock lock(&mu_);
    lines = file_.FirstLines(confirmed_.self(), wanted_.rollback_revision());
    for (const HostChange& change : wanted_.removals()) lines += StateFile::Line(change, /*is_waiting=*/false);
    for (const HostChange& change : wanted_.changes()) lines += StateFile::Line(change, /*is_waiting=*/false);
    for (const HostChange& change : confirmed_.LastHeartbeats()) lines += StateFile::Line(change, /*is_waiting=*/false);
    for (const Waiting& each : waiting_) {
      if (each.done == nullptr) lines += StateFile::Line(each.change, /*is_waiting=*/true);
    }
  }
  if (std::exchange(last_save_, file_.Write(lines)).ok() && !last_save_.ok())
    say_(absl::StrCat("cannot store the registrations, and will try again: ", last_save_.message()));
  return last_save_;
}

void Registrar::Read(const server::HttpRequest& request, server::HttpDone done) {
  std::optional<server::HttpResponse> own;
  if (absl::MutexLock lock(&mu_); HasBacklog() || is_unserved_) own = Expected().Read(request, absl::Now());
  if (own.has_value()) return done(*std::move(own));
  link_.Send(request, kChangePatience, [this, request, done = std::move(done)](server::HttpResponse answer) mutable {
    if (absl::MutexLock lock(&mu_); IsOutage(answer)) answer = Expected().Read(request, absl::Now()).value_or(answer);
    done(std::move(answer));
  });
}

consulpb::NodeState Registrar::ProbedChecks() {
  absl::MutexLock lock(&mu_);
  return Expected().ProbedChecks();
}

void Registrar::NoteProbe(const std::string& id, consulpb::Health health, const std::string& output) {
  absl::MutexLock lock(&mu_);
  confirmed_.NoteProbe(id, health, output);
  if (expected_.has_value()) expected_->NoteProbe(id, health, output);
}

void Registrar::AdoptDrains(const consulpb::NodeState& state) {
  absl::MutexLock lock(&mu_);
  for (const HostChange& drain : wanted_.UnknownDrains(state)) {
    confirmed_.Apply(drain);
    wanted_.Note(drain);
    expected_.reset();
  }
}

void Registrar::NoteSelf(std::string json) {
  absl::MutexLock lock(&mu_);
  confirmed_.set_self(std::move(json));
  expected_.reset();
}

bool Registrar::HasDeliveredAll() {
  absl::MutexLock lock(&mu_);
  return !awaits_files_ && !owes_repair_ && waiting_.empty();
}

void Registrar::Submit(HostChange change, server::HttpDone done) {
  absl::ReleasableMutexLock lock(&mu_);
  const bool is_direct = change.is_heartbeat() && !HasBacklog();
  lock.Release();
  if (is_direct) return SendHeartbeat(change, std::move(done));
  Enqueue(std::move(change), std::move(done));
}

void Registrar::SendHeartbeat(const HostChange& change, server::HttpDone done) {
  link_.Send(change.request, kRenewalPatience,
             [this, change, done = std::move(done)](server::HttpResponse answer) mutable {
               absl::ReleasableMutexLock lock(&mu_);
               if (answer.status == 200) {
                 if (confirmed_.ChangesStatus(change) && !std::exchange(owes_save_, true)) job_.Wake();
                 confirmed_.Apply(change);
                 expected_.reset();
               }
               const bool is_overtaken = IsOutage(answer) && Expected().IsOvertaken(change);
               lock.Release();
               if (is_overtaken) return done({});
               if (IsOutage(answer)) return Enqueue(change, std::move(done));
               done(std::move(answer));
             });
}

void Registrar::Enqueue(HostChange change, server::HttpDone done) {
  absl::ReleasableMutexLock lock(&mu_);
  if (IsQueueFull()) {
    lock.Release();
    return done(server::Text(429, "too many changes wait in the agent for a member; try again later"));
  }
  if (!wanted_.HasRoomFor(change)) {
    lock.Release();
    return done(server::Text(429, absl::StrCat("the agent holds ", kHostChangesMax, " registrations or ",
                                               kHostChangeBytesMax, " bytes of them; deregister some")));
  }
  if (is_cut_off_ && change.file.empty()) {
    server::HttpResponse answer = Accept(std::move(change));
    lock.Release();
    return done(UnlessUnsaved(std::move(answer), Save()));
  }
  waiting_.push_back({std::move(change), std::move(done)});
  job_.Wake();
}

server::HttpResponse Registrar::Accept(HostChange change) {
  if (std::optional<server::HttpResponse> refusal = Expected().Refusal(change)) return *std::move(refusal);
  Expected().Anticipate(change);
  // A program that repeats its heartbeat or its registration must not fill the queue.
  const auto last = std::find_if(waiting_.rbegin(), waiting_.rend(), [&change](const Waiting& each) {
    const HostChange& other = each.change;
    if (each.done != nullptr || other.is_heartbeat() != change.is_heartbeat()) return false;
    return change.is_heartbeat() ? FeedsSameCheck(change, other) : Interferes(change, other);
  });
  if (last != waiting_.rend() && &*last != &waiting_.front() &&
      (change.is_heartbeat() || IsSameRequest(last->change.request, change.request))) {
    if (!change.is_heartbeat()) {
      last->change.at = change.at;
      return {};
    }
    waiting_.erase(std::next(last).base());
  }
  waiting_.push_back({std::move(change), nullptr});
  return {};
}

server::HttpResponse Registrar::Ask(HostChange change) {
  std::promise<server::HttpResponse> promise;
  std::future<server::HttpResponse> answer = promise.get_future();
  Submit(std::move(change),
         [own = std::move(promise)](server::HttpResponse response) mutable { own.set_value(std::move(response)); });
  return answer.get();
}

void Registrar::ForgetFiles(absl::FunctionRef<bool(const HostChange&)> is_kept) {
  absl::MutexLock lock(&mu_);
  wanted_.ForgetFiles(is_kept);
}

void Registrar::AcceptDuringOutage(HostChange change) {
  const auto is_same = [&change](const HostChange& each) { return IsSameRequest(each.request, change.request); };
  absl::MutexLock lock(&mu_);
  if (std::ranges::any_of(wanted_.changes(), is_same) || IsQueueFull() || !wanted_.HasRoomFor(change)) return;
  Accept(std::move(change));
  owes_save_ = true;
  job_.Wake();
}

std::vector<HostChange> Registrar::Wanted() {
  absl::MutexLock lock(&mu_);
  return {wanted_.changes().begin(), wanted_.changes().end()};
}

int64_t Registrar::ListedRollback() {
  absl::MutexLock lock(&mu_);
  return wanted_.listed_rollback();
}

bool Registrar::HasRemoved(const std::string& instance) {
  absl::MutexLock lock(&mu_);
  return wanted_.HasRemoved(instance);
}

void Registrar::BeginFiles() {
  absl::MutexLock lock(&mu_);
  awaits_files_ = true;
}

void Registrar::EndFiles(std::set<std::string> incomplete, std::optional<BrokenFiles> left_out) {
  {
    absl::MutexLock lock(&mu_);
    awaits_files_ = false;
    left_out_ = std::move(left_out);
    incomplete_ = std::move(incomplete);
  }
  Ask({.file = "all"});
}

bool Registrar::AwaitOrDefer(const std::future<server::HttpResponse>& answer) {
  if (answer.wait_for(kCallerPatience) == std::future_status::ready) return true;
  do {
    Defer(server::Text(500, "no member has answered in time"));
  } while (answer.wait_for(kDeferPeriod) != std::future_status::ready);
  return false;
}

// After an outage the cluster starts every TTL again, so only the agent knows when one ends.
void Registrar::QueueExpiries() {
  if (Clock::Real().Now() < expiries_at_) return;
  expiries_at_ = Clock::Real().Now() + kChangeRetry;
  absl::MutexLock lock(&mu_);
  for (HostChange& expiry : Expected().Expiries(last_outage_, absl::Now())) {
    confirmed_.Apply(expiry);  // An expiry that the cluster refuses must not be repeated for ever.
    Accept(std::move(expiry));
  }
}

void Registrar::Defer(const server::HttpResponse& failure) {
  last_outage_ = absl::Now();
  std::vector<std::pair<server::HttpDone, server::HttpResponse>> answers;
  {
    absl::MutexLock lock(&mu_);
    const bool had_backlog = HasBacklog();
    is_unserved_ = owes_repair_ = true;
    std::list<Waiting> unanswered;
    for (Waiting& each : std::exchange(waiting_, {}))
      (each.done == nullptr ? waiting_ : unanswered).push_back(std::move(each));
    for (Waiting& each : unanswered)
      answers.emplace_back(std::move(each.done), each.change.file.empty() ? Accept(std::move(each.change)) : failure);
    is_cut_off_ = !waiting_.empty();
    if (is_cut_off_ && !had_backlog)
      say_(absl::StrCat("changes wait for a member",
                        file_.is_open() ? "" : "; without --data-dir a restart loses them"));
  }
  const absl::Status saved = Save();
  for (auto& [done, answer] : answers) done(UnlessUnsaved(std::move(answer), saved));
}

server::HttpRequest Registrar::RequestFor(const Waiting& waiting) {
  const HostChange& change = waiting.change;
  server::HttpRequest request = change.request;
  const bool is_late = waiting.done == nullptr;
  const absl::Time now = absl::Now();
  if (is_late && change.is_heartbeat() && confirmed_.HasExpired(change, now)) {
    request.path = "/v1/agent/check/update/" + change.parsed.report().check();
    request.body = R"({"Status": "critical", "Output": "TTL expired"})";
  }
  if (change.parsed.has_add()) request.headers.emplace_back(server::consul::kOriginHeader, wanted_.OriginOf(change));
  // If the catalog has lost such a check, the status in its file must not bring it back to life.
  if (!change.file.empty() && !change.removes && confirmed_.RepeatsFailedCheck(change)) {
    request.headers.emplace_back(server::consul::kHoldHeader, absl::StrCat(UINT64_MAX));
    has_restored_ = true;
  } else if (change.is_instance && !change.removes &&
             (is_late || !change.file.empty() || wanted_.HasOtherChecks(change))) {
    request.headers.emplace_back(server::consul::kHoldHeader,
                                 absl::StrCat(absl::ToInt64Milliseconds(absl::AbsDuration(now - change.at))));
    repair_at_ = absl::InfinitePast();
  }
  return request;
}

// A rollback or a rename may have lost what a change is about. The cluster then refuses a heartbeat, and accepts a
// change of another token's registration.
server::HttpResponse Registrar::RestoreBefore(const Waiting& waiting) {
  const HostChange& change = waiting.change;
  const auto is_anothers = [&change](const HostChange& each) {
    return Interferes(change, each) && CredentialOf(change.request) != CredentialOf(each.request);
  };
  if (absl::MutexLock lock(&mu_);
      waiting.failures == 0 && (change.is_heartbeat() || std::ranges::none_of(wanted_.changes(), is_anothers)))
    return {};
  server::HttpResponse answer = link_.Ask(ListingRequest(), kChangePatience);
  consulpb::NodeState state;
  if (answer.status != 200 || !state.ParseFromString(answer.body)) return answer;
  absl::ReleasableMutexLock lock(&mu_);
  confirmed_.TrustMemory(state, state.rollback_revision() != wanted_.rollback_revision());
  const std::vector<server::HttpRequest> repairs =
      WantedState(wanted_).Repairs(state, incomplete_, Clock::Real().Now());
  lock.Release();
  for (const server::HttpRequest& request : repairs) {
    if (IsOutage(answer) || HeaderOf(request, server::consul::kRestoreHeader).empty()) continue;
    answer = link_.Ask(request, kChangePatience);
    has_restored_ = true;
  }
  return answer;
}

bool Registrar::SendFirst() {
  Waiting* first = nullptr;
  server::HttpRequest request;
  {
    absl::MutexLock lock(&mu_);
    if (waiting_.empty()) return true;
    // Accept() cannot replace the first entry, which may be under way.
    if (waiting_.front().done == nullptr &&
        std::any_of(std::next(waiting_.begin()), waiting_.end(), [&old = waiting_.front().change](const Waiting& each) {
          return each.done == nullptr && FeedsSameCheck(old, each.change);
        })) {
      waiting_.pop_front();
      return true;
    }
    first = &waiting_.front();
    request = RequestFor(*first);
  }
  if (request.path.empty()) {
    absl::ReleasableMutexLock lock(&mu_);
    server::HttpDone done = std::move(first->done);
    waiting_.pop_front();
    lock.Release();
    Repair();
    done({});
    return true;
  }
  const HostChange& change = first->change;
  const bool is_late = first->done == nullptr;
  if (const server::HttpResponse restored = is_late ? RestoreBefore(*first) : server::HttpResponse();
      IsOutage(restored)) {
    Defer(restored);
    return false;
  }
  auto pending = link_.Start(std::move(request), change.is_heartbeat() ? kRenewalPatience : kChangePatience);
  if (!is_late && change.file.empty() && !AwaitOrDefer(pending)) return true;  // The change is now a late one.
  server::HttpResponse answer = pending.get();
  // The second attempt comes after the lost registrations.
  if (is_late && answer.status >= 404 && !IsOutage(answer) && !change.removes && first->failures == 0) {
    first->failures = 1;
    return true;
  }
  const bool may_pass = is_late && MayPassLater(change, answer.status);
  if (IsOutage(answer) ||
      (may_pass && ++first->failures < (change.removes ? kRemovalFailuresMax : kChangeFailuresMax))) {
    Defer(answer);
    return false;
  }
  if (is_late && answer.status != 200)
    say_(absl::StrCat(change.request.path, change.instance.empty() ? "" : " (" + change.instance + ")",
                      " has waited through an outage, and is refused now: ", answer.body.substr(0, 500)));
  const bool is_from_file = !change.file.empty();
  const bool is_heartbeat = change.is_heartbeat();
  server::HttpDone done;
  {
    absl::MutexLock lock(&mu_);
    // The repairs go on trying a registration that the agent has accepted.
    if (answer.status == 200 || may_pass) {
      confirmed_.Apply(change);
      wanted_.Note(change);
    }
    done = std::move(first->done);
    waiting_.pop_front();
    expected_.reset();
    is_cut_off_ = is_unserved_ = false;
  }
  // The next repair saves again. Until then, a restart would undo the change.
  if (const absl::Status saved = is_from_file ? absl::OkStatus() : Save(); !is_heartbeat)
    answer = UnlessUnsaved(std::move(answer), saved);
  if (done != nullptr) done(std::move(answer));
  return true;
}

bool Registrar::RemoveStrays(const std::vector<Stray>& strays) {
  const absl::Time end = Clock::Real().Now() + kStraysTimeMax;
  for (const Stray& stray : strays) {
    if (Clock::Real().Now() >= end) return false;
    if (AcceptsConnections(stray.endpoint)) {
      strays_.Spare(stray.id, Clock::Real().Now());
      continue;
    }
    const server::HttpResponse answer = link_.Ask(OwnRemoval(stray.id, stray.is_instance), kChangePatience);
    const std::string what = absl::StrCat(stray.is_instance ? "the dead instance " : "the check ", stray.id,
                                          ", which is neither in --data-dir nor in a file");
    if (answer.status == 200) say_("removed " + what);
    if (!std::exchange(is_removal_refused_, answer.status != 200) && is_removal_refused_)
      say_(absl::StrCat("cannot remove ", what, ", and will try again: ", answer.body.substr(0, 500)));
    if (is_removal_refused_) return false;
  }
  return true;
}

bool Registrar::RepairOnce() {
  if (absl::MutexLock lock(&mu_); awaits_files_ || HasBacklog()) return false;
  auto pending = link_.Start(ListingRequest(), kChangePatience);
  AwaitOrDefer(pending);
  const server::HttpResponse listed = pending.get();
  consulpb::NodeState state;
  if (IsOutage(listed)) Defer(listed);
  if (listed.status != 200 || !state.ParseFromString(listed.body) || state.records().empty()) return false;
  AdoptDrains(state);
  std::vector<server::HttpRequest> repairs;
  std::vector<Stray> strays;
  {
    absl::MutexLock lock(&mu_);
    is_unserved_ = false;
    if (awaits_files_ || HasBacklog()) return false;
    const bool is_rolled_back = state.rollback_revision() != wanted_.rollback_revision();
    confirmed_.TrustMemory(state, is_rolled_back);
    repairs = wanted_.Repairs(state, incomplete_, Clock::Real().Now());
    strays = strays_.Find(state, wanted_, left_out_, Clock::Real().Now());
    if (repairs.empty() && strays.empty()) confirmed_.Follow(state, incomplete_, absl::Now());
    expected_.reset();
    if (std::exchange(has_restored_, false) || is_rolled_back) {
      for (HostChange& heartbeat : confirmed_.LostHeartbeats(state, absl::Now())) Accept(std::move(heartbeat));
      last_outage_ = absl::Now();
    }
  }
  std::string line;
  std::set<std::string> refused;
  bool has_changed = false;
  for (const server::HttpRequest& request : repairs) {
    const server::HttpResponse answer = link_.Ask(request, kChangePatience);
    if (answer.status != 200) {
      const absl::StatusOr<HostChange> change = HostChange::Of(request, "node", absl::UnixEpoch());
      refused.insert(change.ok() ? change->instance : "");
      line = absl::StrCat("cannot repeat ", request.path, " (", absl::StrJoin(refused, ", ").substr(0, 500),
                          "), and will try again: ", answer.body.substr(0, 500));
    } else if (!HeaderOf(request, server::consul::kRestoreHeader).empty()) {
      has_restored_ = true;
      if (line.empty()) line = "restored what the catalog had lost of this node";
    }
    if (IsOutage(answer)) return false;
    has_changed = has_changed || answer.status == 200;
  }
  if (line.empty() && !strays_.kept_checks().empty()) {
    line = absl::StrCat("a former --data-dir or --config-dir has left instances and the node's check ",
                        absl::StrJoin(strays_.kept_checks(), ", "), "; correct the flag, or deregister the check");
  }
  if (std::exchange(last_repair_, line) != line && !line.empty()) say_(line);
  if (!RemoveStrays(strays)) return has_changed;
  absl::MutexLock lock(&mu_);
  owes_repair_ = false;
  return has_changed || !strays.empty();
}

void Registrar::Repair() {
  if (RepairOnce()) RepairOnce();  // The second round ends the holds of what the first has restored.
  Save().IgnoreError();
}

absl::Duration Registrar::Step() {
  if (absl::ReleasableMutexLock lock(&mu_); std::exchange(owes_save_, false)) {
    lock.Release();
    Save().IgnoreError();
  }
  QueueExpiries();
  if (!SendFirst()) return kChangeRetry;
  if (absl::MutexLock lock(&mu_); !waiting_.empty()) return absl::ZeroDuration();
  if (const absl::Duration left = repair_at_ - Clock::Real().Now(); left > absl::ZeroDuration()) return left;
  Repair();
  absl::MutexLock lock(&mu_);
  repair_at_ = Clock::Real().Now() + (owes_repair_ ? kChangeRetry : kRepairPeriod);
  return absl::ZeroDuration();
}

}  // namespace keel::ctl::agent
