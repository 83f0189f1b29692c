#pragma once

// What a waiting and a running member have in common: both ask their peers, have Decide() judge the answers, and advise
// the operator in an outage.

#include <optional>
#include <set>
#include <string>
#include "absl/synchronization/mutex.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/healing/log_salvage.h"
#include "server/cluster/joining/join_peers.h"
#include "server/member/bootstrap.h"
#include "server/member/joining/waiting_log.h"
#include "server/member/start/archive_reach.h"
#include "server/store/metrics.h"
#include "server/transport/net/detached_tasks.h"

namespace keel::server {

// Describe(), DescribeArchive() and advice() are thread-safe. One thread at a time may call the other methods.
class Inquiry {
 public:
  // `config` outlives it.
  Inquiry(const Config* config, const PeerTls& tls);

  JoinPeers& peers() { return peers_; }
  const JoinPeers::Options& peer_options() const { return peer_options_; }

  // Completes a standing that already describes the log and the state.
  void Describe(const joining::Record& record, joining::Standing* own) const;
  void DescribeArchive(joining::Standing* own) const;
  // Completes a situation in the same way, for a member that has waited since `since`.
  void Complete(const joining::Record& record, absl::Time since, Situation* situation) const;
  // Asks at every address that the flags, the state and the record name. `hello` is null for an empty directory.
  Survey Ask(const Situation& situation, const raftpb::PeerHello* hello);

  // Returns true if Ask() announces a rollback. It does so if the flags consent to the loss of this member's log, and
  // while the member is about to go on from an older copy.
  bool AnnouncesRollback(const Situation& situation) const;
  void set_goes_back(bool goes_back) { goes_back_ = goes_back; }

  // Logs the way out of an outage, and keeps it as the labels of keel_recovery_info.
  void Advise(const Situation& situation, const Survey& survey);
  Metrics::Labels advice() const;
  // Lets Advise() look in the archive for the entries that `salvage` wants. Returns once what it has found, or null.
  std::shared_ptr<const storage::LogRun> TakeArchivedEntries(const LogSalvage& salvage);
  // An empty member gives no advice, but its archive or backup may be the best. This looks at both while nobody has a
  // leader.
  void WeighArchiveFor(Survey survey);
  // Call it while the member has a leader.
  void Rest();

 private:
  void LookAtArchive(ArchiveQuestion question, const std::string& restore_from);

  const Config& config_;
  const bool forms_empty_;
  const JoinPeers::Options peer_options_;
  JoinPeers peers_;
  std::pair<raft::Index, raft::Index> wanted_entries_;
  bool goes_back_ = false;
  WaitingLog outage_log_{"the member has no leader"};

  mutable absl::Mutex mu_;
  Metrics::Labels advice_ ABSL_GUARDED_BY(mu_);
  std::optional<ArchiveReach> archive_reach_ ABSL_GUARDED_BY(mu_);
  joining::RestoreSource restore_source_ ABSL_GUARDED_BY(mu_);
  std::set<uint64_t> archive_asked_for_ ABSL_GUARDED_BY(mu_);  // The directories of the latest question.
  bool has_tried_archive_ ABSL_GUARDED_BY(mu_) = false;
  absl::Time next_archive_look_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  DetachedTasks archive_looks_;
};

}  // namespace keel::server
