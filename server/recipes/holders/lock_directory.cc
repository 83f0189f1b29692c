#include "server/recipes/holders/lock_directory.h"

#include <algorithm>
#include <set>
#include <utility>
#include "absl/container/flat_hash_set.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/recipes/holders/lock_ages.h"
#include "server/recipes/holders/queue_locks.h"
#include "server/store/lease/lease_bar.h"

namespace keel::server {
namespace {

constexpr uint32_t kListedLocksDefault = 100;
constexpr uint32_t kListedLocksMax = 10'000;
constexpr uint32_t kPlacesOfLockDefault = 20;
constexpr uint32_t kPlacesOfLockMax = 1000;
// A listing ends early at either of these. Its count then shows that there are more locks.
constexpr size_t kListedPlacesMax = 20'000;
constexpr absl::Duration kListingTimeMax = absl::Seconds(2);
constexpr int kOtherKeysMax = 100;

absl::Status HolderChangedError() {
  return absl::AbortedError(
      "the lock has changed hands, or its holder has reconnected; nothing was broken, so look at it again");
}

// One look at the locks, on a reader thread.
class LockSurvey {
 public:
  LockSurvey(const Store* store, const LockSources& layers, const Caller* caller, const storage::ReadView* view)
      : store_(*store),
        reading_{*view, [store, caller](const Needs& needs) { return store->Authorize(*caller, needs).ok(); }} {
    sources_.insert(sources_.end(), layers.begin(), layers.end());
  }

