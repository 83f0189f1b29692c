#include "tools/keelctl/config/config_agent.h"

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "client/src/config_reporter.h"
#include "client/src/retry_policy.h"
#include "tools/keelctl/config/config_feed.h"
#include "tools/keelctl/config/config_program.h"
#include "tools/keelctl/config/config_tree.h"
#include "tools/keelctl/interrupt.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kAgentTick = absl::Milliseconds(250);
constexpr absl::Duration kTrialTick = absl::Milliseconds(20);
constexpr absl::Duration kTrialRetryPause = absl::Seconds(2);
constexpr int kFailedChecksMax = 2;
constexpr int kSecondTrialSpread = 10;

// Tries one release at a time, and returns to the last good one if the trial fails or its stage ends. Nothing refuses
// that return. Owned by one thread.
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
      return refusal_.ok() && health_.ok() ? Outcome::Ok() : Outcome{.code = kExitError};
    }
    if (tree_.good().empty() || options_.requires_current || !client::IsWorthAnotherTry(read)) return Outcome::Of(read);
    SayReadResult(read);
    if (!tree_.staged().empty() || must_return_) GoBack();
    return Outcome::Of(health_);
  }

  Outcome Follow() {
    reporter_ = std::make_unique<client::ConfigReporter>(
        client_, options_.prefix, [this](const absl::Status& status) { SayReportResult(status); });
    while (!MustEnd() || RefuseFatalStage()) {
      if (feed_.Wait(kAgentTick)) {
        const absl::Status read = Read();
        const bool may_pass = read.ok() || absl::IsNotFound(read) || client::IsWorthAnotherTry(read);
        if (!may_pass && Running().empty()) return Outcome::Of(read);
        SayReadResult(read);
        // The stage may have been aborted while this agent was away.
        if (!read.ok() && (offer_.id.empty() || absl::IsNotFound(read)) && !tree_.staged().empty() &&
            tree_.can_revert())
          must_return_ = true;
      }
      if (MustEnd()) continue;
      Consider();
      const bool has_files = !tree_.good().empty() || (!offer_.id.empty() && offer_.id == tree_.staged());
      if (has_program() && !program_.was_started() && has_files && !must_return_ && !MustEnd()) {
        program_.Restart();
        is_changing_ = true;
        changed_at_ = Clock::Real().Now();
      }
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
  // A refusal proves little if the last good copy fails the checks too. The release then gets one more trial.
  enum class Doubt : uint8_t { kNone, kAwaitsHealth, kSpent };

  bool has_program() const { return !options_.program.empty(); }
  bool IsInterrupted() const { return Interrupt::happened() || program_.is_interrupted(); }
  bool MustEnd() const { return program_.has_ended() || IsInterrupted(); }
  const std::string& Running() const { return tree_.staged().empty() ? tree_.good() : tree_.staged(); }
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
      doubt_ = Doubt::kNone;
    }
    if (offer.id == tree_.staged() && !offer.is_staged) try_at_ = absl::InfinitePast();
    offer_ = std::move(offer);
    return absl::OkStatus();
  }

  void Consider() {
    if (Clock::Real().Now() >= try_at_) {
      try_at_ = absl::InfiniteFuture();
      TakeOffer();
    }
    if (must_return_ && Clock::Real().Now() >= return_at_) GoBack();
  }

  // Tries the offered release if it is new, or if the disk has failed it a while ago.
  void TakeOffer() {
    // The next stage may have followed the promotion at once.
    if (!tree_.staged().empty() && tree_.staged() == feed_.released_id())
      tree_.MarkGood(feed_.released_id()).IgnoreError();
    if (offer_.id == tree_.good()) {
      if (tree_.staged().empty() && !must_return_) return Say("has " + OfferName());
      tree_.Store(offer_.files).IgnoreError();  // This repairs an edited copy.
      must_return_ = true;
      return Say("returns to " + OfferName());
    }
    if (offer_.id == tree_.staged() && !must_return_) {
      if (!Mark().ok()) try_at_ = Clock::Real().Now() + kTrialRetryPause;
      return Say("has " + OfferName());
    }
    const bool was_changing = is_changing_;
    const absl::Status tried = Try();
    if (absl::IsCancelled(tried) || IsInterrupted()) {
      try_at_ = absl::InfinitePast();
    } else {
      const bool is_repeated = std::exchange(refusal_, tried) == tried;
      if (tried.ok()) return Say("accepted " + OfferName());
      // The first files have no way back. They are tried again, because the program may have needed them to start.
      if (absl::IsUnavailable(tried) || (must_return_ && !tree_.can_revert()))
        try_at_ = Clock::Real().Now() + kTrialRetryPause;
      if (!is_repeated) Say(absl::StrCat("refused ", OfferName(), ": ", tried.message(), Fallback()));
    }
    must_return_ = tree_.can_revert() && (must_return_ || !tree_.staged().empty());
    if (!must_return_) {
      tree_.Revert().IgnoreError();  // The files in force stay, and only the links to the refused ones go.
      is_changing_ = was_changing;
    } else {
      GoBack();
      if (doubt_ == Doubt::kNone && !refusal_.ok() && !health_.ok()) doubt_ = Doubt::kAwaitsHealth;
    }
  }

  // Returns kUnavailable for a failure of the disk, and kCancelled if there is no verdict on the release.
  absl::Status Try() {
    const std::string id = offer_.id;
    Report();
    KEEL_RETURN_IF_ERROR(tree_.Store(offer_.files));
    KEEL_RETURN_IF_ERROR(Hook("--validate", options_.validate, tree_.PathOf(id)));
    // A program that has just started may have no signal handler yet.
    if (!Survives(program_.started_at() + options_.settle) || IsWithdrawn(id)) return absl::CancelledError();
    const bool had_stage = !tree_.staged().empty();
    if (absl::Status activated = tree_.Activate(id); !activated.ok()) {
      must_return_ |= had_stage || !tree_.Revert().ok();
      return activated;
    }
    const bool is_first_start = has_program() && !program_.was_started();
    BeginChange();
    KEEL_RETURN_IF_ERROR(Announce());
    const absl::Status healthy = AwaitHealth();
    // A short job that has done its work must not run a second time on the old files.
    const bool has_finished =
        is_first_start && program_.has_ended() && !IsInterrupted() && program_.Join().value_or(1) == 0;
    // The checks have passed with these files before. What fails them now may be the work of the release that is
    // undone.
    const bool is_rollback = id == tree_.earlier() && absl::IsAborted(healthy) && !MustEnd();
    if (offer_.id != id) return absl::CancelledError();
    if (!has_finished && !is_rollback) KEEL_RETURN_IF_ERROR(healthy);
    KEEL_RETURN_IF_ERROR(Mark());
    EndChange(has_finished ? absl::OkStatus() : healthy);
    return absl::OkStatus();
  }

  absl::Status Mark() { return offer_.is_staged ? tree_.MarkStaged(offer_.id) : tree_.MarkGood(offer_.id); }

  bool IsWithdrawn(const std::string& id) {
    if (options_.follows && feed_.Wait(absl::ZeroDuration())) SayReadResult(Read());
    return offer_.id != id;
  }

  // Until EndChange(), every failure leads back to the last good copy, also if this process is killed.
  void BeginChange() {
    must_return_ = is_changing_ = true;
    changed_at_ = Clock::Real().Now();
    if (!has_program()) tree_.SetUntold(true);
    Report();
  }

  void EndChange(const absl::Status& health) {
    must_return_ = is_changing_ = false;
    tree_.SetUntold(false);
    failed_checks_ = 0;
    SetHealth(health);
  }

  void GoBack() {
    BeginChange();
    absl::Status back = tree_.Revert();
    if (IsInterrupted()) return;
    if (back.ok()) back = Announce();
    // The refused files may end the program only now, or --exec may have failed because they did.
    if (!absl::IsUnavailable(back) && has_program() && !was_restarted_ &&
        !Survives(Clock::Real().Now() + options_.settle) && !IsInterrupted())
      back = Announce();
    if (!back.ok()) {
      is_changing_ = false;
      return_at_ = Clock::Real().Now() + kTrialRetryPause;
      return SetHealth(absl::AbortedError(absl::StrCat("cannot return to the last good copy: ", back.message())));
    }
    const absl::Status healthy = AwaitHealth();
    EndChange(absl::IsCancelled(healthy) ? health_ : healthy);
    is_changing_ = absl::IsCancelled(healthy);
  }

  // A staged release stays on trial until it is promoted. Returns true if the program runs again without it.
  bool RefuseFatalStage() {
    if (IsInterrupted() || tree_.staged().empty() || tree_.good().empty()) return false;
    const int code = program_.Join().value_or(0);
    if (code == 0) return false;
    if (offer_.id == tree_.staged()) {
      refusal_ = absl::AbortedError(absl::StrCat("the program ended with status ", code));
      try_at_ = absl::InfiniteFuture();
      Say(absl::StrCat("refused ", OfferName(), ": ", refusal_.message(), Fallback()));
    }
    GoBack();
    return !MustEnd();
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

  // Returns kCancelled if other files are to be loaded meanwhile.
  absl::Status AwaitHealth() {
    const std::string offered = offer_.id;
    if (!has_program() && options_.checks.empty()) return absl::OkStatus();
    const absl::Time settled = Clock::Real().Now() + options_.settle;
    for (absl::Time next = settled; Survives(next); next = Clock::Real().Now() + kAgentTick) {
      absl::Status checked = RunChecks();
      if (!MustEnd() && (checked.ok() || Clock::Real().Now() >= settled + options_.timeout)) return checked;
      if (IsWithdrawn(offered)) return absl::CancelledError();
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
    if (Running().empty() || must_return_ || MustEnd() || (now < check_at_ && !is_changing_)) return;
    if (is_changing_ && options_.checks.empty() && now < program_.started_at() + options_.settle) return;
    check_at_ = now + options_.interval;
    const absl::Status checked = RunChecks();
    if (is_changing_ && !checked.ok() && now < changed_at_ + options_.settle + options_.timeout) return;
    failed_checks_ = checked.ok() ? 0 : failed_checks_ + 1;
    if (std::exchange(is_changing_, false) || checked.ok() || failed_checks_ == kFailedChecksMax) SetHealth(checked);
    if (checked.ok() && doubt_ == Doubt::kAwaitsHealth) {
      doubt_ = Doubt::kSpent;
      // All instances may have recovered together, and must not restart together.
      try_at_ = now + kSecondTrialSpread * options_.settle *
                          (records::PositionOf(options_.prefix, options_.instance.instance) / 100);
    }
  }

  void SetHealth(const absl::Status& health) {
    if (std::exchange(health_, health) != health)
      Say(health.ok() ? "healthy again" : absl::StrCat("unhealthy: ", health.message()));
  }

  void Report() {
    if (reporter_ == nullptr || IsInterrupted()) return;
    reporter_->Set({.instance = options_.instance.instance,
                    .labels = options_.instance.labels,
                    .running = Running(),
                    .refused = refusal_.ok() ? "" : offer_.id,
                    .reason = std::string((refusal_.ok() ? health_ : refusal_).message()),
                    .healthy = health_.ok(),
                    .changing = is_changing_,
                    .restarts = !options_.exec.empty() || (has_program() && options_.signal == 0)});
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
  Doubt doubt_ = Doubt::kNone;
  bool must_return_ = tree_.is_untold() && tree_.can_revert();  // The program may use files that it should not.
  absl::Time return_at_ = absl::InfinitePast();
  bool is_changing_ = false;  // The program has not passed its checks since `changed_at_`.
  absl::Time changed_at_ = absl::InfinitePast();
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
