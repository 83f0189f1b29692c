#include "tools/keelctl/migrate/migrate_follower.h"

#include <algorithm>
#include <vector>

#include "base/status_macros.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kMigrationPoll = absl::Milliseconds(100);

// Returns true, and sets the next time, if `*next` has come.
bool IsTimeFor(absl::Time* next, absl::Duration interval) {
  const absl::Time now = Clock::Real().Now();
  if (now < *next) return false;
  *next = now + interval;
  return true;
}

// Claims the migration and copies. Returns OK or kAborted when another process has taken over.
absl::Status FollowAsDriver(MigrationEnds& ends) {
  MigrationTarget& keel = ends.keel;
  KEEL_RETURN_IF_ERROR(keel.Claim(ends.source_cluster_id));
  MigrationCopier copier(ends);
  if (keel.is_loading()) {
    KEEL_RETURN_IF_ERROR(copier.Load());
    ends.log << "loaded " << keel.status().keys() << " keys at revision " << keel.state().complete_revision() << "\n";
  }
  KEEL_ASSIGN_OR_RETURN(const std::string verdict, copier.Verify());
  ends.log << verdict << "\nready for `keelctl migrate cutover`; leave this command running\n";

  ProgressBar bar(ends.terminal, "following");
  absl::Time next_look = absl::InfinitePast();
  absl::Time next_upkeep = absl::InfinitePast();
  absl::Time next_line = absl::InfinitePast();
  while (true) {
    KEEL_RETURN_IF_ERROR(copier.CopyChanges());
    if (!IsTimeFor(&next_look, absl::Milliseconds(250))) continue;
    KEEL_RETURN_IF_ERROR(keel.Refresh());
    if (!keel.is_driver()) return absl::OkStatus();
    KEEL_ASSIGN_OR_RETURN(const ResponseHeader head, ends.etcd.Head());
    const int64_t revision = keel.state().complete_revision();
    const std::string lag = absl::StrCat("at revision ", revision, ", ", head.revision - revision, " behind etcd");
    bar.Show(0, 0, lag);
    if (!bar.shown() && IsTimeFor(&next_line, absl::Seconds(30))) ends.log << "following " << lag << "\n";
    if (Clock::Real().Now() < next_upkeep) continue;
    const absl::Time began = Clock::Real().Now();
    KEEL_RETURN_IF_ERROR(copier.CopyCompaction());
    KEEL_RETURN_IF_ERROR(copier.CopyAccounts(/*is_final=*/false));
    // Users that keep changing must not keep etcd busy with snapshots.
    next_upkeep = began + std::max(absl::Seconds(5), 10 * (Clock::Real().Now() - began));
  }
}

struct RelayedLease {
  LeaseId id = 0;
  absl::Time due = absl::InfinitePast();
  absl::Duration interval = absl::Milliseconds(500);  // A third of the TTL, once that is known.
  bool has_ended = false;
};

// Marks the leases that have run out at etcd.
absl::Status LookUpRelayed(Client& etcd, const std::vector<RelayedLease*>& leases) {
  return CallInGroups(leases.size(), [&](size_t i, const Taken& done) {
    etcd.leases().TimeToLiveAsync(leases[i]->id, {}, {.timeout = absl::Milliseconds(500)},
                                  [lease = leases[i], done](const auto& answer) {
                                    lease->has_ended |= answer.ok() && answer->ttl_seconds < 0;
                                    done(answer.status());
                                  });
  });
}

absl::Status RenewRelayed(Client& keel, const std::vector<RelayedLease*>& leases) {
  return CallInGroups(leases.size(), [&](size_t i, const Taken& done) {
    if (leases[i]->has_ended) return done(absl::OkStatus());
    keel.leases().KeepAliveOnceAsync(leases[i]->id, {}, [lease = leases[i], done](const auto& answer) {
      if (!answer.ok() && !absl::IsNotFound(answer.status())) return done(answer.status());
      lease->has_ended = !answer.ok() || answer->ttl_seconds <= 0;
      if (!lease->has_ended) lease->interval = absl::Seconds(answer->ttl_seconds) / 3;
      lease->due = Clock::Real().Now() + lease->interval;
      done(absl::OkStatus());
    });
  });
}

}  // namespace

absl::Status FollowUntilOpen(MigrationEnds& ends) {
  while (!ends.keel.is_open()) {
    absl::Status ended = FollowAsDriver(ends);
    if (!ended.ok() && !absl::IsAborted(ended)) return ended;
    ends.log << "another `keelctl migrate` has taken over; waiting for its outcome\n";
    do {
      if (Interrupt::Wait(kMigrationPoll)) return ends.retry.Check();
      KEEL_RETURN_IF_ERROR(ends.keel.Refresh());
    } while (!ends.keel.is_open() && ends.keel.state().driver() != 0);
  }
  return absl::OkStatus();
}

absl::Status RelayLeases(MigrationEnds& ends) {
  // An election at etcd is shorter than this.
  constexpr absl::Duration kSilenceMax = absl::Seconds(10);
  Client& etcd = ends.etcd.client();
  Client& keel = ends.keel.client();
  KEEL_ASSIGN_OR_RETURN(const auto listed, ends.retry("Keel", [&] { return keel.leases().List(); }));
  std::vector<RelayedLease> leases;
  leases.reserve(listed.leases.size());
  for (const LeaseId id : listed.leases) leases.push_back({.id = id});
  if (!leases.empty()) ends.log << "renewing the leases of clients that still use etcd, until etcd is stopped\n";

  absl::Time heard = Clock::Real().Now();
  while (!leases.empty() && Clock::Real().Now() - heard < kSilenceMax) {
    std::vector<RelayedLease*> due;
    const absl::Time now = Clock::Real().Now();
    for (RelayedLease& lease : leases) {
      if (lease.due <= now) due.push_back(&lease);
    }
    // With nothing due, one look-up shows whether etcd still runs. While it is silent, the leases count as alive.
    const absl::Status looked = LookUpRelayed(etcd, due.empty() ? std::vector{&leases.front()} : due);
    if (looked.ok()) heard = Clock::Real().Now();
    for (const absl::Status& status : {looked, RenewRelayed(keel, due)}) {
      if (!status.ok() && !client::IsWorthAnotherTry(status)) return status;
    }
    std::erase_if(leases, [](const RelayedLease& lease) { return lease.has_ended; });
    if (Interrupt::Wait(kMigrationPoll)) return ends.retry.Check();
  }
  ends.log << (leases.empty() ? "no lease is renewed at etcd any more\n" : "etcd does not answer any more\n");
  return absl::OkStatus();
}

}  // namespace keel::ctl
