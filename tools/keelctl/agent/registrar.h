#pragma once

#include <list>
#include "tools/keelctl/agent/member_link.h"
#include "tools/keelctl/agent/wanted_state.h"

namespace keel::ctl::agent {

// Sends this host's changes to the cluster, keeps them through an outage, and restores what others remove. It sends
// one request at a time, so that no repair undoes a later change. Thread-safe.
class Registrar {
 public:
  Registrar(MemberLink* link, Say say) : link_(*link), say_(std::move(say)) { job_.Start(); }

  // Calls `done` with a member's answer. If there is none, a change that is not from a file gets 500, but waits.
  void Submit(HostChange change, server::HttpDone done);
  // Does the same, and blocks.
  server::HttpResponse Ask(HostChange change);
  // Stops restoring what the other files have defined so far.
  void ForgetFilesExcept(const std::set<std::string>& kept);

 private:
  struct Waiting {
    HostChange change;
    server::HttpDone done;  // It is null once the caller has its answer.
    int failures = 0;
  };

  absl::Duration Step();
  // Returns false if the next attempt needs a pause.
  bool SendFirst();
  void Defer(const server::HttpResponse& failure);
  void Repair();

  MemberLink& link_;
  const Say say_;
  absl::Mutex mu_;
  std::list<Waiting> waiting_ ABSL_GUARDED_BY(mu_);  // Only the job changes or removes an entry.
  WantedState wanted_ ABSL_GUARDED_BY(mu_);

  // Only the job uses these.
  absl::Time repair_at_ = absl::InfinitePast();
  std::string last_repair_;
  Job job_{"registrar", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
