#include "tools/keelctl/agent/host_checks.h"

#include "absl/strings/str_cat.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/transport/http/http_text.h"
#include "tools/keelctl/service/health_check.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;

constexpr absl::Duration kTick = absl::Milliseconds(200);
constexpr size_t kRunningScriptsMax = 64;

consul::CheckResult RunScript(const std::vector<std::string>& argv, absl::Duration timeout,
                              const std::stop_token& stop) {
  consul::CheckResult result;
  const absl::StatusOr<CommandEnd> end = RunCheckCommand(argv, timeout, stop, &result.output);
  if (!end.ok()) return {.output = std::string(end.status().message())};
  if (!end->by_itself) return {.output = "no answer within " + absl::FormatDuration(timeout)};
  if (end->exit_code <= 1) result.health = end->exit_code == 0 ? consulpb::PASSING : consulpb::WARNING;
  return result;
}

}  // namespace

HostChecks::HostChecks(const Options* options, MemberLink* link, Registrar* registrar, Say say)
    : link_(*link),
      registrar_(*registrar),
      say_(std::move(say)),
      rules_{*IpNetworks::Parse({"0.0.0.0/0", "::/0"}), options->check_ca_file} {
  job_.Start();
}

HostChecks::~HostChecks() {
  job_.Stop();
  stop_.request_stop();
}

void HostChecks::SetScripts(Scripts scripts) {
  absl::MutexLock lock(&mu_);
  scripts_ = std::move(scripts);
}

bool HostChecks::Confirm(absl::Time since) {
  absl::MutexLock lock(&mu_);
  if (std::exchange(confirm_since_, since) != since) is_confirmed_ = false;
  return is_confirmed_;
}

void HostChecks::ReviewConfirmation() {
  absl::MutexLock lock(&mu_);
  if (is_confirmed_) return;
  is_confirmed_ = is_served_;
  for (const auto& [id, probed] : probed_) {
    const auto each = probed.lock();
    if (each == nullptr || each->check.health() == consulpb::CRITICAL) continue;
    if (each->probed_at < confirm_since_) each->next_probe = absl::InfinitePast();
    // The node does not wait for a slow probe, or for a threshold of failures.
    if (each->heard_at < confirm_since_ || each->streak < 0)
      each->verdict = {.output = "the check has not passed since its node failed"};
    if (each->verdict.has_value() && each->verdict->health > each->check.health()) is_confirmed_ = false;
  }
}

void HostChecks::FollowState(absl::Time now) {
  if (now >= ask_at_) {
    ask_at_ = absl::InfiniteFuture();
    link_.Send(
        {.method = "GET", .path = absl::StrCat(consul::kAgentRoutes, "state"), .query = "wait=1m&index=" + index_},
        absl::Seconds(90), [this](server::HttpResponse response) {
          absl::MutexLock lock(&mu_);
          state_ = std::move(response);
        });
  }
  absl::MutexLock lock(&mu_);
  const std::optional<server::HttpResponse> answer = std::exchange(state_, std::nullopt);
  if (!answer.has_value()) return;
  consulpb::NodeState state;
  const bool is_sound = answer->status == 200 && state.ParseFromString(answer->body);
  index_ = server::HeaderOf({.headers = answer->headers}, "X-Consul-Index");
  ask_at_ = is_sound ? now : now + absl::Seconds(1);
  if (is_sound) registrar_.AdoptDrains(state);
  // Without a member, the checks go on as the agent itself knows them.
  if (!is_sound) state = registrar_.ProbedChecks();
  std::set<std::string> gone = is_sound ? std::exchange(tracked_, {}) : std::set<std::string>();
  is_served_ = is_sound;
  for (const consulpb::Registration& record : state.records()) {
    std::vector<consul::MonitoredCheck> checks;
    for (const consulpb::Check& check : record.checks()) {
      if (check.probe().runs_on_agent()) checks.push_back({.check = check, .service = record.id()});
    }
    monitor_.Track(record.id(), std::move(checks), now);
    tracked_.insert(record.id());
    gone.erase(record.id());
  }
  for (const std::string& id : gone) monitor_.Track(id, {}, now);
}

void HostChecks::ShareResults() {
  std::erase_if(probed_, [](const auto& each) { return each.second.expired(); });
  for (const auto& [id, probed] : probed_) {
    const std::optional<consul::CheckResult> verdict = probed.lock()->verdict;
    if (verdict.has_value()) registrar_.NoteProbe(id, verdict->health, verdict->output);
  }
}

void HostChecks::RunScripts(absl::Time now) {
  std::erase_if(runs_, [now](ScriptRun& run) {
    if (run.result.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return false;
    if (const auto check = run.check.lock()) check->OnProbed(run.result.get(), now);
    return true;
  });
  absl::MutexLock lock(&mu_);
  for (; scripts_.has_value() && !due_scripts_.empty() && runs_.size() < kRunningScriptsMax; due_scripts_.pop_front()) {
    const auto due = due_scripts_.front().lock();
    if (due == nullptr) continue;
    if (scripts_->contains(due->check.id())) {
      runs_.push_back({due, std::async(std::launch::async, RunScript, scripts_->at(due->check.id()),
                                       absl::Milliseconds(due->check.probe().timeout_ms()), stop_.get_token())});
    } else {
      // An open port could not stand in for the script, which may tell a primary from a replica.
      if (!due->verdict.has_value() || due->verdict->output != consul::kUnknownScriptOutput)
        say_(absl::StrCat("the check ", due->check.id(),
                          " is critical, because no usable file has its script; see to --config-dir and "
                          "--enable-local-script-checks"));
      due->streak = 0;  // No threshold of failures applies.
      due->OnProbed({.output = consul::kUnknownScriptOutput}, now);
    }
  }
}

void HostChecks::Report(const consulpb::Report& report) {
  --reports_left_;
  link_.Send(
      {.method = "PUT", .path = absl::StrCat(consul::kAgentRoutes, "report"), .body = report.SerializeAsString()},
      absl::Seconds(10), [this, check = report.check()](const server::HttpResponse& response) {
        const bool has_failed = response.status != 200;
        if (!is_refused_.exchange(has_failed) && has_failed)
          say_(absl::StrCat("cannot report the check ", check, ", and will try again: ", response.body));
        ++reports_left_;
      });
}

absl::Duration HostChecks::Step() {
  const absl::Time now = Clock::Real().Now();
  FollowState(now);
  for (const auto& due : monitor_.TakeDue(now)) {
    probed_[due->check.id()] = due;
    if (due->check.kind() == consulpb::Check::SCRIPT) {
      due_scripts_.push_back(due);
    } else {
      QueueProbe(due, &rules_, &prober_);
    }
  }
  RunScripts(now);
  prober_.Run(kTick);
  ShareResults();
  ReviewConfirmation();
  for (const consulpb::Report& report : monitor_.Review(Clock::Real().Now(), is_served_ ? reports_left_.load() : 0))
    Report(report);
  return std::max(absl::ZeroDuration(), now + kTick - Clock::Real().Now());
}

}  // namespace keel::ctl::agent
