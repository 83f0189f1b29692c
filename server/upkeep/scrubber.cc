#include "server/upkeep/scrubber.h"

#include <algorithm>
#include <utility>

#include "absl/time/clock.h"
#include "base/log.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "server/cluster/stopped.h"

namespace keel::server {
namespace {

constexpr size_t kScrubRequestsMax = 64;
// The first pass comes early, so that a member that is restarted every day is scrubbed too.
constexpr absl::Duration kFirstPassWithin = absl::Hours(1);

}  // namespace

Scrubber::Scrubber(const Options& options, const Bootstrapped* data, Metrics* metrics)
    : options_(options), data_(*data), thread_([this] { Run(); }) {
  metrics->AddSeries({.name = "keel_scrub_bytes_total",
                      .help = "Bytes that scrubs have read and checked.",
                      .kind = Metrics::Series::Kind::kCounter,
                      .value = [this] { return static_cast<double>(bytes_); }});
  metrics->AddSeries({.name = "keel_scrub_last_success_timestamp_seconds",
                      .help = "When a scrub last found all data of this member sound; 0: not since its start.",
                      .value = [this] { return static_cast<double>(sound_at_); }});
}

void Scrubber::Request(ScrubDone done) {
  absl::ReleasableMutexLock lock(&mu_);
  if (!stopping_ && requests_.size() < kScrubRequestsMax) return requests_.push_back(std::move(done));
  const absl::Status refusal =
      stopping_ ? ServerStopped()
                : absl::ResourceExhaustedError("too many requests wait for a scrub; ask again when it has ended");
  lock.Release();
  done(refusal);
}

void Scrubber::Stop() {
  {
    const absl::MutexLock lock(&mu_);
    stopping_ = true;
  }
  if (thread_.joinable()) thread_.join();
}

void Scrubber::Run() {
  const bool is_periodic = options_.interval > absl::ZeroDuration();
  // The random share keeps members that start together from scrubbing together.
  absl::Duration pause =
      std::min(options_.interval, kFirstPassWithin) * Random(Random::EntropySeed()).Between(50, 100) / 100;
  for (bool is_last = false; !is_last; pause = options_.interval) {
    std::vector<ScrubDone> requests;
    {
      const absl::MutexLock lock(&mu_);
      AwaitFor(&mu_, absl::Condition(this, &Scrubber::IsWanted), is_periodic ? pause : absl::InfiniteDuration());
      requests.swap(requests_);
      is_last = stopping_;
    }
    const absl::StatusOr<ScrubResult> result = is_last ? ServerStopped() : Pass();
    if (!result.ok() && result.status() != ServerStopped())
      KEEL_LOG_WARN("a scrub has failed", {{"error", result.status()}});
    for (ScrubDone& done : requests) done(result);
  }
}

absl::StatusOr<ScrubResult> Scrubber::Pass() {
  const uint64_t before = bytes_;
  const storage::ScrubPace pace = [this](size_t bytes) { return Pace(bytes); };
  ScrubResult result;
  KEEL_ASSIGN_OR_RETURN(result.damage, data_.data_dir->RepairIdentity());
  absl::Status status = data_.store->Scrub(pace);
  if (status.ok()) status = data_.log->Scrub(pace);
  if (!absl::IsDataLoss(status)) KEEL_RETURN_IF_ERROR(status);
  if (!status.ok()) result.damage = std::string(status.message());
  result.bytes = bytes_ - before;
  if (result.damage.empty()) {
    sound_at_ = absl::ToUnixSeconds(absl::Now());
    KEEL_LOG_INFO("a scrub has found all data sound", {{"bytes", result.bytes}});
  }
  return result;
}

absl::Status Scrubber::Pace(size_t bytes) {
  bytes_ += bytes;
  const auto rate = static_cast<double>(options_.bytes_per_second);
  const absl::Duration pause = absl::Seconds(rate > 0 ? static_cast<double>(bytes) / rate : 0);
  const absl::MutexLock lock(&mu_);
  return AwaitFor(&mu_, absl::Condition(&stopping_), pause) ? ServerStopped() : absl::OkStatus();
}

}  // namespace keel::server
