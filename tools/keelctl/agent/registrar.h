#pragma once

#include <list>
#include "tools/keelctl/agent/host_view.h"
#include "tools/keelctl/agent/member_link.h"
#include "tools/keelctl/agent/state_file.h"
#include "tools/keelctl/agent/strays.h"
#include "tools/keelctl/agent/wanted_state.h"

namespace keel::ctl::agent {

// Sends this host's changes to the cluster, keeps them through an outage, and undoes what others change. Apart from
// heartbeats it sends one request at a time, so that no repair undoes a later change. Thread-safe.
class Registrar {
 public:
  Registrar(const std::string& node, const StoredChanges& stored, StateFile* file, MemberLink* link, Say say);

  // Calls `done` with a member's answer. If there is none, the agent itself accepts or refuses a change that is not
  // from a file, and sends it later.
  void Submit(HostChange change, server::HttpDone done);
  // Does the same, and blocks.
  server::HttpResponse Ask(HostChange change);
  // Answers a request that HostView serves. The answer includes the changes that the agent has accepted.
  void Read(const server::HttpRequest& request, server::HttpDone done);
  // These two let the agent run and show its checks while no member serves it.
  consulpb::NodeState ProbedChecks();
  void NoteProbe(const std::string& id, consulpb::Health health, const std::string& output);
  // Makes the drains in `state` this host's own, so that a restored instance is drained again.
  void AdoptDrains(const consulpb::NodeState& state);
  // Keeps the answer to agent/self for an outage. The next change or repair stores it.
  void NoteSelf(std::string json);
  // Returns whether the files have been read, no change waits for a member, and the catalog has been repaired since the
  // last outage.
  bool HasDeliveredAll();

  // The files' changes come between these two calls, and their new instances are held meanwhile. EndFiles() blocks, and
  // ends the holds, except for the instances of which a definition has failed. `left_out` is as for
  // StrayFinder::Find().
  void BeginFiles();
  void EndFiles(std::set<std::string> incomplete, std::optional<BrokenFiles> left_out);
  // Accepts a file's new or changed definition while no member serves the agent, so that the host's programs find it.
  void AcceptDuringOutage(HostChange change);
  std::vector<HostChange> Wanted();
  // Returns the revision of the last restore or recovery that the catalog has shown.
  int64_t ListedRollback();
  bool HasRemoved(const std::string& instance);
  // Forgets what has come from files, unless it is to be kept.
  void ForgetFiles(absl::FunctionRef<bool(const HostChange&)> is_kept);

 private:
  struct Waiting {
    HostChange change;      // One without a request asks for a repair.
    server::HttpDone done;  // It is null once the agent has accepted the change.
    int failures = 0;
  };

  void SendHeartbeat(const HostChange& change, server::HttpDone done);
  void Enqueue(HostChange change, server::HttpDone done);
  // Returns the agent's own answer, and queues the change if that is 200.
  server::HttpResponse Accept(HostChange change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool HasBacklog() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool IsQueueFull() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  HostView& Expected() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status Save() ABSL_LOCKS_EXCLUDED(mu_);

  absl::Duration Step();
  // Returns false if the next attempt needs a pause.
  bool SendFirst();
  server::HttpResponse RestoreBefore(const Waiting& waiting);
  server::HttpRequest RequestFor(const Waiting& waiting) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Defer(const server::HttpResponse& failure);
  // Waits for the answer. If it is slow to come, the agent answers its callers meanwhile, and returns false.
  bool AwaitOrDefer(const std::future<server::HttpResponse>& answer);
  void QueueExpiries();
  void Repair();
  // Returns whether it has changed the catalog.
  bool RepairOnce();
  // Returns false if it has left some for later, so as not to hold up the callers' changes.
  bool RemoveStrays(const std::vector<Stray>& strays);

  MemberLink& link_;
  const Say say_;
  absl::Mutex file_mu_;  // It is taken before `mu_`, so that heartbeats do not wait for the disk.
  StateFile& file_;
  absl::Status last_save_ ABSL_GUARDED_BY(file_mu_);

  absl::Mutex mu_;
  std::list<Waiting> waiting_ ABSL_GUARDED_BY(mu_);  // Only the job removes the first entry.
  WantedState wanted_ ABSL_GUARDED_BY(mu_);
  HostView confirmed_ ABSL_GUARDED_BY(mu_);
  std::optional<HostView> expected_ ABSL_GUARDED_BY(mu_);  // It caches `confirmed_` with the accepted changes.
  bool is_unserved_ ABSL_GUARDED_BY(mu_) = false;          // The job's last request has failed.
  bool is_cut_off_ ABSL_GUARDED_BY(mu_) = false;           // Changes wait because of that.
  bool awaits_files_ ABSL_GUARDED_BY(mu_) = true;
  std::optional<BrokenFiles> left_out_ ABSL_GUARDED_BY(mu_);
  bool owes_save_ ABSL_GUARDED_BY(mu_) = false;
  bool owes_repair_ ABSL_GUARDED_BY(mu_) = true;
  std::set<std::string> incomplete_ ABSL_GUARDED_BY(mu_);

  // Only the job uses these.
  absl::Time repair_at_ = absl::InfinitePast();
  absl::Time last_outage_;  // The time before the agent's start counts as an outage.
  absl::Time expiries_at_ = absl::InfinitePast();
  std::string last_repair_;
  bool has_restored_ = false;  // The restored TTL checks lack their last heartbeats.
  bool is_removal_refused_ = false;
  StrayFinder strays_;
  Job job_{"registrar", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
