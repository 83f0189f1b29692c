#include "server/cluster/joining/layout_keeper.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/random.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {
namespace {

constexpr absl::Duration kLayoutPoll = absl::Milliseconds(500);
constexpr absl::Duration kLayoutPollWhileGrowing = absl::Milliseconds(25);
constexpr absl::Duration kOutcomePoll = absl::Milliseconds(5);

}  // namespace

LayoutKeeper::LayoutKeeper(Options options, const Parts& parts)
    : options_(std::move(options)), parts_(parts), autopilot_(options_.autopilot) {
  job_.Start();
}

absl::Duration LayoutKeeper::Step() {
  if (!options_.has_caught_up() || parts_.node->leader() == raft::kNobody) return kLayoutPoll;
  const joining::Layout layout = LayoutOf(*parts_.store);
  if (Publish(layout)) return kLayoutPollWhileGrowing;
  PreferOwnZone(layout);
  if (parts_.node->leader().value() != options_.profile.member_id()) return kLayoutPoll;
  if (layout.profiles().empty() && options_.declared_size() == 0) return kLayoutPoll;
  const bool is_forming = layout.size() == 0 && options_.declared_size() != 0;
  return Lead() || is_forming || std::ranges::any_of(parts_.store->members(), &storage::MemberRecord::awaits_vote)
             ? kLayoutPollWhileGrowing
             : kLayoutPoll;
}

// Returns true if the layout has changed.
bool LayoutKeeper::Publish(const joining::Layout& layout) {
  joining::Profile own = options_.profile;
  own.set_declared_size(options_.declared_size());
  const std::optional<joining::LayoutChange> change = MissingFromLayout(layout, own, options_.former_foundings);
  return change.has_value() && Propose(*change);
}

void LayoutKeeper::PreferOwnZone(const joining::Layout& layout) const {
  if (options_.profile.zone().empty()) return;
  std::vector<raft::MemberId> nearby;
  for (const uint64_t id : parts_.store->membership().voters) {
    if (ProfileOf(layout, id).zone() == options_.profile.zone()) nearby.emplace_back(id);
  }
  parts_.peers->SetNearby(std::move(nearby));
}

const Autopilot& LayoutKeeper::Observe() {
  const raft::NodeStatus status = parts_.node->status();
  if (std::exchange(term_, status.core.term) != status.core.term) autopilot_ = Autopilot(options_.autopilot);
  Autopilot::Facts facts{.now = Clock::Real().Now(),
                         .view = parts_.changer->View(),
                         .layout = LayoutOf(*parts_.store),
                         .declared_size = options_.declared_size()};
  facts.is_damaged = facts.layout.size() != 0 &&
                     std::ranges::count_if(facts.view.members, HasSeat) > facts.layout.size() && options_.is_damaged();
  for (const raft::FollowerStatus& follower : status.followers) {
    if (!follower.recently_active || follower.abstains || follower.room != raft::Room::kEnough)
      facts.unfit.insert(follower.id.value());
  }
  autopilot_.Observe(std::move(facts));
  return autopilot_;
}

// Returns true if it has taken a step.
bool LayoutKeeper::Lead() {
  const auto step = std::make_shared<Autopilot::Step>();
  const auto decide = [this, step] {
    absl::MutexLock lock(&mu_);
    *step = Observe().Next();
    return step->plan;
  };
  decide();
  if (step->what.empty()) return false;
  // Decides again in the changer, where a quorum has confirmed that the facts are current.
  bool is_done = Await([&](absl::Time deadline, const Report& report) {
    parts_.changer->ChangeAsPlanned(decide, deadline, [report](const auto& answer) { report(answer.ok()); });
  });
  if (!is_done || step->what.empty()) return false;
  if (step->adopted_size != 0) {
    joining::LayoutChange change;
    change.set_declared_size(step->adopted_size);
    is_done = Propose(change);
  } else if (step->successor != 0) {
    // A handover that fails holds writes up for an election timeout, so it is not repeated at once.
    if (Clock::Real().Now() < next_handover_) return false;
    next_handover_ = Clock::Real().Now() + options_.autopilot.stable;
    is_done = Await([&](absl::Time deadline, const Report& report) {
      parts_.node->TransferLeadership(raft::MemberId(step->successor), deadline,
                                      [report](const absl::Status& status) { report(status.ok()); });
    });
  }
  if (is_done) KEEL_LOG_INFO(step->what);
  return is_done;
}

bool LayoutKeeper::Propose(const joining::LayoutChange& change) {
  return parts_.versions->Require(kSizeAndZones).ok() && Await([&](absl::Time deadline, const Report& report) {
           parts_.proposer->Submit(
               LayoutCommand(change), deadline,
               [report](const absl::StatusOr<ApplyResult>& result) { report(result.ok() && result->status.ok()); });
         });
}

bool LayoutKeeper::Await(const std::function<void(absl::Time, const Report&)>& start) {
  enum class Outcome : uint8_t { kPending, kDone, kFailed };
  const auto outcome = std::make_shared<std::atomic<Outcome>>(Outcome::kPending);
  start(Clock::Real().Now() + options_.request_timeout,
        [outcome](bool ok) { *outcome = ok ? Outcome::kDone : Outcome::kFailed; });
  while (*outcome == Outcome::kPending && job_.Sleep(kOutcomePoll)) continue;
  return *outcome == Outcome::kDone;
}

void LayoutKeeper::Admit(const joining::Request& request, absl::Time deadline,
                         std::function<void(absl::StatusOr<uint64_t>)> done) {
  const auto plan = [this, request]() -> absl::StatusOr<MemberPlan> {
    if (request.founding_id() != parts_.store->beginning())
      return absl::FailedPreconditionError("the request is for another cluster");
    if (absl::Status allowed = parts_.versions->Require(kSizeAndZones); !allowed.ok()) return allowed;
    absl::MutexLock lock(&mu_);
    return Observe().Admit(request, Random::EntropySeed() | 1);
  };
  parts_.changer->ChangeAsPlanned(
      plan, deadline,
      [this, name = request.name(), done = std::move(done)](const absl::StatusOr<peer::ChangeResponse>& answer) {
        if (!answer.ok()) return done(answer.status());
        if (!answer->has_member()) {
          KEEL_LOG_INFO("removed a member, because an empty one of its name waits for an address", {{"name", name}});
          return done(absl::UnavailableError("another member has yet to publish its new address"));
        }
        KEEL_LOG_INFO(answer->member().isobserver() ? "admitted an observer" : "admitted a member",
                      {{"name", name}, {"peer", HexId(answer->member().id())}});
        Wake();
        done(answer->member().id());
      });
}

absl::Status CheckFitsSize(const storage::StateStore& store, const MemberPlan& plan) {
  const uint32_t size = LayoutOf(store).size();
  const bool adds_seat =
      plan.change.remove.empty() &&
      (!plan.change.add_voters.empty() || (!plan.change.add_learners.empty() && !plan.context.members(0).islearner()));
  if (size == 0 || !adds_seat || std::ranges::count_if(store.members(), HasSeat) < size) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster has its size of ", size, " voters; run `keelctl cluster resize` first"));
}

}  // namespace keel::server
