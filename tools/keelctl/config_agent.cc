#include "tools/keelctl/config_agent.h"

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "client/src/config_reporter.h"
#include "client/src/retry_policy.h"
#include "tools/keelctl/config_feed.h"
#include "tools/keelctl/config_program.h"
#include "tools/keelctl/config_tree.h"
#include "tools/keelctl/interrupt.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kAgentTick = absl::Milliseconds(250);
constexpr absl::Duration kTrialTick = absl::Milliseconds(20);
constexpr absl::Duration kTrialRetryPause = absl::Seconds(2);
constexpr int kFailedChecksMax = 2;

// Tries one release at a time, and returns to the last good one if the trial fails. Owned by one thread.
class ConfigAgent {
 public:
  ConfigAgent(Client& client, const ConfigAgentOptions& options, ConfigTree* tree, std::ostream& log)
      : client_(client),
        options_(options),
        tree_(*tree),
        log_(log),
        feed_(client, options.prefix, options.instance),
        program_(options.program, options.grace) {}

  Outcome PullOnce() {
    const absl::Status read = Read();
    if (read.ok()) {
      Consider();
      return refusal_.ok() ? Outcome::Ok() : Outcome{.code = kExitError};
    }
    if (tree_.good().empty() || options_.requires_current || !client::IsWorthAnotherTry(read)) return Outcome::Of(read);
    SayReadResult(read);
    return Outcome::Ok();
  }

  Outcome Follow() {
    reporter_ = std::make_unique<client::ConfigReporter>(
        client_, options_.prefix, [this](const absl::Status& status) { SayReportResult(status); });
    while (!MustEnd()) {
      if (feed_.Wait(kAgentTick)) {
        const absl::Status read = Read();
        const bool may_pass = read.ok() || absl::IsNotFound(read) || client::IsWorthAnotherTry(read);
        if (!may_pass && tree_.good().empty()) return Outcome::Of(read);
        SayReadResult(read);
      }
      if (MustEnd()) break;
      Consider();
      if (has_program() && !program_.was_started() && !tree_.good().empty() && !is_astray_ && !MustEnd())
        program_.Restart();
      CheckHealth();
      Report();
    }
    reporter_ = nullptr;
    const absl::StatusOr<int> code = program_.Join();
    if (!code.ok()) return Outcome::Of(code.status(), 127);  // Like a shell that cannot run a command.
    if (*code != 0 && !IsInterrupted()) Say(absl::StrCat("the program ended with status ", *code));
    return {.code = *code};
  }

 private:
  bool has_program() const { return !options_.program.empty(); }
  bool IsInterrupted() const { return Interrupt::happened() || program_.is_interrupted(); }
  bool MustEnd() const { return program_.has_ended() || IsInterrupted(); }
  std::string OfferName() const {
    return release::ReleaseName(offer_.number, offer_.id) + (offer_.is_staged ? " (staged)" : "");
  }
  const char* Fallback() const {
    return tree_.good().empty() ? "; there is no good copy yet" : "; the last good copy stays in force";
  }

  absl::Status Read() {
    KEEL_ASSIGN_OR_RETURN(release::Offer offer, feed_.Read());
    if (offer.id != offer_.id || offer.number != offer_.number) {
      try_at_ = absl::InfinitePast();
      refusal_ = absl::OkStatus();
    }
    offer_ = std::move(offer);
    return absl::OkStatus();
  }

  // Tries the offered release if it is new, or if the disk has failed it a while ago.
  void Consider() {
    if (Clock::Real().Now() < try_at_) return;
    try_at_ = absl::InfiniteFuture();
    if (offer_.id == tree_.good() && !is_astray_) return Say("has " + OfferName());
    Report();
    bool was_announced = false;
    const absl::Status tried = Try(&was_announced);
    const bool is_repeated = std::exchange(refusal_, tried) == tried;
    if (tried.ok()) return Say("accepted " + OfferName());
    if (absl::IsCancelled(tried) || IsInterrupted()) {
      try_at_ = absl::InfinitePast();
    } else {
      if (absl::IsUnavailable(tried)) try_at_ = Clock::Real().Now() + kTrialRetryPause;
      if (!is_repeated) Say(absl::StrCat("refused ", OfferName(), ": ", tried.message(), Fallback()));
      Report();
    }
    GoBack(was_announced);
  }

