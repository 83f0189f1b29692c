#include "server/net/standby.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/time/time.h"
#include "base/check.h"

namespace keel::server {

std::unique_ptr<Standby> Standby::Create(std::chrono::nanoseconds absence_max) {
  const int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  return std::unique_ptr<Standby>(timer < 0 ? nullptr : new Standby(timer, absence_max));
}

Standby::~Standby() { close(timer_); }

bool Standby::IsAvailable() const {
  const absl::MutexLock lock(&mu_);
  return state_ == State::kAttended;
}

void Standby::Leave() {
  const absl::MutexLock lock(&mu_);
  KEEL_CHECK(state_ == State::kAttended);
  state_ = State::kLeft;
  const auto now = std::chrono::steady_clock::now();
  if (now < postpone_from_) return;
  postpone_from_ = now + absence_max_ / 2;
  SetTimer(absence_max_);
}

bool Standby::Return() {
  const absl::MutexLock lock(&mu_);
  return std::exchange(state_, State::kAttended) == State::kLeft;
}

void Standby::Close() {
  const absl::MutexLock lock(&mu_);
  closed_ = true;
  SetTimer(std::chrono::nanoseconds(1));
}

bool Standby::AwaitTakeover() {
  while (true) {
    uint64_t expirations = 0;
    while (read(timer_, &expirations, sizeof expirations) < 0) KEEL_CHECK_EQ(errno, EINTR);
    const absl::MutexLock lock(&mu_);
    if (closed_) return false;
    if (state_ == State::kLeft) {
      state_ = State::kTakenOver;
      return true;
    }
  }
}

void Standby::SetTimer(std::chrono::nanoseconds delay) const {
  const itimerspec once{.it_interval = {}, .it_value = absl::ToTimespec(absl::FromChrono(delay))};
  KEEL_CHECK_EQ(timerfd_settime(timer_, 0, &once, nullptr), 0);
}

}  // namespace keel::server