  absl::Status List(const api::LockListRequest& request, ReplyShare* share, api::LockListResponse* response) const {
    response->Clear();
    store_.FillHeader(reading_.keys.revision().value(), response->mutable_header());
    if (!request.protocol().empty()) KEEL_RETURN_IF_ERROR(SourceOf(request.protocol()).status());
    KEEL_ASSIGN_OR_RETURN(const Names names, SelectNames(request));
    response->set_count(names.count);
    const absl::Time end = store_.clock().Now() + kListingTimeMax;
    const LockAges ages(&reading_.keys, &store_.revision_times(), &store_.clock());
    size_t places = 0;
    size_t bytes = 0;
    for (const auto& [name, source] : names.first) {
      FoundLock found{.places_max = request.places_limit() == 0 ? kPlacesOfLockDefault
                                                                : std::min(request.places_limit(), kPlacesOfLockMax)};
      KEEL_RETURN_IF_ERROR(sources_[source]->Find(reading_, name, &found));
      if (found.places.empty()) {
        response->set_count(response->count() - 1);
        continue;
      }
      places += found.places.size();
      api::ListedLock& lock = *response->add_locks();
      lock.set_protocol(sources_[source]->protocol());
      lock.set_name(name);
      Describe(std::move(found), ages, &lock);
      bytes += lock.SpaceUsedLong();
      if (!share->Grow(bytes) || places >= kListedPlacesMax || store_.clock().Now() > end) break;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<absl::Duration> LongestTtl() const {
    absl::Duration longest;
    for (const LockSource* const source : sources_) {
      std::set<std::string> names;
      KEEL_RETURN_IF_ERROR(source->ForEachName(reading_, [&names](std::string_view name) { names.emplace(name); }));
      for (const std::string& name : names) {
        FoundLock found{.places_max = kPlacesOfLockMax};
        KEEL_RETURN_IF_ERROR(source->Find(reading_, name, &found));
        for (const auto& [position, place] : found.places) {
          if (const auto lease = state_.Lease(storage::LeaseId(place.shown.lease())))
            longest = std::max(longest, absl::Seconds(lease->granted_ttl));
        }
      }
    }
    return longest;
  }

  // Returns a command without a bar if the session has run out already.
  absl::StatusOr<command::Command> PlanBreak(const api::LockBreakRequest& request,
                                             api::LockBreakResponse* response) const {
    response->Clear();
    store_.FillHeader(reading_.keys.revision().value(), response->mutable_header());
    KEEL_ASSIGN_OR_RETURN(const LockSource* const source, SourceOf(request.protocol()));
    KEEL_ASSIGN_OR_RETURN(const FoundPlace holder, FindHolder(*source, request));
    command::Command command;
    if (holder.shown.lease() == 0) {
      if (holder.shown.breaking()) return command;
      return absl::FailedPreconditionError(
          "the holder has no TTL, so no clock would tell it that the lock is lost; make sure that its process has "
          "ended, "
          "and then destroy its session or delete its key");
    }
    command.mutable_lease_checkpoint();
    command::LeaseBar& bar = *command.mutable_lease_bar();
    bar.set_id(holder.shown.lease());
    bar.set_key(holder.stored_key);
    bar.set_key_created(holder.shown.created());
    bar.set_owner(holder.owner);
    if (!reading_.allows(NeedsOf(command))) return errors::kPermissionDenied();
    KEEL_RETURN_IF_ERROR(source->ForEachKeyOfSession(reading_, holder, [&](std::string_view key) {
      if (key == holder.shown.key()) return;
      response->set_others_count(response->others_count() + 1);
      if (!key.empty() && response->others_size() < kOtherKeysMax)
        response->add_others(std::string(key.substr(0, kLockNoteBytesMax)));
    }));
    return command;
  }

 private:
  struct Names {
    std::set<std::pair<std::string, size_t>> first;  // Each name has the position of its source.
    int64_t count = 0;
  };

  absl::StatusOr<const LockSource*> SourceOf(const std::string& protocol) const {
    std::string known;
    for (const LockSource* const source : sources_) {
      if (source->protocol() == protocol) return source;
      absl::StrAppend(&known, known.empty() ? "" : ", ", source->protocol());
    }
    return absl::InvalidArgumentError(absl::StrCat("there is no protocol '", protocol, "'; use one of ", known));
  }

  absl::StatusOr<Names> SelectNames(const api::LockListRequest& request) const {
    const size_t limit = request.limit() == 0 ? kListedLocksDefault : std::min(request.limit(), kListedLocksMax);
    const std::string text = absl::AsciiStrToLower(request.text());
    Names names;
    for (size_t source = 0; source < sources_.size(); ++source) {
      if (!request.protocol().empty() && request.protocol() != sources_[source]->protocol()) continue;
      absl::flat_hash_set<size_t> hashes;
      const auto select = [&](std::string_view name) {
        if (absl::AsciiStrToLower(ToAbsl(name)).find(text) == std::string::npos) return;
        hashes.insert(std::hash<std::string_view>()(name));
        names.first.emplace(name, source);
        if (!request.has_name() && names.first.size() > limit) names.first.erase(std::prev(names.first.end()));
      };
      if (request.has_name()) {
        select(request.name());
      } else {
        KEEL_RETURN_IF_ERROR(sources_[source]->ForEachName(reading_, select));
      }
      names.count += std::ssize(hashes);
    }
    return names;
  }

  void Describe(FoundLock found, const LockAges& ages, api::ListedLock* lock) const {
    lock->set_kind(std::move(found.kind));
    lock->set_holders(found.holders);
    if (found.has_queue) lock->set_waiters(found.waiters);
    for (auto& [position, place] : found.places) {
      ages.Fill(&place);
      if (const auto lease = state_.Lease(storage::LeaseId(place.shown.lease())); lease.has_value()) {
        place.shown.set_ttl(lease->granted_ttl);
        place.shown.set_breaking(IsBarred(*lease));
      } else if (place.shown.lease() != 0) {
        place.shown.set_breaking(true);  // The lease has ended since the view was taken.
      }
      *lock->add_places() = std::move(place.shown);
    }
  }

  absl::StatusOr<FoundPlace> FindHolder(const LockSource& source, const api::LockBreakRequest& request) const {
    FoundLock found{.places_max = kPlacesOfLockMax};
    KEEL_RETURN_IF_ERROR(source.Find(reading_, request.name(), &found));
    for (const auto& [position, place] : found.places) {
      const api::LockPlace& shown = place.shown;
      if (shown.holds() && shown.session() == request.session() && shown.created() == request.created()) return place;
    }
    return HolderChangedError();
  }

  const Store& store_;
  const storage::StateStore& state_ = **store_.Read(Caller::Internal(), {});
  const LockReading reading_;
  const QueueLocks queues_{&state_};
  LockSources sources_ = {&queues_};
};

void AddAddresses(const Store& store, api::LockListResponse* response, Done done) {
  std::set<storage::LeaseId> leases;
  for (const api::ListedLock& lock : response->locks()) {
    for (const api::LockPlace& place : lock.places()) leases.emplace(place.lease());
  }
  leases.erase(storage::LeaseId(0));
  store.FindLeaseClients({leases.begin(), leases.end()},
                         [response, done = std::move(done)](LeaseAddresses addresses) mutable {
                           for (api::ListedLock& lock : *response->mutable_locks()) {
                             for (api::LockPlace& place : *lock.mutable_places())
                               place.set_address(addresses[storage::LeaseId(place.lease())]);
                           }
                           done(absl::OkStatus());
                         });
}

// Returns a callback that gives an error to `done`, and otherwise calls next(done).
Done OnSuccess(Done done, absl::AnyInvocable<void(Done)> next) {
  return [done = std::move(done), next = std::move(next)](const absl::Status& status) mutable {
    status.ok() ? next(std::move(done)) : done(status);
  };
}

}  // namespace

Needs NeedsOf(const api::LockListRequest&) { return {.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead}; }

Needs NeedsOf(const api::LockBreakRequest& request) {
  return {.who = Needs::Who::kAnyUser,
          .kind = request.dry_run() ? Needs::Kind::kRead : Needs::Kind::kChange,
          .keys = {{Access::kWrite, request.name()}},
          .is_checked_later = true};
}

absl::StatusOr<absl::Duration> LongestLockTtl(const Store& store, const LockSources& layers) {
  const Caller caller = Caller::Internal();
  const storage::ReadView view = (*store.Read(caller, {}))->View();
  return LockSurvey(&store, layers, &caller, &view).LongestTtl();
}

void ListLocks(Store& store, const LockSources& layers, const Caller& caller, const api::LockListRequest& request,
               api::LockListResponse* response, Done done) {
  auto work = [&store, &layers, &request, response](const Caller& checked, Done end) {
    const auto list = [&store, &layers, &request, response, checked](const storage::ReadView& view,
                                                                     const std::shared_ptr<ReplyShare>& share) {
      return LockSurvey(&store, layers, &checked, &view).List(request, share.get(), response);
    };
    store.View(
        checked, request.serializable() ? Consistency::kSerializable : Consistency::kLinearizable, list,
        OnSuccess(std::move(end), [&store, response](Done last) { AddAddresses(store, response, std::move(last)); }));
  };
  store.Guard(caller, {.needs = NeedsOf(request), .uses_live_data = true}, work, std::move(done));
}

void BreakLock(Store& store, const LockSources& layers, const Caller& caller, const api::LockBreakRequest& request,
               api::LockBreakResponse* response, Done done) {
  const auto command = std::make_shared<command::Command>();
  RequestTerms terms{.needs = NeedsOf(request), .uses_live_data = true};
  terms.examine = [command, response](Needs* audited) {
    if (command->has_lease_bar()) audited->leases.push_back({Access::kWrite, command->lease_bar().id()});
    return response->header().revision();
  };
  auto work = [&store, &layers, &request, response, command](const Caller& checked, Done end) {
    const auto plan = [&store, &layers, &request, response, command, checked](
                          const storage::ReadView& view, const std::shared_ptr<ReplyShare>&) -> absl::Status {
      KEEL_ASSIGN_OR_RETURN(*command, LockSurvey(&store, layers, &checked, &view).PlanBreak(request, response));
      return absl::OkStatus();
    };
    const auto propose = [&store, &request, command, checked](Done last) {
      if (request.dry_run() || !command->has_lease_bar()) return last(absl::OkStatus());
      store.Propose(checked, *command, [last = std::move(last)](const absl::StatusOr<ApplyResult>& result) mutable {
        const absl::Status& status = result.ok() ? result->status : result.status();
        last(status == errors::kLeaseNotFound() ? HolderChangedError() : status);
      });
    };
    store.RequireLeaseBars(OnSuccess(std::move(end), [&store, checked, plan, propose](Done next) {
      store.View(checked, Consistency::kLinearizable, plan, OnSuccess(std::move(next), propose));
    }));
  };
  store.Guard(caller, std::move(terms), work, std::move(done));
}

}  // namespace keel::server