  // Returns kUnavailable for a failure of the disk, and kCancelled if there is no verdict on the release.
  absl::Status Try(bool* was_announced) {
    KEEL_RETURN_IF_ERROR(tree_.Store(offer_.files));
    KEEL_RETURN_IF_ERROR(Hook("--validate", options_.validate, tree_.PathOf(offer_.id)));
    // A program that has just started may have no signal handler yet.
    if (!Survives(program_.started_at() + options_.settle)) return absl::CancelledError();
    KEEL_RETURN_IF_ERROR(tree_.Activate(offer_.id));
    const bool is_first_start = has_program() && !program_.was_started();
    *was_announced = true;
    KEEL_RETURN_IF_ERROR(Announce());
    const absl::Status healthy = AwaitHealth();
    // A short job that has done its work must not run a second time on the old files.
    const bool has_finished =
        is_first_start && program_.has_ended() && !IsInterrupted() && program_.Join().value_or(1) == 0;
    if (!has_finished) KEEL_RETURN_IF_ERROR(healthy);
    KEEL_RETURN_IF_ERROR(tree_.MarkGood(offer_.id));
    is_astray_ = false;
    failed_checks_ = 0;
    health_ = absl::OkStatus();
    return absl::OkStatus();
  }

  void GoBack(bool was_announced) {
    absl::Status back = tree_.Revert();
    is_astray_ = !back.ok();
    // The first files have no way back. They are tried again, because the program may have needed them to start.
    if (is_astray_ || (was_announced && !tree_.can_revert())) try_at_ = Clock::Real().Now() + kTrialRetryPause;
    if (back.ok() && was_announced && tree_.can_revert() && !IsInterrupted()) {
      back = Announce();
      // The refused files may end the program only now, or --exec may have failed because they did.
      if (has_program() && !Survives(Clock::Real().Now() + options_.settle) && !IsInterrupted() && !was_restarted_)
        back = Announce();
    }
    if (!back.ok())
      SetHealth(absl::AbortedError(absl::StrCat("cannot return to the last good copy: ", back.message())));
  }

  // Has the program use the files that are now in force.
  absl::Status Announce() {
    was_restarted_ = has_program() && (program_.pid() == 0 || (options_.signal == 0 && options_.exec.empty()));
    if (was_restarted_) {
      program_.Restart();
      return absl::OkStatus();
    }
    if (options_.signal != 0) program_.Signal(options_.signal);
    return Hook("--exec", options_.exec, tree_.dir());
  }

  absl::Status Hook(const char* flag, const std::string& command, const std::string& dir) {
    if (command.empty()) return absl::OkStatus();
    std::vector<std::string> environment = {"KEEL_CONFIG_DIR=" + dir};
    if (const pid_t pid = program_.pid(); pid != 0) environment.push_back(absl::StrCat("KEEL_CONFIG_PID=", pid));
    return RunConfigHook(flag, command, environment, options_.timeout, [this] { return IsInterrupted(); });
  }

  bool Survives(absl::Time until) const {
    while (!MustEnd() && Clock::Real().Now() < until) Interrupt::Wait(kTrialTick);
    return !MustEnd();
  }

  absl::Status AwaitHealth() {
    if (!has_program() && options_.checks.empty()) return absl::OkStatus();
    const absl::Time settled = Clock::Real().Now() + options_.settle;
    for (absl::Time next = settled; Survives(next); next = Clock::Real().Now() + kAgentTick) {
      absl::Status checked = RunChecks();
      if (!MustEnd() && (checked.ok() || Clock::Real().Now() >= settled + options_.timeout)) return checked;
    }
    if (IsInterrupted()) return absl::CancelledError();
    KEEL_ASSIGN_OR_RETURN(const int code, program_.Join());
    return absl::AbortedError(absl::StrCat("the program ended with status ", code));
  }

