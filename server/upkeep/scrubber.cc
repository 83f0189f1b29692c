#include "server/upkeep/scrubber.h"

#include <algorithm>
#include <utility>

#include "absl/time/clock.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/random.h"
#include "base/status_macros.h"

namespace keel::server {
namespace {

constexpr size_t kScrubRequestsMax = 64;
// The first pass comes early, so that a member that is restarted every day is scrubbed too.
constexpr absl::Duration kFirstPassWithin = absl::Hours(1);

}  // namespace

Scrubber::Scrubber(const Options& options, Data data, Metrics* metrics) : options_(options), data_(data) {
  metrics->AddSeries({.name = "keel_scrub_bytes_total",
                      .help = "Bytes that scrubs have read and checked.",
                      .kind = Metrics::Series::Kind::kCounter,
                      .value = [this] { return static_cast<double>(bytes_); }});
  metrics->AddSeries({.name = "keel_scrub_remaining_bytes",
                      .help = "An estimate of the bytes that the running scrub and a requested one have yet to read.",
                      .value = [this] { return static_cast<double>(RemainingBytes()); }});
  metrics->AddSeries({.name = "keel_scrub_last_success_timestamp_seconds",
                      .help = "When a scrub last found all data of this member sound; 0: not since its start.",
                      .value = [this] { return static_cast<double>(sound_at_); }});
  if (options_.interval > absl::ZeroDuration()) {
    // Adds jitter, so that members that start together do not scrub together.
    next_pass_ = Clock::Real().Now() +
                 std::min(options_.interval, kFirstPassWithin) * Random(Random::EntropySeed()).Between(50, 100) / 100;
  }
  job_.Start();
}

void Scrubber::Request(ScrubDone done) {
  absl::ReleasableMutexLock lock(&mu_);
  job_.Wake();
  if (!stopping_ && requests_.size() < kScrubRequestsMax) return requests_.push_back(std::move(done));
  const absl::Status refusal =
      stopping_ ? errors::kStopped()
                : absl::ResourceExhaustedError("too many requests wait for a scrub; ask again when it has ended");
  lock.Release();
  done(refusal);
}

void Scrubber::Stop() {
  job_.Stop();
  absl::ReleasableMutexLock lock(&mu_);
  stopping_ = true;
  std::vector<ScrubDone> requests = std::exchange(requests_, {});
  lock.Release();
  for (ScrubDone& done : requests) done(errors::kStopped());
}

absl::Duration Scrubber::Step() {
  absl::ReleasableMutexLock lock(&mu_);
  std::vector<ScrubDone> requests = std::exchange(requests_, {});
  lock.Release();
  if (!requests.empty() || Clock::Real().Now() >= next_pass_) {
    pass_end_ = bytes_ + EstimatePass();
    const absl::StatusOr<ScrubResult> result = Pass();
    pass_end_ = 0;
    if (!result.ok() && result.status() != errors::kStopped())
      KEEL_LOG_WARN("a scrub has failed", {{"error", result.status()}});
    for (ScrubDone& done : requests) done(result);
    if (options_.interval > absl::ZeroDuration()) next_pass_ = Clock::Real().Now() + options_.interval;
  }
  return next_pass_ - Clock::Real().Now();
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

uint64_t Scrubber::EstimatePass() const {
  return data_.store->sizes().allocated_bytes + data_.log->BytesAfter(raft::Index(0));
}

uint64_t Scrubber::RemainingBytes() {
  const uint64_t end = pass_end_;
  absl::MutexLock lock(&mu_);
  return end - std::min<uint64_t>(end, bytes_) + (requests_.empty() ? 0 : EstimatePass());
}

absl::Status Scrubber::Pace(size_t bytes) {
  bytes_ += bytes;
  const auto rate = static_cast<double>(options_.bytes_per_second);
  const absl::Duration pause = absl::Seconds(rate > 0 ? static_cast<double>(bytes) / rate : 0);
  return job_.Sleep(pause) ? absl::OkStatus() : errors::kStopped();
}

}  // namespace keel::server
