#pragma once

#include <deque>
#include <future>
#include <list>
#include <stop_token>
#include "server/layers/discovery/checks/check_probes.h"
#include "tools/keelctl/agent/definition_files.h"
#include "tools/keelctl/agent/registrar.h"

namespace keel::ctl::agent {

// Runs the checks of the node on its host, and reports their changes. The cluster has their definitions, so they go
// on after a restart. The command of a script comes only from the host's own files.
class HostChecks {
 public:
  // The link must be stopped before this object is destroyed.
  HostChecks(const Options* options, MemberLink* link, Registrar* registrar, Say say);
  ~HostChecks();

  // The scripts begin with the first call. Thread-safe.
  void SetScripts(Scripts scripts);
  // Returns whether each check is critical in the catalog, or has earned its status there by a probe after `since`.
  // The first call with a new time starts those probes, and reports the checks as critical until they pass.
  // Thread-safe.
  bool Confirm(absl::Time since);

 private:
  struct ScriptRun {
    std::weak_ptr<server::consul::MonitoredCheck> check;
    std::future<server::consul::CheckResult> result;
  };

  absl::Duration Step();
  void FollowState(absl::Time now);
  void ShareResults();
  void ReviewConfirmation();
  void RunScripts(absl::Time now);
  void Report(const consulpb::Report& report);

  MemberLink& link_;
  Registrar& registrar_;
  const Say say_;
  const server::consul::ProbeRules rules_;
  std::stop_source stop_;
  std::atomic<size_t> reports_left_ = 32;
  std::atomic<bool> is_refused_ = false;  // The last report has failed.
  absl::Mutex mu_;
  std::optional<Scripts> scripts_ ABSL_GUARDED_BY(mu_);
  std::optional<server::HttpResponse> state_ ABSL_GUARDED_BY(mu_);
  absl::Time confirm_since_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  bool is_confirmed_ ABSL_GUARDED_BY(mu_) = true;

  // Only the job uses these.
  std::string index_;
  bool is_served_ = false;
  absl::Time ask_at_ = absl::InfinitePast();
  std::set<std::string> tracked_;
  std::map<std::string, std::weak_ptr<server::consul::MonitoredCheck>> probed_;  // By id.
  server::consul::CheckMonitor monitor_{{.is_agent = true, .repeat_after = absl::Seconds(2)}};
  server::Prober prober_;
  std::deque<std::weak_ptr<server::consul::MonitoredCheck>> due_scripts_;
  std::list<ScriptRun> runs_;
  Job job_{"host-checks", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