  absl::Status RunChecks() const {
    for (const HealthCheck& check : options_.checks) {
      const absl::Status status = RunHealthCheck(check, {});
      if (!status.ok()) return absl::AbortedError(absl::StrCat("a check fails: ", status.message()));
    }
    return absl::OkStatus();
  }

  void CheckHealth() {
    const absl::Time now = Clock::Real().Now();
    if (options_.checks.empty() || tree_.good().empty() || is_astray_ || MustEnd() || now < check_at_) return;
    check_at_ = now + options_.interval;
    const absl::Status checked = RunChecks();
    failed_checks_ = checked.ok() ? 0 : failed_checks_ + 1;
    if (checked.ok() || failed_checks_ == kFailedChecksMax) SetHealth(checked);
  }

  void SetHealth(const absl::Status& health) {
    if (std::exchange(health_, health) != health)
      Say(health.ok() ? "healthy again" : absl::StrCat("unhealthy: ", health.message()));
  }

  void Report() {
    if (reporter_ == nullptr || IsInterrupted() || absl::IsCancelled(refusal_)) return;
    reporter_->Set({.instance = options_.instance.instance,
                    .labels = options_.instance.labels,
                    .running = tree_.good(),
                    .refused = refusal_.ok() ? "" : offer_.id,
                    .reason = std::string((refusal_.ok() ? health_ : refusal_).message()),
                    .healthy = health_.ok()});
  }

  void SayReadResult(const absl::Status& read) {
    if (std::exchange(read_code_, read.code()) == read.code()) return;
    Say(read.ok() ? "can read the release now"
                  : absl::StrCat("cannot read the release: ", ErrorText(read), Fallback()));
  }

  // This runs on the reporter's thread.
  void SayReportResult(const absl::Status& status) {
    if (std::exchange(report_code_, status.code()) == status.code() || status.ok()) return;
    const std::string advice = "; the user needs write on the prefix " + records::ReportsPrefix(options_.prefix);
    Say(absl::StrCat("cannot report: ", ErrorText(status), absl::IsPermissionDenied(status) ? advice : ""));
  }

  void Say(const std::string& event) {
    absl::MutexLock lock(&log_mu_);
    log_ << absl::StrCat("keelctl: ", options_.prefix, ": ", event, "\n") << std::flush;
  }

  Client& client_;
  const ConfigAgentOptions& options_;
  ConfigTree& tree_;
  absl::Mutex log_mu_;
  std::ostream& log_;
  ConfigFeed feed_;
  ConfiguredProgram program_;

  release::Offer offer_;
  absl::Status refusal_;  // Why `offer_` is not in force.
  absl::Time try_at_ = absl::InfiniteFuture();
  bool is_astray_ = false;      // The disk has refused the way back, so refused files may be in force.
  bool was_restarted_ = false;  // The last announcement has started the program.
  absl::Status health_;
  int64_t failed_checks_ = 0;
  absl::Time check_at_ = absl::InfinitePast();
  absl::StatusCode read_code_ = absl::StatusCode::kOk;
  absl::StatusCode report_code_ = absl::StatusCode::kOk;
  std::unique_ptr<client::ConfigReporter> reporter_;
};

}  // namespace

Outcome RunConfigAgent(Client& client, const ConfigAgentOptions& options, std::ostream& log) {
  const absl::StatusOr<std::unique_ptr<ConfigTree>> tree = ConfigTree::Open(options.dir, options.prefix);
  if (!tree.ok()) return Outcome::Of(tree.status(), kExitIo);
  Interrupt::Install();
  ConfigAgent agent(client, options, tree->get(), log);
  return options.follows ? agent.Follow() : agent.PullOnce();
}

}  // namespace keel::ctl
